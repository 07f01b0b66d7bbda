"""What only Python can get wrong: threads, loops, fork, and its types. languages_test.go runs it."""

import asyncio
import contextvars
import dataclasses
import datetime
import functools
import http.client
import itertools
import json
import multiprocessing
import os
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time
import unittest
import uuid
from collections import UserDict, namedtuple
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from decimal import Decimal
from enum import Enum
from types import SimpleNamespace
from typing import Any
from unittest import mock

from asgiref.sync import ThreadSensitiveContext, sync_to_async

from pawl_client import Action, Call, Found, Invalid, Misconfigured, Pawl, Result, Unavailable
from pawl_client._clock import Stopwatch
from pawl_client._connection import Connection
from pawl_client._handler import Handler
from pawl_client._json import agrees
from pawl_client._record import check_status
from pawl_client._task import Lookup, _parse_find_result, _returned_outcome

KIND = "python.once"
TIMEOUT = 100


def new_id() -> str:
    return str(uuid.uuid4())


def parse_found(kind: str, record: object) -> Lookup:
    handler = Handler(kind, lambda call: None, None, 1, False)
    return _parse_find_result(handler, SimpleNamespace(id="op", details={"amount": 5}), record)


def once(action: Action, id: str = "", /, **details: Any) -> Result:
    return action.once(id or new_id(), details, user="alice", wait=TIMEOUT)


async def once_async(action: Action, id: str = "", /, **details: Any) -> Result:
    return await action.once_async(id or new_id(), details, user="alice", wait=TIMEOUT)


