"""Performs actions in slices. For each line "WAY CALLERS SECONDS", it prints how many ran per second."""

import asyncio
import http.client
import json
import os
import sys
import threading
import time
import uuid
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from pawl_client import Call, Done, Pawl

DETAILS = {"account": "A-1187", "amount": "250.00"}
HEADERS = {"Authorization": "Bearer " + os.environ["PAWL_TOKEN"], "Content-Type": "application/json"}

pawl = Pawl()
local = threading.local()


def credit(call: Call | None, account: str, amount: str) -> dict[str, str]:
    return {"id": "cr_8812"}


async def credit_async(call: Call | None, account: str, amount: str) -> dict[str, str]:
    return {"id": "cr_8812"}


action = pawl.action("credit.create", find=credit, outcome=Done)(credit_async if sys.argv[1] == "async" else credit)


def post(path: str, body: Any, headers: dict[str, str]) -> Any:
    if not hasattr(local, "connection"):
        local.connection = http.client.HTTPConnection(os.environ["PAWL_SERVER"].removeprefix("http://"), timeout=15)
    local.connection.request("POST", path, json.dumps(body).encode(), headers)
    response = local.connection.getresponse()
    answer = json.load(response)
    assert response.status < 300, answer
    return answer


def admit() -> Any:
    intent = {"kind": "credit.create", "details": DETAILS}
    request = {"under": {"key": str(uuid.uuid4())}, "intent": intent, "caller": {"principal": "alice"}, "start": True}
    return post("/v1/tasks", request, {**HEADERS, "Pawl-Attempt": str(uuid.uuid4())})


def report(task: Any, result: Any) -> None:
    body = {"token": task["task"]["token"], "outcome": {"status": "succeeded", "result": json.dumps(result)}}
    assert post(f"/v1/tasks/{task['operation']['id']}/report", body, HEADERS)["status"] == "succeeded"


def by_hand() -> None:
    task = admit()
    report(task, credit(None, **task["task"]["intent"]["details"]))


def with_package() -> None:
    assert action.once(str(uuid.uuid4()), DETAILS, user="alice", check=True).status == "done"


async def by_hand_async() -> None:
    task = await asyncio.to_thread(admit)
    await asyncio.to_thread(report, task, await credit_async(None, **task["task"]["intent"]["details"]))


async def with_package_async() -> None:
    assert (await action.once_async(str(uuid.uuid4()), DETAILS, user="alice", check=True)).status == "done"


def repeat(do: Callable[[], None], end: float) -> int:
    count = 0
    while time.monotonic() < end:
        do()
        count += 1
    return count


async def repeat_async(do: Callable[[], Awaitable[None]], end: float) -> int:
    count = 0
    while time.monotonic() < end:
        await do()
        count += 1
    return count


async def main() -> None:
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(16))
    for line in sys.stdin:
        way, callers, seconds = line.split()
        begun = time.monotonic()
        end = begun + float(seconds)
        if sys.argv[1] == "async":
            do_async = by_hand_async if way == "hand" else with_package_async
            counts = await asyncio.gather(*(repeat_async(do_async, end) for _ in range(int(callers))))
        else:
            do = by_hand if way == "hand" else with_package
            counts = await asyncio.gather(*(asyncio.to_thread(repeat, do, end) for _ in range(int(callers))))
        print(sum(counts) / (time.monotonic() - begun), flush=True)


asyncio.run(main())
