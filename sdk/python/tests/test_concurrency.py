"""Threads, event loops, signals, and fork."""

import asyncio
import contextvars
import multiprocessing
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

from pawl_client import Call, Misconfigured, Pawl, Result
from pawl_client._clock import Stopwatch

from .support import KIND, TIMEOUT, ServerTestCase, new_id, once, once_async, succeeded


class ConcurrencyTest(ServerTestCase):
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

    def test_interrupt_in_the_call_is_unknown(self) -> None:
        @self.action
        def action(call: Call) -> None:
            raise KeyboardInterrupt

        id = new_id()
        self.assertRaises(KeyboardInterrupt, once, action, id)
        self.pawl.close()
        self.assertIn("isn't known", action.once(id, {}, user="alice", check=False).text)
        self.assertIsInstance(self.errors[0], KeyboardInterrupt)

    def test_exit_waits_for_a_running_call(self) -> None:
        id = new_id()
        program = f"""
import threading, time, pawl_client
called = threading.Event()
register = pawl_client.Pawl().action("{KIND}", outcome=pawl_client.Done)
action = register(lambda call: called.set() or time.sleep(1) or "ran")
threading.Thread(target=lambda: action.once("{id}", {{}}, user="alice", check=False), daemon=True).start()
called.wait()
"""
        subprocess.run([sys.executable, "-c", program], check=True, timeout=TIMEOUT)
        self.assertEqual(self.action(lambda call: "again").once(id, {}, user="alice", check=False).value, "ran")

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
        once(Pawl().action(KIND, outcome=succeeded)(lambda call: None))
        for thread in set(threading.enumerate()) - before:
            thread.join(TIMEOUT)
            self.assertFalse(thread.is_alive())

    def test_suspended_time_counts(self) -> None:
        watch = Stopwatch()
        with mock.patch("time.time", return_value=time.time() + 3600):
            self.assertGreaterEqual(watch.elapsed(), 3600)
        with mock.patch("time.time", return_value=0):
            self.assertGreaterEqual(watch.elapsed(), 0)
