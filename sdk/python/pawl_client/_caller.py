"""Connects a request's thread with its caller.

The protocol is blocking code in a thread of the session. Only the program's own function runs where the program expects
it: an ordinary function in the thread that waits for it, and an async function on the caller's event loop.
"""

import asyncio
import contextlib
import contextvars
import inspect
import queue
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

from ._session import Session

# How many seconds pass between two checks that a caller or a loop is still there.
CHECK_EVERY = 0.1


@dataclass
class Ending:
    """How a function or a request ended."""

    value: Any = None
    error: BaseException | None = None

    def unwrap(self) -> Any:
        if self.error is not None:
            raise self.error
        return self.value


class Run:
    """One run of a program's function. Either the function starts or the run is abandoned, never both."""

    def __init__(self, function: Callable[[], Any], may_start: Callable[[], bool], left: Callable[[], float]) -> None:
        self.function = function
        self.may_start = may_start
        self.left = left  # the seconds until the function must have ended
        self._ticket = [True]
        self._endings: queue.SimpleQueue[Ending | None] = queue.SimpleQueue()

    def claim(self) -> bool:
        """Returns True only to the first thread that calls it."""
        try:
            return self._ticket.pop()
        except IndexError:
            return False

    def call(self) -> None:
        if not self.claim():
            return
        try:
            self._endings.put(Ending(self.function()) if self.may_start() else None)
        except BaseException as error:
            self._endings.put(Ending(error=error))
            if not isinstance(error, Exception):  # such as KeyboardInterrupt, which is for the thread's owner
                raise

    async def call_async(self) -> None:
        if not self.claim():
            return
        try:
            self._endings.put(Ending(await self.function()) if self.may_start() else None)
        except BaseException as error:
            self._endings.put(Ending(error=error))
            if not isinstance(error, Exception):
                raise

    def ending(self) -> Ending | None:
        """Returns None if it was too late to start. Raises queue.Empty if the function hasn't ended yet."""
        return self._endings.get(timeout=CHECK_EVERY)


class Caller:
    """The program that waits for a request. This base class is for recovery, for which no program waits."""

    def __init__(self, session: Session, loop: asyncio.AbstractEventLoop | None = None) -> None:
        self.session = session
        self.loop = loop
        self.has_left = False

    def respond(self, ending: Ending) -> None:
        """Ends the caller's wait. Only the first response counts."""

    def run(self, run: Run, is_async: bool) -> Ending | None:
        """Runs a function to its end. Returns None if it certainly hasn't started, and never will."""
        if is_async:
            return self._run_async(run)
        ending = self._run_sync(run)
        if ending and inspect.isawaitable(ending.value):  # a lambda or a decorator hides an async function
            return self._await(ending.value, run)
        return ending

    def _run_sync(self, run: Run) -> Ending | None:
        with contextlib.suppress(BaseException):  # the ending has it
            run.call()
        return run.ending()

    def _await(self, awaitable: Awaitable[Any], run: Run) -> Ending:
        ending = self._run_async(Run(lambda: awaitable, run.may_start, run.left))
        return ending or Ending(error=TimeoutError())  # the part before the await has run, and can have called

    def _run_async(self, run: Run) -> Ending | None:
        tasks: list[asyncio.Task[None]] = []
        # In Django, the variables of a thread that waits would send the function's queries to that very thread.
        context = None if self.loop else contextvars.Context()
        try:
            loop = self.session.loop(self.loop)
            # A task of its own isn't canceled along with the caller's.
            loop.call_soon_threadsafe(lambda: tasks.append(loop.create_task(run.call_async())), context=context)
        except RuntimeError:  # the loop has just closed, or Python is exiting
            return None
        while True:
            stopped = not loop.is_running()
            with contextlib.suppress(queue.Empty):
                return run.ending()
            if (stopped or not run.may_start()) and run.claim():
                return None
            if stopped and (loop.is_closed() or run.left() <= 0):
                return Ending(error=asyncio.CancelledError())
            if tasks and run.left() <= 0:
                with contextlib.suppress(RuntimeError):
                    loop.call_soon_threadsafe(tasks.pop().cancel)


class SyncCaller(Caller):
    """A thread that waits. It runs ordinary functions itself, so that they see its database connection and locals."""

    def __init__(self, session: Session) -> None:
        super().__init__(session)
        self._inbox: queue.SimpleQueue[Run | Ending] = queue.SimpleQueue()

    def wait(self, request: Callable[[], object]) -> Any:
        try:
            self.session.spawn(request)
            while isinstance(message := self._inbox.get(), Run):
                message.call()
            return message.unwrap()
        finally:
            self.has_left = True

    def respond(self, ending: Ending) -> None:
        self._inbox.put(ending)

    def _run_sync(self, run: Run) -> Ending | None:
        if self.has_left:
            return super()._run_sync(run)
        self._inbox.put(run)
        while not self.has_left:
            with contextlib.suppress(queue.Empty):
                return run.ending()
        try:
            return super()._run_sync(run)  # it calls the function only if the caller hasn't
        except queue.Empty:
            return Ending(error=InterruptedError())


class AsyncCaller(Caller):
    """A task that waits."""

    def __init__(self, session: Session) -> None:
        self._future: asyncio.Future[Ending] = asyncio.get_running_loop().create_future()
        super().__init__(session, self._future.get_loop())

    async def wait(self, request: Callable[[], object]) -> Any:
        try:
            self.session.spawn(request)
            return (await self._future).unwrap()
        finally:
            self.has_left = True

    def respond(self, ending: Ending) -> None:
        def resolve() -> None:
            if not self._future.done():
                self._future.set_result(ending)

        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._future.get_loop().call_soon_threadsafe(resolve)
