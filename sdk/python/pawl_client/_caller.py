"""Connects the background thread that runs a request to the thread or task that waits for it.

The protocol is blocking code that runs in one of the session's threads. Only the application's functions run where the
application expects them: a synchronous function in the waiting thread, and an async function on the caller's event
loop.
"""

import asyncio
import contextlib
import contextvars
import inspect
import os
import queue
import sys
import threading
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

from ._clock import Stopwatch
from ._errors import Misconfigured, Unavailable
from ._fork import track_function
from ._session import Session

# The seconds between checks that a caller is still waiting, or that an event loop is still running.
POLL_INTERVAL = 0.1

DEADLINE_PASSED = "there was no result before the deadline, and the action may still run; retry with the same ID"


@dataclass
class Completion:
    """The return value or the exception of a function or a request."""

    value: Any = None
    error: BaseException | None = None

    def unwrap(self) -> Any:
        if self.error is not None:
            raise self.error
        return self.value


class Invocation:
    """One invocation of an application's function. It either starts or is abandoned, never both.

    Several threads can race to start or abandon it, and only the winner of claim() proceeds. That keeps the function
    from running twice, or from starting after the client has reported that it didn't run. can_start is checked
    immediately before the call, because the deadline can pass while the invocation is queued.
    """

    def __init__(
        self, function: Callable[[], Any], can_start: Callable[[], bool], time_left: Callable[[], float]
    ) -> None:
        self.function = function
        self.can_start = can_start
        self.time_left = time_left  # returns the seconds until the function must finish
        self._ticket = [True]  # list.pop is atomic, so only one thread gets the item
        self._pid = os.getpid()
        self._completions: queue.SimpleQueue[Completion | None] = queue.SimpleQueue()

    def claim(self) -> bool:
        """Returns True only to the first thread that calls it, and never in a forked child."""
        try:
            return self._pid == os.getpid() and self._ticket.pop()
        except IndexError:
            return False

    def call(self) -> None:
        if not self.claim():
            return
        try:
            with track_function():
                self._completions.put(Completion(self.function()) if self.can_start() else None)
        except BaseException as error:
            self._completions.put(Completion(error=error))
            if not isinstance(error, Exception):  # such as KeyboardInterrupt, which the application must receive
                raise

    async def call_async(self) -> None:
        if not self.claim():
            return
        try:
            self._completions.put(Completion(await self.function()) if self.can_start() else None)
        except BaseException as error:
            self._completions.put(Completion(error=error))
            if not isinstance(error, Exception):
                raise

    def poll_completion(self) -> Completion | None:
        """Waits briefly for the function, and raises queue.Empty if it hasn't finished.

        Returns None if it was too late to start the function.
        """
        return self._completions.get(timeout=POLL_INTERVAL)


class Caller:
    """The code that waits for a request. Recovery uses this base class, because nothing waits for its tasks."""

    def __init__(self, session: Session, loop: asyncio.AbstractEventLoop | None = None) -> None:
        self.session = session
        self.loop = loop
        self.stopped = threading.Event()

    @property
    def stopped_waiting(self) -> bool:
        return self.stopped.is_set()

    def _stop_waiting(self) -> None:
        self.stopped.set()
        self.session.server.interrupt_polls()

    def sleep(self, seconds: float) -> bool:
        """Like Session.sleep, but also returns False soon after the caller stops waiting."""
        stopwatch = Stopwatch()
        while self.session.sleep(min(seconds - stopwatch.elapsed(), POLL_INTERVAL)) and not self.stopped_waiting:
            if stopwatch.elapsed() >= seconds:
                return True
        return False

    def respond(self, completion: Completion) -> None:
        """Delivers the result that the caller is waiting for. Responses after the first are ignored."""

    def run(self, invocation: Invocation, is_async: bool) -> Completion | None:
        """Runs a function and waits for it. Returns None only if the function hasn't started and never will."""
        if is_async:
            return self._run_async(invocation)
        completion = self._run_sync(invocation)
        # A lambda or a decorator can make an async function look synchronous.
        if completion and inspect.isawaitable(completion.value):
            return self._await(completion.value, invocation)
        return completion

    def _run_sync(self, invocation: Invocation) -> Completion | None:
        _close_django_connections()  # on_error or a log handler can have opened one since the last function
        with contextlib.suppress(BaseException):  # the completion holds the exception
            invocation.call()
        _close_django_connections()
        return invocation.poll_completion()

    def _await(self, awaitable: Awaitable[Any], invocation: Invocation) -> Completion:
        completion = self._run_async(Invocation(lambda: awaitable, invocation.can_start, invocation.time_left))
        # Never return None here: the synchronous part has already run, and may have called the provider.
        return completion or Completion(error=TimeoutError())

    def _run_async(self, invocation: Invocation) -> Completion | None:
        """Runs an async function on an event loop, and cancels it when its time is up."""
        tasks: list[asyncio.Task[None]] = []
        # Use an empty context unless the caller is async. In Django, a blocked thread's context variables would route
        # the function's queries back to that thread, which would deadlock.
        context = None if self.loop else contextvars.Context()
        try:
            loop = self.session.loop(self.loop)
            # Use a separate task, so that canceling the caller's task doesn't cancel the function.
            loop.call_soon_threadsafe(lambda: tasks.append(loop.create_task(invocation.call_async())), context=context)
        except RuntimeError:  # the loop has just closed, or Python is exiting
            return None
        while True:
            stopped = not loop.is_running()
            with contextlib.suppress(queue.Empty):
                return invocation.poll_completion()
            if (stopped or not invocation.can_start()) and invocation.claim():
                return None
            if stopped and (loop.is_closed() or invocation.time_left() <= 0):
                return Completion(error=asyncio.CancelledError())
            if tasks and invocation.time_left() <= 0:
                with contextlib.suppress(RuntimeError):
                    loop.call_soon_threadsafe(tasks.pop().cancel)


