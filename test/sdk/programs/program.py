"""Uses the package as the test commands it. program_test.go describes the messages."""

import asyncio
import dataclasses
import itertools
import json
import logging
import queue
import sys
import threading
from concurrent.futures import Future
from inspect import Parameter, Signature
from typing import Any

import pawl_client
from pawl_client import Action, Call, Done, Found, NotSent, Pawl, Refused

Message = dict[str, Any]

IS_ASYNC = sys.argv[1] == "async"

logging.basicConfig(level=logging.DEBUG)
loop = asyncio.new_event_loop()
writing = threading.Lock()
numbers = itertools.count(1)
replies: dict[int, Future[Message]] = {}
running: dict[int, Future[None]] = {}
clients: dict[str, Pawl] = {}
actions: dict[tuple[str, str], Action] = {}
workers: queue.SimpleQueue[Pawl | None] = queue.SimpleQueue()


def write(message: Message) -> None:
    with writing:
        print(json.dumps(message), flush=True)


def ask_provider(kind: str, function: str, call: Call, details: Message) -> Future[Message]:
    number = next(numbers)
    reply = replies[number] = Future()
    who = {"key": call.key, "user": call.user, "tenant": call.tenant}
    who["request_id"] = call.request_id
    write({"call": number, "kind": kind, "function": function, "details": details, **who})
    return reply


def follow(reply: Message) -> Any:
    match reply["do"]:
        case "refuse":
            raise Refused(reply["reason"])
        case "not send":
            raise NotSent(reply["reason"])
        case "try later":
            raise pawl_client.TryLater(reply["reason"])
        case "pend":
            raise pawl_client.Pending(reply.get("reason", ""))
        case "return a refusal":
            return Refused("declined")
        case "fail":
            raise RuntimeError(reply["reason"])
        case "return no JSON":
            return {"file": sys.stdout}
        case "find":
            return Found(reply["details"], reply.get("value"), status=reply["status"], reason=reply.get("reason", ""))
    return reply.get("value")


def interpret(record: Any) -> Done | Refused:
    if isinstance(record, dict) and "failed_id" in record:
        return Refused("declined", provider_id=record["failed_id"])
    return Done(record)


def function(kind: str, name: str, fields: list[str] | None) -> Any:
    def ordinary(call: Call, **details: Any) -> Any:
        return follow(ask_provider(kind, name, call, details).result())

    async def asynchronous(call: Call, **details: Any) -> Any:
        return follow(await asyncio.wrap_future(ask_provider(kind, name, call, details)))

    chosen: Any = asynchronous if IS_ASYNC else ordinary
    if fields:
        parameters = [Parameter("call", Parameter.POSITIONAL_ONLY)]
        for field in fields:
            default = None if field.endswith("?") else Parameter.empty
            parameters.append(Parameter(field.rstrip("?"), Parameter.KEYWORD_ONLY, default=default))
        chosen.__signature__ = Signature(parameters)
    return chosen


def begin(command: Message) -> Any:
    """Returns a command's result, or an awaitable for it."""
    name, do = command["client"], command["do"]
    if do == "open":
        pawl = clients[name] = Pawl(command["server"], command["token"])
        for kind in command["kinds"]:
            find = function(kind, "find", command.get("fields")) if command["find"] else None
            register = pawl.action(kind, find=find, idempotent=command["idempotent"], outcome=interpret)
            actions[name, kind] = register(function(kind, "perform", command.get("fields")))
        return None
    if do == "worker":
        options = {"concurrency": command["concurrency"]} if "concurrency" in command else {}
        clients[name].worker(**options)
        return None
    if do == "work":
        return workers.put(clients[name])
    method = do + "_async" if IS_ASYNC else do
    if do in ("recover", "close"):
        return getattr(clients[name], method)()
    options = {"user": command["user"], "tenant": command.get("tenant")}
    if "wait" in command:
        options["wait"] = command["wait"]
    if command.get("compare"):
        options["details"] = command["details"]
    if do in ("once", "execute") and "check" in Signature.from_callable(Action.once).parameters:
        options["check"] = False  # the previous release runs this program too
    if do == "execute":
        grant = {"token": command["signed_grant"]} if "signed_grant" in command else {"grant": command["id"]}
        return getattr(actions[name, command["kind"]], method)(command["details"], **grant, **options)
    details = [command["details"]] if do in ("ask", "once") else []
    return getattr(actions[name, command["kind"]], method)(command["id"], *details, **options)


def respond(command: Message, result: Any) -> None:
    if isinstance(result, BaseException):
        write({"number": command["number"], "error": type(result).__name__, "text": str(result)})
    elif dataclasses.is_dataclass(result):
        write({"number": command["number"], **vars(result)})
    else:
        write({"number": command["number"], "value": result})


def run_command(command: Message) -> None:
    try:
        respond(command, begin(command))
    except Exception as error:
        respond(command, error)


async def run_command_async(command: Message) -> None:
    try:
        result = begin(command)
        respond(command, await result if asyncio.iscoroutine(result) else result)
    except (Exception, asyncio.CancelledError) as error:
        respond(command, error)


def read() -> None:
    for line in sys.stdin:
        command = json.loads(line)
        if "reply" in command:
            replies.pop(command["reply"]).set_result(command)
        elif "cancel" in command:
            running[command["cancel"]].cancel()
        elif IS_ASYNC:
            running[command["number"]] = asyncio.run_coroutine_threadsafe(run_command_async(command), loop)
        else:
            threading.Thread(target=run_command, args=[command], daemon=True).start()
    workers.put(None)


threading.Thread(target=loop.run_forever, daemon=True).start()
threading.Thread(target=read, daemon=True).start()
if worker := workers.get():
    worker.work()
