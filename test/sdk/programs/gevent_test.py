"""Forks under gevent while a worker runs an action, as gunicorn --preload does. languages_test.go runs it."""

from gevent import monkey

monkey.patch_all()

import os  # noqa: E402
import subprocess  # noqa: E402
import tempfile  # noqa: E402
import unittest  # noqa: E402
import uuid  # noqa: E402
from collections.abc import Callable  # noqa: E402
from concurrent import futures  # noqa: E402

import gevent  # noqa: E402

from pawl_client import Call, Done, NotSent, Pawl, _fork  # noqa: E402


class Tests(unittest.TestCase):
    def setUp(self) -> None:
        self.events = tempfile.TemporaryFile("a+b", buffering=0)  # noqa: SIM115
        self.addCleanup(self.events.close)
        self.pawl = Pawl()
        self.addCleanup(self.pawl.close)
        self.step: Callable[[], object] = lambda: None
        self.running = self.go = False

        @self.pawl.action("python.gevent", outcome=Done)
        def action(call: Call, by_worker: bool) -> int:
            if by_worker and call.attempt == 1:
                raise NotSent("leave it to the worker")
            self.running = True
            try:
                self.step()
            except BaseException:
                self.events.write(b"rollback ")
                raise
            return os.getpid()

        self.action = action
        with self.assertLogs("pawl") as logs:
            self.pawl.worker()
        self.assertIn("must not fork", logs.output[0])

    def call_provider(self, pause: float) -> None:
        while not self.go:
            gevent.sleep(pause)
        self.events.write(b"call ")

    def fork(self, child: Callable[[], object]) -> int:
        """Returns the exit code of a child in which an inherited action would call the provider."""
        if (pid := os.fork()) == 0:
            try:
                self.go = True
                self.pawl._sessions[os.getppid()].server._send_once = lambda *_: self.events.write(b"request ")
                child()
                os._exit(0)
            finally:
                os._exit(2)
        return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])

    def run_in_worker(self, step: Callable[[], object], meanwhile: Callable[[], object]) -> None:
        id = str(uuid.uuid4())
        self.step = step
        self.running = self.go = False
        self.action.once(id, {"by_worker": True}, user="alice", check=False)
        while not self.running:
            gevent.sleep(0.01)
        meanwhile()
        self.go = True
        self.assertEqual(
            self.action.once(id, {"by_worker": True}, user="alice", wait=100, check=False).value, os.getpid()
        )

    def read_events(self) -> list[bytes]:
        self.events.seek(0)
        return self.events.read().split()

    def test_child_ends_an_idle_worker_and_can_use_the_client(self) -> None:
        inherited = list(_fork._threads)

        def child() -> None:
            self.assertEqual(
                self.action.once(str(uuid.uuid4()), {"by_worker": False}, user="alice", check=False).value, os.getpid()
            )
            self.assertTrue(inherited and all(thread.dead for thread in inherited))

        self.assertEqual(self.fork(child), 0)
        self.run_in_worker(lambda: self.call_provider(0.01), lambda: None)
        self.assertEqual(self.read_events(), [b"call"])

    def test_child_neither_continues_nor_unwinds_an_action(self) -> None:
        def in_another_thread() -> None:
            with futures.ThreadPoolExecutor() as pool:
                pool.submit(self.call_provider, 0.01).result()

        # After sleep(0), the action is the first thing that the child's event loop would run.
        for step in (lambda: self.call_provider(0), lambda: self.call_provider(0.01), in_another_thread):
            self.run_in_worker(step, lambda: self.assertEqual(self.fork(lambda: gevent.sleep(0.1)), 1))
        self.assertEqual(self.read_events(), 3 * [b"call"])

    def test_starting_a_program_is_harmless(self) -> None:
        self.run_in_worker(lambda: self.call_provider(0), lambda: subprocess.run(["true"], check=True))
        self.assertEqual(self.read_events(), [b"call"])

    def test_action_can_fork(self) -> None:
        self.run_in_worker(lambda: self.assertEqual(self.fork(lambda: gevent.sleep(0.01)), 0), lambda: None)


unittest.main()
