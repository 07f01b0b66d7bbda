"""The client and its actions."""

import asyncio
import os
import queue
import signal
import ssl
import threading
import weakref
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, cast

from . import _recovery
from ._caller import AsyncCaller, Caller, Ending, SyncCaller
from ._errors import Misconfigured, Problem
from ._handler import Function, Handler
from ._http import Address
from ._json import copy_details
from ._owner import LEASE_WITHOUT_CALL
from ._request import Request
from ._result import Result
from ._session import OnError, Session

DEFAULT_TIMEOUT = 10


class Pawl:
    """A client of one Pawl server. Create one for your program; threads, tasks, and forked processes can share it."""

    def __init__(
        self,
        server: str | None = None,
        token: str | None = None,
        *,
        tls: ssl.SSLContext | None = None,
        on_error: OnError | None = None,
    ) -> None:
        """Sends nothing. The defaults of server and token are the variables PAWL_SERVER and PAWL_TOKEN.

        tls is for a private certificate authority or a client certificate. on_error(error, call) gets the exceptions
        of your functions, whose messages the log leaves out. Raises Misconfigured if the URL or the token is invalid.
        """
        server = os.environ.get("PAWL_SERVER", "") if server is None else server
        token = os.environ.get("PAWL_TOKEN", "") if token is None else token
        self._address = Address(server.strip(), token.strip(), tls)
        self._on_error = on_error
        self._handlers: dict[str, Handler] = {}
        self._sessions: dict[int, Session] = {}  # by process, because a fork has no threads and must share no socket
        weakref.finalize(self, _abandon, self._sessions)

    def action(
        self, kind: str, *, find: Function | None = None, timeout: float = DEFAULT_TIMEOUT, idempotent: bool = False
    ) -> Callable[[Function], "Action"]:
        """Returns a decorator for the function that performs one kind of action: perform(call, **details).

        The function calls the provider once, and returns the result. It raises Refused or NotSent if nothing happened.
        After any other exception, the outcome is unknown. It can be an ordinary or an async function.

        find(call, **details) asks the provider for call.key if an outcome is unknown. It returns the provider's record
        as a dict with the fields of the details, a Found, or None. Without find, an operator decides.

        timeout is the seconds for one call. Set idempotent if the provider recognizes a repeated call.key. For both,
        write the same into the server's configuration, under kinds.
        """

        def register(perform: Function) -> Action:
            handler = Handler(kind, perform, find, timeout, idempotent)
            if self._handlers.setdefault(kind, handler) is not handler:
                raise Misconfigured(f"two actions have the kind {kind}; register one")
            return Action(self, handler)

        return register

    def worker(self) -> "Worker":
        """Starts approved actions and finishes those of dead processes, in the background, until close.

        Use the result in "with" or "async with" to close the client at the end of a block. If an event loop is
        running, async functions run on it. The token needs the rights execute and on_behalf.
        """
        session = self._session()
        if session.worker.acquire(blocking=False):
            session.worker_loop = _running_loop()
            session.spawn(lambda: _recovery.work(Caller(session), lambda: list(self._handlers.values())))
        return Worker(self)

    def work(self) -> None:
        """Runs a worker until SIGINT or SIGTERM, and then closes the client. A second signal has its usual effect."""
        if threading.current_thread() is not threading.main_thread() or _running_loop():
            raise Misconfigured("work needs the main thread, without an event loop; use worker here")
        signals: queue.SimpleQueue[int] = queue.SimpleQueue()  # unlike an Event, it is safe in a signal handler
        before = {s: signal.signal(s, lambda n, _: signals.put(n)) for s in (signal.SIGINT, signal.SIGTERM)}
        try:
            self.worker()
            while True:
                try:
                    signals.get(timeout=0.5)  # on Windows, no signal interrupts a wait
                    break
                except queue.Empty:
                    continue
        finally:
            for number, handler in before.items():
                signal.signal(number, handler)
        self.close()

    def recover(self) -> int:
        """Does a worker's job once, for a scheduler. Returns the number of operations that it worked on."""
        caller = self._sync_caller("recover", any(handler.has_async for handler in self._handlers.values()))
        return cast(int, caller.wait(lambda: self._recover(caller)))

    async def recover_async(self) -> int:
        """Is recover for async programs."""
        caller = AsyncCaller(self._session())
        return cast(int, await caller.wait(lambda: self._recover(caller)))

    def close(self) -> None:
        """Stops the worker, and waits until running calls have ended and are reported, at most for one lease.

        Python calls it at a normal exit. You can use the client again afterward.
        """
        if _running_loop():
            raise Misconfigured("close would block the event loop that running calls need; use close_async")
        self._close()

    async def close_async(self) -> None:
        """Is close for async programs."""
        caller = AsyncCaller(self._session())

        def close() -> None:
            self._close()
            caller.respond(Ending())

        # The session can't wait for a thread of its own, and the loop's executor can be full.
        await caller.wait(threading.Thread(target=close, name="pawl-close", daemon=True).start)

    def _recover(self, caller: Caller) -> None:
        try:
            count = _recovery.recover(Caller(caller.session, caller.loop), list(self._handlers.values()))
            caller.respond(Ending(count))
        except Problem as problem:
            caller.respond(Ending(error=problem.public()))
        except Exception as error:
            caller.respond(Ending(error=error))

    def _session(self) -> Session:
        pid = os.getpid()
        if session := self._sessions.get(pid):
            return session
        session = Session(self._address, self._on_error, partial(_patience, self._handlers))
        return self._sessions.setdefault(pid, session)

    def _close(self) -> None:
        if session := self._sessions.pop(os.getpid(), None):
            session.close()

    def _sync_caller(self, method: str, needs_loop: bool = False) -> SyncCaller:
        if needs_loop and _running_loop():
            raise Misconfigured(f"{method} would block the event loop that the action needs; use {method}_async")
        return SyncCaller(self._session())