class Tests(unittest.TestCase):
    def setUp(self) -> None:
        self.errors: list[BaseException] = []
        self.pawl = Pawl(on_error=lambda error, call: self.errors.append(error))
        self.addCleanup(self.pawl.close)

    def action(self, function: Any) -> Action:
        return self.pawl.action(KIND)(function)

    def test_ordinary_function_runs_in_the_callers_thread(self) -> None:
        action = self.action(lambda call: threading.get_ident())
        self.assertEqual(once(action).value, threading.get_ident())

    def test_ordinary_function_stays_off_the_loop_and_sees_the_context(self) -> None:
        variable = contextvars.ContextVar[str]("variable")
        action = self.action(lambda call: [variable.get(), threading.current_thread().name])

        async def main() -> Result:
            variable.set("set")
            return await once_async(action)

        self.assertEqual(asyncio.run(main()).value, ["set", "pawl"])

    def test_async_function_keeps_one_loop(self) -> None:
        @self.action
        async def action(call: Call) -> str:
            return str(id(asyncio.get_running_loop()))

        async def main() -> None:
            mine = str(id(asyncio.get_running_loop()))
            self.assertEqual((await once_async(action)).value, mine)
            async with self.pawl.worker():
                self.assertEqual((await asyncio.to_thread(once, action)).value, mine)

        self.assertEqual(once(action).value, once(action).value)
        asyncio.run(main())

    def test_async_function_uses_django_from_an_ordinary_view(self) -> None:
        @self.action
        async def action(call: Call) -> str:
            return await sync_to_async(lambda: "queried")()

        async def request() -> Result:
            async with ThreadSensitiveContext():  # as Django's ASGI handler calls a view
                return await sync_to_async(once)(action)

        self.assertEqual(asyncio.run(request()).value, "queried")

    def test_hidden_async_function_runs(self) -> None:
        action = self.action(lambda call: asyncio.sleep(0, "ran"))
        self.assertEqual(once(action).value, "ran")
        self.assertEqual(asyncio.run(once_async(action)).value, "ran")

    def test_blocking_the_loop_is_refused_before_anything_is_used(self) -> None:
        @self.action
        async def action(call: Call) -> None: ...

        async def main() -> None:
            id = new_id()
            for blocking in (lambda: once(action, id), self.pawl.recover, self.pawl.close, self.pawl.work):
                self.assertRaises(Misconfigured, blocking)
            self.assertRaises(Misconfigured, self.pawl.worker().__enter__)
            self.assertIsNone(await action.status_async(id, user="alice"))

        asyncio.run(main())

    def test_full_executor_delays_nothing(self) -> None:
        action = self.action(lambda call: "ran")

        async def main() -> None:
            loop, released = asyncio.get_running_loop(), threading.Event()
            loop.set_default_executor(ThreadPoolExecutor(1))
            loop.run_in_executor(None, released.wait)
            self.assertEqual((await once_async(action)).value, "ran")
            await self.pawl.close_async()
            released.set()

        asyncio.run(main())

    def test_outcome_outlives_the_callers_loop(self) -> None:
        id, called, released = new_id(), threading.Event(), threading.Event()
        action = self.action(lambda call: called.set() or released.wait())

        async def main() -> None:
            task = asyncio.create_task(once_async(action, id))
            await asyncio.to_thread(called.wait)
            task.cancel()

        asyncio.run(main())
        released.set()
        self.assertEqual(once(action, id).status, "done")

    def test_interrupt_after_the_call_loses_no_outcome(self) -> None:
        id, action = new_id(), self.action(lambda call: "ran")
        server = self.pawl._session().server
        send = server.send

        def interrupting(path: str, *args: Any, **options: Any) -> Any:
            if path.endswith("/report"):
                signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGINT)
            return send(path, *args, **options)

        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        with mock.patch.object(server, "send", interrupting):
            self.assertRaises(KeyboardInterrupt, once, action, id)
        self.assertEqual(once(action, id).value, "ran")

    def test_server_names_the_python_argument(self) -> None:
        with self.assertRaisesRegex(Invalid, "name the user with user=$"):
            self.action(lambda call: "ran").once(new_id(), {})

    def test_interrupt_in_the_call_is_unknown(self) -> None:
        @self.action
        def action(call: Call) -> None:
            raise KeyboardInterrupt

        id = new_id()
        self.assertRaises(KeyboardInterrupt, once, action, id)
        self.pawl.close()
        self.assertIn("isn't known", action.once(id, {}, user="alice").text)
        self.assertIsInstance(self.errors[0], KeyboardInterrupt)

    def test_exit_waits_for_a_running_call(self) -> None:
        id = new_id()
        program = f"""
import threading, time, pawl_client
called = threading.Event()
action = pawl_client.Pawl().action("{KIND}")(lambda call: called.set() or time.sleep(1) or "ran")
threading.Thread(target=lambda: action.once("{id}", {{}}, user="alice"), daemon=True).start()
called.wait()
"""
        subprocess.run([sys.executable, "-c", program], check=True, timeout=TIMEOUT)
        self.assertEqual(self.action(lambda call: "again").once(id, {}, user="alice").value, "ran")

    def test_threads_and_forks_share_no_connection(self) -> None:
        @self.action
        async def action(call: Call, number: int) -> int:
            return number

        def many(first: int) -> None:
            numbers = list(range(first, first + 12))
            with ThreadPoolExecutor(4) as threads:
                self.assertEqual([r.value for r in threads.map(lambda n: once(action, number=n), numbers)], numbers)

        many(0)  # the children inherit idle connections, and the traces of threads and of a loop
        children = [multiprocessing.get_context("fork").Process(target=many, args=[n]) for n in (100, 200)]
        for child in children:
            child.start()
        many(300)
        for child in children:
            child.join()
            self.assertEqual(child.exitcode, 0)

    def test_dropped_client_leaves_no_threads(self) -> None:
        before = set(threading.enumerate())
        once(Pawl().action(KIND)(lambda call: None))
        for thread in set(threading.enumerate()) - before:
            thread.join(TIMEOUT)
            self.assertFalse(thread.is_alive())

    def test_details_that_would_change_are_refused(self) -> None:
        action = self.action(lambda call, x: x)
        cycle: list[Any] = []
        cycle.append(cycle)
        wrong = [2**53, -(2**53), 1e22, float("nan"), float("inf"), Decimal(1), {1: 2}, {3}, b"", cycle, "\ud800"]
        for value in [*wrong, "x" * 20_000, "x" * 300_000]:
            self.assertRaises(Invalid, once, action, x=value)
        for value in (2**53 - 1, 0.1 + 0.2, 1e-7, 5e-324, "9007199254740993", "😀"):
            self.assertEqual(once(action, x=value).value, value)

    def test_details_that_json_omits_are_rejected_or_logged(self) -> None:
        class Form(dict[str, str]):
            def getlist(self, name: str) -> list[str]:
                return self[name].split("&")

        class Money(int):
            currency = ""

        action = self.action(lambda call, x: x)
        self.assertRaises(Invalid, once, action, x=Form(order="17&18"))
        price = Money(4000)
        price.currency = "USD"
        with self.assertLogs("pawl", "WARNING") as logs:
            for value in (Form(order="17"), price, price):
                self.assertEqual(once(action, x=value).value, value)
        self.assertEqual(len(logs.output), 1)
        self.assertIn("Money in the details", logs.output[0])

        class Amount(dict[str, str]):
            __slots__ = ("__cents",)

        class Refund(Amount):
            __slots__ = ()

        with self.assertLogs("pawl", "WARNING"):
            once(action, x=Refund())

    def test_details_that_dont_fit_are_refused(self) -> None:
        id, action = new_id(), self.action(lambda call, order: order)
        for details in ({}, {"order": 1, "more": 2}, {"order": 1, "call": 2}):
            self.assertRaises(Invalid, once, action, id, **details)
        self.assertEqual(once(action, id, order=1).value, 1)

    def test_arguments_are_checked(self) -> None:
        action = self.action(lambda call: None)
        wrong: list[dict[str, Any]] = [
            {"id": ""},
            {"id": 17},
            {"user": ""},
            {"user": None, "tenant": "a"},
            {"wait": -1},
        ]
        for arguments in wrong:
            self.assertRaises(Invalid, action.once, **{"id": "a", "details": {}, "user": "alice", **arguments})
        self.assertRaises(Invalid, action.withdraw, new_id(), user="alice")
        self.assertRaises(Misconfigured, self.action, lambda call: None)
        self.assertRaises(Misconfigured, self.pawl.action("generator"), lambda call: (yield))
        for server, token in [("", "t"), ("pawl:7295", "t"), ("http://a:secret@b", "t"), ("http://b", "a\nsecret")]:
            with self.assertRaises(Misconfigured) as caught:
                Pawl(server, token)
            self.assertNotIn("secret", str(caught.exception))

    def test_results_of_common_types(self) -> None:
        @dataclasses.dataclass
        class Refund:
            amount: Decimal
            day: datetime.date

        results = [Refund(Decimal("2.50"), datetime.date(2026, 3, 31)), 2**70, "\ud800", float("nan")]
        action = self.action(lambda call, i: results[i])
        recorded = [{"amount": "2.50", "day": "2026-03-31"}, 2**70, "\ud800", None]
        for i, value in enumerate(recorded):
            result = once(action, i=i)
            self.assertEqual((result.status, result.value), ("done", value))

    def test_odd_value_does_not_erase_the_result(self) -> None:
        cycle: list[object] = []
        cycle.append(cycle)
        model = dataclasses.make_dataclass("Model", ["id", "lock"])
        rows = [
            (b"%PDF", "JVBERg=="),
            ({2, 1}, [1, 2]),
            (Enum("Status", {"PAID": "paid"}).PAID, "paid"),
            (datetime.timedelta(minutes=1), 60),
            (SimpleNamespace(id=1), {"id": 1}),
            ({Decimal(1): 1, (1, 2): 2, None: 3}, {"1": 1, "[1, 2]": 2, "null": 3}),
            (model(1, threading.Lock()), {"id": 1, "lock": None}),
            (float("inf"), None),
            (cycle, [None]),
        ]
        with self.assertLogs("pawl") as logs:
            result = once(self.action(lambda call: {"id": "re_1", "odd": [given for given, _ in rows]}))
        self.assertEqual(result.value, {"id": "re_1", "odd": [recorded for _, recorded in rows]})
        self.assertIn("of type float, list, lock", str(logs.output))

    def test_result_with_to_dict_is_recorded(self) -> None:
        card = SimpleNamespace(to_dict=lambda: {"last4": "4242"})
        action = self.action(lambda call: SimpleNamespace(to_dict=lambda: {"cards": [card]}))
        self.assertEqual(once(action).value, {"cards": [{"last4": "4242"}]})

    def test_mismatched_settings_warn_once(self) -> None:
        action = self.pawl.action(KIND, timeout=3600, idempotent=True)(lambda call: "ran")
        with self.assertLogs("pawl") as logs:
            self.assertEqual([once(action).value, once(action).value], ["ran", "ran"])
            once(Pawl().action(KIND, timeout=300)(lambda call: None))  # it matches
        self.assertRegex("\n".join(logs.output), r"^.*timeout=3600.*\n.*idempotent=True.*$")

    def test_missing_variable_fails_at_first_use(self) -> None:
        for variable in ("PAWL_SERVER", "PAWL_TOKEN"):
            with mock.patch.dict(os.environ):
                del os.environ[variable]
                pawl = Pawl()
                action = pawl.action(KIND)(lambda call: "ran")
                self.assertRaisesRegex(Misconfigured, variable, once, action)
                self.assertRaisesRegex(Misconfigured, variable, pawl.worker)
                pawl.close()
            self.assertEqual(once(action).value, "ran")

    def test_concurrency_is_applied_or_rejected(self) -> None:
        for method in (self.pawl.worker, self.pawl.work, self.pawl.recover):
            for invalid in (0, -1, 1001, 2.5, "64", True):
                self.assertRaisesRegex(Misconfigured, "1 to 1000", method, concurrency=invalid)
        self.pawl.worker(concurrency=64)
        self.pawl.worker(concurrency=64)
        self.pawl.worker()
        self.assertRaisesRegex(Misconfigured, "running with concurrency=64", self.pawl.worker, concurrency=16)
        self.pawl.close()
        self.pawl.worker(concurrency=16)

    def test_deadline_ends_a_call_to_a_silent_server(self) -> None:
        self.assertRaises(Misconfigured, Pawl, deadline=0)
        with socket.create_server(("127.0.0.1", 0)) as silent:
            pawl = Pawl(f"http://127.0.0.1:{silent.getsockname()[1]}", deadline=0.05)
            self.addCleanup(pawl.close)
            action = pawl.action(KIND)(lambda call: None)
            self.assertRaisesRegex(Unavailable, "deadline", action.once, "a", {})
            self.assertRaisesRegex(Unavailable, "deadline", asyncio.run, action.once_async("a", {}))

    def test_tls_needs_a_trusted_certificate(self) -> None:
        url = os.environ["TLS_SERVER"]
        trusting = Pawl(url, tls=ssl.create_default_context(cadata=os.environ["TLS_CERTIFICATE"]))
        action = trusting.action(KIND)(lambda call: "ran")
        self.assertEqual([once(action).value, once(action).value], ["ran", "ran"])
        with mock.patch("pawl_client._http.RETRY_TIMEOUT", 0), self.assertRaisesRegex(Unavailable, "certificate"):
            once(Pawl(url).action(KIND)(lambda call: "ran"))

    def test_tracers_see_each_request_and_its_response(self) -> None:
        connection = http.client.HTTPConnection
        request, getresponse, seen = connection.request, connection.getresponse, []

        def trace_response(instance: http.client.HTTPConnection) -> http.client.HTTPResponse:
            response = getresponse(instance)
            seen.append((response.getcode(), response.reason, response.getheader("Content-Type")))
            return response

        with (
            mock.patch.object(connection, "request", autospec=True, side_effect=request) as traced,
            mock.patch.object(connection, "getresponse", trace_response),
        ):
            once(self.action(lambda call: None))
        self.assertEqual(traced.call_count, len(seen))
        self.assertEqual(seen[-1], (200, "OK", "application/json"))

    def test_each_form_of_a_response_is_read(self) -> None:
        ok = b"HTTP/1.1 200 OK\r\n"
        chunked = ok + b"Transfer-Encoding: Chunked\r\n\r\n"
        complete = {
            ok + b"content-LENGTH:  2 \r\n\r\n{}": True,
            b"HTTP/1.1 103 Early Hints\r\nLink: a\r\n\r\n" + ok + b"Content-Length: 2\r\n\r\n{}": True,
            chunked + b"1;a=b\r\n{\r\n01\r\n}\r\n0\r\nTrailer: a\r\n\r\n": True,
            ok + b"Connection: Close\r\nContent-Length: 2\r\n\r\n{}": False,
            ok + b"Connection: close\r\nConnection: keep-alive\r\nContent-Length: 2\r\n\r\n{}": False,
            b"HTTP/1.0 200\nContent-Length: 2\n\n{}": False,
        }
        cut = [response[:end] for response in complete for end in range(response.index(b"}") + 1)]
        invalid = [b"SSH-2.0\r\n", chunked + b"-1\r\n", chunked + b"1\r\n{}\r\n0\r\n\r\n", ok + b"a: b\r\n" * 300]
        invalid += [ok + b"Content-Length: 9999999999\r\n\r\n{}", b"HTTP/1.1 409 Conflict\r\nContent-"]
        with socket.create_server(("127.0.0.1", 0)) as listener:

            def read(response: bytes) -> tuple[bytes, bool]:
                with (
                    closing(Connection(*listener.getsockname(), None, TIMEOUT)) as client,
                    listener.accept()[0] as peer,
                ):
                    self.assertTrue(client.is_usable())
                    peer.sendall(response)
                    peer.shutdown(socket.SHUT_WR)
                    return client.exchange("/", None, {}, TIMEOUT).body, client.stays_open

            for response, stays_open in {**complete, ok + b"\r\n{}": False}.items():
                self.assertEqual(read(response), (b"{}", stays_open), response)
            for response in cut + invalid:
                self.assertRaises(OSError, read, response)
            self.assertRaisesRegex(OSError, "invalid chunk", read, chunked + b"-1\r\n")  # before it reads the rest

    def test_annotations_are_not_evaluated(self) -> None:
        evaluated = []

        class Annotations(dict[str, object]):
            def __len__(self) -> int:  # before Python 3.14, only reading the annotations can be detected
                evaluated.append("read")
                return 0

        def function(call: Call, amount: evaluated.append("function"), why: str = "", *, fee: int = 0) -> None: ...

        class Service:
            def __call__(self, call: Call, amount: evaluated.append("method")) -> None: ...

        class Factory:
            def __new__(cls, call: Call, amount: evaluated.append("constructor")) -> Any: ...

        @dataclasses.dataclass
        class Refund:
            call: Call
            amount: evaluated.append("field")

        if sys.version_info < (3, 14):
            for annotated in function, Service.__call__, Factory.__new__, Refund.__init__:
                annotated.__annotations__ = Annotations()
        wrapper = functools.wraps(function)(lambda call, amount: None)
        partial = functools.partial(Service.__call__, Service())
        for perform in function, wrapper, partial, Service(), Service().__call__, Factory, Refund:
            evaluated.clear()
            with self.subTest(perform), closing(Pawl()) as pawl:
                action = pawl.action(KIND, find=perform)(perform)
                self.assertEqual(once(action, amount=5).status, "done")
                self.assertRaises(Invalid, once, action, other=5)
                self.assertEqual(evaluated, [])

    def test_suspended_time_counts(self) -> None:
        watch = Stopwatch()
        with mock.patch("time.time", return_value=time.time() + 3600):
            self.assertGreaterEqual(watch.elapsed(), 3600)
        with mock.patch("time.time", return_value=0):
            self.assertGreaterEqual(watch.elapsed(), 0)

    def test_only_a_refunds_status_is_an_error(self) -> None:
        with open("records.json") as file:
            rows = json.load(file)
        for kind, record, want in rows:
            handler = Handler(kind, lambda call: None, None, 1, False)
            expectations = {
                "done": self.assertNoLogs("pawl"),
                "warning": self.assertLogs("pawl"),
                "error": self.assertRaisesRegex(Invalid, "outcome= option"),
            }
            with self.subTest(kind=kind, record=record), expectations[want]:
                check_status(handler, {}, record)

    def test_failed_refund_of_any_type_is_not_a_success(self) -> None:
        handler = Handler("refund.create", lambda call: None, None, 1, False)
        task = SimpleNamespace(id="op", details={})
        fields = {"id": "re_1", "status": "failed"}
        model = dataclasses.make_dataclass("Refund", [*fields, "receipt"])
        refunds = {
            "dataclass": model(**fields, receipt=""),
            "not JSON": model(**fields, receipt=b"%PDF"),
            "too large to store": model(**fields, receipt="x" * 70_000),
            "can't be copied": model(**fields, receipt=threading.Lock()),
            "to_dict": SimpleNamespace(to_dict=lambda: fields),
            "model_dump": SimpleNamespace(model_dump=lambda mode: fields),
            "attributes": SimpleNamespace(**fields),
            "named tuple": namedtuple("Refund", fields)(**fields),
            "enum of strings": {**fields, "status": Enum("Status", {"BAD": "failed"}).BAD},
            "enum of codes": {**fields, "status": Enum("Status", {"FAILED": "F"}).FAILED},
            "enum of numbers": {**fields, "status": Enum("Status", ["FAILED"]).FAILED},
        }
        for name, refund in refunds.items():
            for value in (refund, {"refund": refund}, SimpleNamespace(refund=refund)):
                with self.subTest(name, type=type(value)), self.assertLogs("pawl"):
                    outcome = _returned_outcome(handler, task, value)
                    self.assertEqual(outcome["status"], "unknown")
                    self.assertIn("status failed", outcome["reason"])
                    self.assertIn("re_1", outcome["reason"])

    def test_result_without_a_readable_status_is_a_success(self) -> None:
        handler = Handler("refund.create", lambda call: None, None, 1, False)
        task = SimpleNamespace(id="op", details={})
        unreadable = type("Refund", (), {"status": property(lambda self: 1 / 0)})()
        lazy = type("Lazy", (), {"__class__": property(lambda self: 1 / 0)})()
        for value in (None, "failed", 7, ["failed"], unreadable, {"refund": lazy}, {"status": lazy}):
            for result in (value, {"refund": value}):
                self.assertEqual(_returned_outcome(handler, task, result)["status"], "succeeded")

    def test_status_check_does_not_consume_the_result(self) -> None:
        items = iter([1, 2])
        action = self.action(lambda call: SimpleNamespace(to_dict=lambda: {"items": list(items)}))
        self.assertEqual(once(action).value, {"items": [1, 2]})

    def test_status_check_does_not_consume_what_find_returned(self) -> None:
        def lazy() -> object:
            items = iter([1, 2])
            return SimpleNamespace(to_dict=lambda: {"items": list(items)})

        lookup = parse_found("refund.create", {"amount": lazy(), "refund": lazy()})
        self.assertEqual(lookup.details, {"amount": {"items": [1, 2]}})
        self.assertEqual(json.loads(lookup.outcome["result"])["refund"], {"items": [1, 2]})

    def test_find_checks_each_form_of_the_status_before_the_details(self) -> None:
        status = SimpleNamespace(model_dump=lambda mode: "failed")
        for record in (
            {"amount": 5, "status": status},
            {"status": "failed"},
            SimpleNamespace(status="failed", to_dict=lambda: {"amount": 5}),
            SimpleNamespace(status="paid", to_dict=lambda: {"amount": 5, "refund": {"status": "failed"}, "pdf": b""}),
        ):
            with self.subTest(record), self.assertRaisesRegex(Invalid, "status failed"):
                parse_found("refund.create", record)

    def test_status_in_place_of_a_founds_value_is_checked(self) -> None:
        details = {"amount": 5}
        handler = Handler("refund.create", lambda call: None, None, 1, False)
        task = SimpleNamespace(id="op", details=details)
        member = Enum("Status", {"FAILED": "failed"}, type=str).FAILED
        for value in ("refused", member, {"status": "unknown"}, {"status": "failed", "reason": "card closed"}):
            found = Found(details, value)
            with self.assertRaisesRegex(Invalid, "isn't a success"):
                parse_found("refund.create", found)
            with self.assertLogs("pawl"):
                self.assertEqual(_returned_outcome(handler, task, found)["status"], "unknown")
            with self.assertLogs("pawl"):
                self.assertEqual(parse_found("email.verify", found).status, "succeeded")
            self.assertEqual(parse_found("refund.create", Found(details, value, status="refused")).status, "failed")
        for value in ("re_1", {"id": "order_1", "status": "canceled"}):
            self.assertEqual(parse_found("refund.create", Found(details, value)).status, "succeeded")

    def test_lookup_fails_if_reading_to_dict_raises(self) -> None:
        with self.assertRaisesRegex(Invalid, "return a dict or a Found"):
            parse_found("refund.create", type("Attributes", (), {"__getattr__": {}.__getitem__})())

    def test_lookup_fails_if_a_refunds_status_is_unreadable(self) -> None:
        class Lazy(UserDict):
            def __getitem__(self, name: str) -> object:
                if self.data[name] is OSError:
                    raise OSError
                return self.data[name]

        for fields in (
            {"status": OSError},
            {"state": OSError},
            {"status": "paid", "refund": OSError},
            {"status": "paid", "refund": Lazy(status=OSError)},
            {"refund": SimpleNamespace(to_dict=lambda: 1 / 0)},
            {"refund": SimpleNamespace(to_dict=lambda: len(None))},
            {"refund": SimpleNamespace(model_dump=lambda mode: {}[mode])},
            {"refund": type("Proxy", (), {"__getattr__": {"to_dict": lambda: len(None)}.get})()},
            {"refund": type("Proxy", (), {"__getattr__": {"model_dump": lambda mode: {}[mode]}.__getitem__})()},
        ):
            with self.subTest(str(fields)), self.assertLogs("pawl"):
                with self.assertRaisesRegex(Invalid, "can't be read"):
                    parse_found("refund.create", Lazy(fields, amount=5))
                self.assertEqual(parse_found("email.send", Lazy(fields, amount=5)).status, "succeeded")
        for fields in (
            {"id": OSError},
            {"status": "succeeded", "state": OSError},
            {"status": OSError, "refund": {"status": "succeeded"}},
            {"refund": type("Attributes", (), {"__getattr__": {}.__getitem__})()},
            {"refund": type("Attributes", (), {"__getattr__": {}.get})()},
            {"refund": type("Refund", (), {"id": "re_1"})()},
        ):
            with self.subTest(str(fields)), self.assertLogs("pawl"):
                self.assertEqual(parse_found("refund.create", Lazy(fields, amount=5)).status, "succeeded")

    def test_object_that_wraps_a_dict_is_converted(self) -> None:
        methods = {"to_dict": lambda: {"id": "re_1"}}
        refund = type("Proxy", (), {"__getattr__": methods.__getitem__})()
        lookup = parse_found("refund.create", {"amount": 5, "refund": refund})
        self.assertEqual(lookup.status, "succeeded")
        self.assertIn("re_1", lookup.outcome["result"])

    def test_comparison_is_the_servers(self) -> None:
        table = json.loads(os.environ["COMPARISONS"])
        pairs = itertools.product(table["values"], table["values"], (True, False))
        for (approved, theirs, allow_null), want in zip(pairs, table["agree"], strict=True):
            self.assertEqual(agrees(approved, theirs, allow_null), want == "y", (approved, theirs, allow_null))


unittest.main()
