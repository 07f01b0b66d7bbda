"""Forks under gevent while a worker runs an action, as gunicorn --preload does. languages_test.go runs it."""

from gevent import monkey

monkey.patch_all()

import os  # noqa: E402
import subprocess  # noqa: E402
import tempfile  # noqa: E402
import unittest  # noqa: E402
import uuid  # noqa: E402
from collections.abc import Callable  # noqa: E402

import gevent  # noqa: E402

from pawl_client import Call, NotSent, Pawl  # noqa: E402


class Tests(unittest.TestCase):
    def start_action(self, pause: Callable[[], object]) -> None:
        """Returns while the worker's action is calling pause in a loop. It calls the provider after self.go is set."""
        self.log = tempfile.TemporaryFile("a+b", buffering=0)  # noqa: SIM115
        self.addCleanup(self.log.close)
        self.pawl = Pawl(on_error=lambda error, call: self.log.write(b"error "))
        self.addCleanup(self.pawl.close)
        self.id = str(uuid.uuid4())
        self.running = self.go = False

        @self.pawl.action("python.gevent")
        def action(call: Call, by_worker: bool) -> int:
            if by_worker and call.attempt == 1:
                raise NotSent("leave it to the worker")
            self.running = True
            try:
                while not self.go:
                    pause()
                self.log.write(b"call " if by_worker else b"own ")
            except SystemExit:
                self.log.write(b"ended ")
                raise
            return os.getpid()

        self.action = action
        self.pawl.worker()
        action.once(self.id, {"by_worker": True}, user="alice")
        while not self.running:
            gevent.sleep(0.01)

    def finish(self) -> list[bytes]:
        self.go = True
        self.assertEqual(self.action.once(self.id, {"by_worker": True}, user="alice", wait=100).value, os.getpid())
        self.pawl.close()
        self.log.seek(0)
        return sorted(self.log.read().split())

    def test_child_continues_nothing_and_can_use_the_client(self) -> None:
        # After sleep(0), the action is the first thing that the child's event loop would run.
        for pause in (lambda: gevent.sleep(0), lambda: gevent.sleep(0.01)):
            self.start_action(pause)
            for _ in range(3):
                if (child := os.fork()) == 0:
                    self.run_child()
                self.assertEqual(os.waitpid(child, 0)[1], 0)
            self.assertEqual(self.finish(), [b"call", *3 * [b"ended"], *3 * [b"own"]])

    def run_child(self) -> None:
        status = 1
        try:
            self.go = True
            inherited = self.pawl._sessions[os.getppid()].server
            inherited._send_once = lambda *_: self.log.write(b"request ")
            result = self.action.once(str(uuid.uuid4()), {"by_worker": False}, user="alice")
            gevent.sleep(3)  # longer than the worker's poll interval
            status = 0 if result.value == os.getpid() else 2
        finally:
            os._exit(status)

    def test_starting_a_program_runs_no_cleanup(self) -> None:
        self.start_action(lambda: gevent.sleep(0))
        subprocess.run(["true"], check=True)
        self.assertEqual(self.finish(), [b"call"])


unittest.main()