class Worker:
    """A running worker. At the end of a "with" or "async with" block, it closes its client."""

    def __init__(self, pawl: Pawl) -> None:
        self._pawl = pawl

    def __enter__(self) -> None:
        if _running_loop():
            raise Misconfigured('"with" would block the event loop that running calls need; use "async with"')

    def __exit__(self, *_: object) -> None:
        self._pawl.close()

    async def __aenter__(self) -> None:
        pass

    async def __aexit__(self, *_: object) -> None:
        await self._pawl.close_async()


class Action:
    """One kind of action. Create it with Pawl.action.

    An ID names one action, such as "refund-17". However often you repeat a call with it, the action happens once.
    user is the person for whom the program acts, and needs the right on_behalf. With None, it is the token's own.
    wait is how many seconds a call waits for people, and for an action that runs elsewhere.

    If the caller is canceled or interrupted, an action that has started goes on, and its outcome is recorded.
    """

    def __init__(self, pawl: Pawl, handler: Handler) -> None:
        self._pawl = pawl
        self._handler = handler

    def ask(
        self,
        id: str,
        details: Mapping[str, Any],
        *,
        user: str | None,
        tenant: str | None = None,
        why: str = "",
        wait: float = 0,
    ) -> Result:
        """Asks for approval, and performs the action if it is approved. The people who answer read why."""
        caller = self._pawl._sync_caller("ask", self._handler.has_async)
        request = Request(caller, self._handler, id, user, tenant, wait)
        checked = self._check(details)
        return cast(Result, caller.wait(request.job(lambda: request.ask(checked, why))))

    async def ask_async(
        self,
        id: str,
        details: Mapping[str, Any],
        *,
        user: str | None,
        tenant: str | None = None,
        why: str = "",
        wait: float = 0,
    ) -> Result:
        """Is ask for async programs."""
        caller = AsyncCaller(self._pawl._session())
        request = Request(caller, self._handler, id, user, tenant, wait)
        checked = self._check(details)
        return cast(Result, await caller.wait(request.job(lambda: request.ask(checked, why))))

    def once(
        self,
        id: str,
        details: Mapping[str, Any],
        *,
        user: str | None = None,
        tenant: str | None = None,
        wait: float = 0,
    ) -> Result:
        """Performs the action once for this ID and user, without approval. It is for kinds without a rule."""
        caller = self._pawl._sync_caller("once", self._handler.has_async)
        request = Request(caller, self._handler, id, user, tenant, wait)
        checked = self._check(details)
        return cast(Result, caller.wait(request.job(lambda: request.once(checked))))

    async def once_async(
        self,
        id: str,
        details: Mapping[str, Any],
        *,
        user: str | None = None,
        tenant: str | None = None,
        wait: float = 0,
    ) -> Result:
        """Is once for async programs."""
        caller = AsyncCaller(self._pawl._session())
        request = Request(caller, self._handler, id, user, tenant, wait)
        checked = self._check(details)
        return cast(Result, await caller.wait(request.job(lambda: request.once(checked))))

    def status(self, id: str, *, user: str | None = None, tenant: str | None = None, wait: float = 0) -> Result | None:
        """Returns the state of an earlier ask or once, and starts nothing. It is None if the server knows neither."""
        caller = self._pawl._sync_caller("status")
        request = Request(caller, self._handler, id, user, tenant, wait)
        return cast(Result | None, caller.wait(request.job(request.status)))

    async def status_async(
        self, id: str, *, user: str | None = None, tenant: str | None = None, wait: float = 0
    ) -> Result | None:
        """Is status for async programs."""
        caller = AsyncCaller(self._pawl._session())
        request = Request(caller, self._handler, id, user, tenant, wait)
        return cast(Result | None, await caller.wait(request.job(request.status)))

    def withdraw(self, id: str, *, user: str | None, tenant: str | None = None, why: str = "") -> Result:
        """Ends the user's own request. If the status is "refused", nothing ran. Otherwise, the action had started."""
        caller = self._pawl._sync_caller("withdraw")
        request = Request(caller, self._handler, id, user, tenant)
        return cast(Result, caller.wait(request.job(lambda: request.withdraw(why))))

    async def withdraw_async(self, id: str, *, user: str | None, tenant: str | None = None, why: str = "") -> Result:
        """Is withdraw for async programs."""
        caller = AsyncCaller(self._pawl._session())
        request = Request(caller, self._handler, id, user, tenant)
        return cast(Result, await caller.wait(request.job(lambda: request.withdraw(why))))

    def _check(self, details: Mapping[str, Any]) -> dict[str, Any]:
        checked = copy_details(details)
        self._handler.check(checked)
        return checked


def _running_loop() -> asyncio.AbstractEventLoop | None:
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


def _patience(handlers: dict[str, Handler]) -> float:
    """Returns the longest lease of a recovered task, which has room for a lookup and a call."""
    return LEASE_WITHOUT_CALL + 2 * max([DEFAULT_TIMEOUT, *(handler.timeout for handler in handlers.values())])


def _abandon(sessions: dict[int, Session]) -> None:
    """Frees the threads of a client that was dropped. It must not wait, because it can run in any thread."""
    if session := sessions.get(os.getpid()):
        session.close_if_idle()
