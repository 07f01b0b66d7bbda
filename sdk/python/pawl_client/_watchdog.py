"""Logs a warning for each action that outlasts its timeout."""

import contextlib
import logging
import os
import threading
from collections.abc import Iterator

from ._clock import Stopwatch
from ._fork import track_current_thread
from ._handler import Call

# The seconds that a function which respects its timeout gets to return, before the client treats it as hung.
OVERRUN_GRACE = 0.5


class Watchdog:
    """Checks the running actions in one thread, which exists only while there are any.

    It only warns. A caller that got a result early could exit, or commit its transaction, in the middle of the action.
    """

    def __init__(self, closing: threading.Event, log: logging.Logger) -> None:
        self._pid = os.getpid()
        self._closing = closing
        self._log = log
        self._lock = threading.Lock()
        self._calls: dict[Stopwatch, Call] = {}
        self._has_thread = False

    @contextlib.contextmanager
    def watch(self, call: Call) -> Iterator[None]:
        stopwatch = Stopwatch()
        # If no thread can start, the action must still run, because it has its permit.
        with self._lock, contextlib.suppress(RuntimeError):
            self._calls[stopwatch] = call
            if not self._has_thread:
                threading.Thread(target=self._run, name="pawl-watchdog", daemon=True).start()
                self._has_thread = True
        try:
            yield
        finally:
            self._calls.pop(stopwatch, None)

    def _run(self) -> None:
        if os.getpid() != self._pid:  # under gevent, a fork can come before this thread's first step
            return
        track_current_thread()
        while not self._closing.wait(OVERRUN_GRACE):
            for stopwatch, call in self._calls.copy().items():
                if stopwatch.elapsed() > call.timeout + OVERRUN_GRACE and self._calls.pop(stopwatch, False):
                    self._log.warning(
                        "pawl: operation %s: the action is still running after its timeout, and Pawl keeps waiting; "
                        "give call.timeout to the HTTP client and to any other wait",
                        call.key,
                    )
            with self._lock:
                if not self._calls:
                    self._has_thread = False
                    return
