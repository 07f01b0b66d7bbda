"""The threads and connections of one client in one process, until it closes."""

import asyncio
import atexit
import contextlib
import contextvars
import logging
import os
import queue
import threading
import traceback
import weakref
from collections.abc import Callable

from ._clock import Stopwatch
from ._handler import Call
from ._http import Address, Server

log = logging.getLogger("pawl")

OnError = Callable[[BaseException, Call], object]

LONGEST_IDLE = 30  # of a thread, in seconds


class Session:
    """Runs each request in a thread, so that it reaches its end even if its caller leaves.

    The number of threads has no limit. With one, requests that wait for people could keep outcomes from being reported.
    """

    def __init__(self, address: Address, on_error: OnError | None, patience: Callable[[], float]) -> None:
        """patience returns how many seconds close waits."""
        self.closing = threading.Event()
        self.server = Server(address, self.closing)
        self.worker_loop: asyncio.AbstractEventLoop | None = None
        self.worker = threading.Lock()  # is held once a worker has started
        self._on_error = on_error
        self._changed = threading.Condition()
        self._jobs: queue.SimpleQueue[Callable[[], object] | None] = queue.SimpleQueue()
        self._running = 0
        self._idle = 0
        self._own_loop: asyncio.AbstractEventLoop | None = None
        self._unheard: dict[object, tuple[Stopwatch, float]] = {}
        self._patience = patience
        atexit.register(_close_at_exit, weakref.ref(self), os.getpid())

    def spawn(self, job: Callable[[], object]) -> None:
        """Runs a job in another thread, with the current context variables."""
        context = contextvars.copy_context()
        with self._changed:
            if self._idle:
                self._idle -= 1
            else:
                threading.Thread(target=self._serve, name="pawl", daemon=True).start()
            self._running += 1
            self._jobs.put(lambda: context.run(job))

    def _serve(self) -> None:
        while True:
            try:
                job = self._jobs.get(timeout=LONGEST_IDLE)
            except queue.Empty:
                with self._changed:
                    if self._idle:  # otherwise, a job for this thread has just arrived
                        self._idle -= 1
                        return
                continue
            if job is None:
                return
            try:
                job()
            except Exception as error:
                log.error("pawl: an internal error: %s", describe(error))
            del job  # an idle thread must not keep its client alive
            with self._changed:
                self._running -= 1
                if self.closing.is_set():
                    self._changed.notify_all()
                    return
                self._idle += 1

    def sleep(self, seconds: float) -> bool:
        """Pauses, and returns False if the client closes."""
        return not self.closing.wait(seconds)

    def loop(self, preferred: asyncio.AbstractEventLoop | None) -> asyncio.AbstractEventLoop:
        """Returns the loop for an async function. It is long-lived, because HTTP clients are bound to their loop."""
        for loop in (preferred, self.worker_loop):
            if loop and loop.is_running():
                return loop
        with self._changed:
            if not self._own_loop or not self._own_loop.is_running():  # SystemExit in a function ends it
                self._own_loop = _start_loop()
            return self._own_loop

    def begin_unheard(self, owner: object, after: float) -> None:
        """Notes an owner that has made no call. If the server hasn't heard from it after a time, recovery waits.

        After an outage, recovery would otherwise take the operation over before its owner can say that no call left.
        """
        self._unheard[owner] = (Stopwatch(), after)

    def pass_unheard(self, request: object, owner: object) -> None:
        """A reclaimed task can have lost its lease already, so recovery must go on waiting without a gap."""
        if request in self._unheard:
            self._unheard[owner] = self._unheard[request]
            self.end_unheard(request)

    def end_unheard(self, owner: object) -> None:
        self._unheard.pop(owner, None)

    def has_unheard(self) -> bool:
        return any(watch.elapsed() > after for watch, after in self._unheard.copy().values())

    def tell(self, what: str, error: BaseException, call: Call) -> None:
        """Reports an error of a program's function. Its message can have details, so only on_error gets that."""
        log.warning("pawl: operation %s: %s: %s", call.key, what, describe(error))
        try:
            if self._on_error:
                self._on_error(error, call)
        except Exception as failure:
            log.error("pawl: on_error raised %s", describe(failure))

    def close_if_idle(self) -> None:
        if not self._running:  # otherwise, its threads end when they have been idle for a while
            self.close()

    def close(self) -> None:
        """Ends all waits and searches, and waits for running calls and their reports."""
        self.closing.set()
        self.server.end_polls()
        patience = self._patience()
        with self._changed:
            if not self._changed.wait_for(lambda: not self._running, patience):
                log.warning("pawl: %d calls still run after %d seconds; recovery ends them", self._running, patience)
            elif self._own_loop:
                self._own_loop.call_soon_threadsafe(self._own_loop.stop)
                self._own_loop = None
            for _ in range(self._idle):
                self._jobs.put(None)
            self._idle = 0
        self.server.close()


def _close_at_exit(reference: weakref.ref[Session], pid: int) -> None:
    session = reference()
    if session and pid == os.getpid() and not session.closing.is_set():
        session.close()


def describe(error: BaseException) -> str:
    """Returns the type of an error and where it arose, without its message."""
    places = [f"{f.filename}:{f.lineno} in {f.name}" for f in traceback.extract_tb(error.__traceback__)]
    return "\n  ".join([type(error).__name__, *places])


def _start_loop() -> asyncio.AbstractEventLoop:
    loop = asyncio.new_event_loop()
    started = threading.Event()

    def run() -> None:
        loop.call_soon(started.set)
        with contextlib.closing(loop):
            loop.run_forever()

    threading.Thread(target=run, name="pawl-loop", daemon=True).start()
    started.wait()
    return loop