class SyncCaller(Caller):
    """A thread that blocks until its request responds.

    It runs synchronous functions itself, so that they see its database connection and other thread-local state. If it
    stops waiting, as after KeyboardInterrupt, the request's thread runs them instead.
    """

    def __init__(self, session: Session) -> None:
        super().__init__(session)
        self._inbox: queue.SimpleQueue[Invocation | Completion] = queue.SimpleQueue()

    def wait(self, request: Callable[[], object], timeout: float | None = None) -> Any:
        """Runs request, and returns its response. Raises Unavailable after waiting for timeout seconds."""
        try:
            self.session.spawn(request)
            while isinstance(message := self._inbox.get(timeout=timeout), Invocation):
                message.call()
            return message.unwrap()
        except queue.Empty:
            raise Unavailable(DEADLINE_PASSED) from None
        finally:
            self._stop_waiting()

    def respond(self, completion: Completion) -> None:
        self._inbox.put(completion)

    def _run_sync(self, invocation: Invocation) -> Completion | None:
        if self.stopped_waiting:
            return super()._run_sync(invocation)
        self._inbox.put(invocation)
        while not self.stopped_waiting:
            with contextlib.suppress(queue.Empty):
                return invocation.poll_completion()
        try:
            return super()._run_sync(invocation)  # calls the function only if the caller hasn't claimed it
        except queue.Empty:
            return Completion(error=InterruptedError())


class AsyncCaller(Caller):
    """An asyncio task that awaits its request's response."""

    def __init__(self, session: Session) -> None:
        self._future: asyncio.Future[Completion] = asyncio.get_running_loop().create_future()
        super().__init__(session, self._future.get_loop())

    async def wait(self, request: Callable[[], object], timeout: float | None = None) -> Any:
        """Runs request, and returns its response. Raises Unavailable after waiting for timeout seconds."""
        try:
            self.session.spawn(request)
            await asyncio.wait([self._future], timeout=timeout)
            if not self._future.done():
                raise Unavailable(DEADLINE_PASSED)
            return self._future.result().unwrap()
        finally:
            self._stop_waiting()

    def respond(self, completion: Completion) -> None:
        def resolve() -> None:
            if not self._future.done():
                self._future.set_result(completion)

        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._future.get_loop().call_soon_threadsafe(resolve)


def _close_django_connections() -> None:
    """Closes the database connections that a function opened in one of the client's threads, if it uses Django.

    Django cleans up only after its own requests, so the thread would keep using a connection that the database dropped.
    """
    if db := sys.modules.get("django.db"):
        with contextlib.suppress(Exception):  # the function's outcome must still be reported
            db.connections.close_all()


def running_loop() -> asyncio.AbstractEventLoop | None:
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


def sync_caller(session: Callable[[], Session], method: str, needs_loop: bool = False) -> SyncCaller:
    """Returns the caller for a blocking method. Raises Misconfigured if it would block a loop that the action needs."""
    if needs_loop and running_loop():
        raise Misconfigured(f"{method}() would block the event loop that the action needs; use {method}_async()")
    return SyncCaller(session())
