"""The client's methods for an application that lists and decides approval requests in its own pages."""

import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from functools import partial
from typing import TypeVar, cast
from urllib.parse import quote, urlencode

from ._caller import AsyncCaller, Caller, Completion, SyncCaller
from ._errors import Invalid, Problem
from ._http import Server
from ._request import check_name, review_path
from ._review import Page, Review, to_review
from ._revision import stored_name
from ._session import Session
from ._shapes import is_operation_status, is_review, with_list

T = TypeVar("T")
Step = Callable[[Server], T]
Headers = dict[str, str]


class Approvals(ABC):
    """The part of Pawl that reads, decides, and revokes requests. The server checks who may do what.

    user is the signed-in user, which requires the on_behalf permission. None means the token's own user. roles are the
    user's roles, in addition to those in the server's configuration. To decide, the token needs the approve permission
    and signs_people_in.
    """

    _deadline: float | None

    @abstractmethod
    def _session(self) -> Session: ...

    def requests(
        self,
        *,
        user: str,
        tenant: str | None = None,
        kind: str | None = None,
        search: str = "",
        cursor: str | None = None,
        limit: int = 50,
    ) -> Page:
        """Returns one page of the user's own approval requests: the pending ones, and then the others, newest first.

        search has words that must all occur in a request. limit is at most 100. For the next page, pass Page.next as
        cursor.
        """
        step = _list(_identify(user, (), tenant), {"for": user}, kind, search, cursor, limit)
        return self._wait(step)

    async def requests_async(
        self,
        *,
        user: str,
        tenant: str | None = None,
        kind: str | None = None,
        search: str = "",
        cursor: str | None = None,
        limit: int = 50,
    ) -> Page:
        """The async variant of requests."""
        step = _list(_identify(user, (), tenant), {"for": user}, kind, search, cursor, limit)
        return await self._wait_async(step)

    def inbox(
        self,
        *,
        user: str | None,
        roles: Sequence[str] = (),
        tenant: str | None = None,
        kind: str | None = None,
        search: str = "",
        cursor: str | None = None,
        limit: int = 50,
    ) -> Page:
        """Returns one page of the requests that await the user's decision. The other arguments are as for requests."""
        step = _list(_identify(user, roles, tenant), {"answerable": "true"}, kind, search, cursor, limit)
        return self._wait(step)

    async def inbox_async(
        self,
        *,
        user: str | None,
        roles: Sequence[str] = (),
        tenant: str | None = None,
        kind: str | None = None,
        search: str = "",
        cursor: str | None = None,
        limit: int = 50,
    ) -> Page:
        """The async variant of inbox."""
        step = _list(_identify(user, roles, tenant), {"answerable": "true"}, kind, search, cursor, limit)
        return await self._wait_async(step)

    def review(
        self,
        id: str,
        *,
        user: str | None,
        roles: Sequence[str] = (),
        tenant: str | None = None,
    ) -> Review | None:
        """Returns the request with this ID or operation ID, or None if the user can't read one."""
        step = _get(_identify(user, roles, tenant), id)
        return self._wait(step)

    async def review_async(
        self,
        id: str,
        *,
        user: str | None,
        roles: Sequence[str] = (),
        tenant: str | None = None,
    ) -> Review | None:
        """The async variant of review."""
        step = _get(_identify(user, roles, tenant), id)
        return await self._wait_async(step)

    def approve(
        self,
        seen: str,
        *,
        user: str | None,
        roles: Sequence[str] = (),
        tenant: str | None = None,
        why: str = "",
    ) -> Review:
        """Records the user's approval, and returns the request's new state. It doesn't run the action.

        seen is Review.seen from the page that the user read. Never fetch a new value when the decision arrives.

        Raises NotAllowed if the user can't approve the request, or it has changed since. After Unavailable, the
        approval may have been recorded, and it is safe to retry.
        """
        step = _decide(_identify(user, roles, tenant), seen, True, why)
        return self._wait(step)

    async def approve_async(
        self,
        seen: str,
        *,
        user: str | None,
        roles: Sequence[str] = (),
        tenant: str | None = None,
        why: str = "",
    ) -> Review:
        """The async variant of approve."""
        step = _decide(_identify(user, roles, tenant), seen, True, why)
        return await self._wait_async(step)

    def deny(
        self,
        seen: str,
        *,
        user: str | None,
        roles: Sequence[str] = (),
        tenant: str | None = None,
        why: str = "",
    ) -> Review:
        """Records the user's denial, which ends the request. The arguments and the errors are those of approve."""
        step = _decide(_identify(user, roles, tenant), seen, False, why)
        return self._wait(step)

    async def deny_async(
        self,
        seen: str,
        *,
        user: str | None,
        roles: Sequence[str] = (),
        tenant: str | None = None,
        why: str = "",
    ) -> Review:
        """The async variant of deny."""
        step = _decide(_identify(user, roles, tenant), seen, False, why)
        return await self._wait_async(step)

    def revoke(
        self, id: str, *, user: str | None, why: str, tenant: str | None = None, revision: int | None = None
    ) -> None:
        """Ends any user's approval request, or an unused grant, in the user's tenant. Its action then never starts.

        The token needs the revoke permission, and your application must check that the user may do this. The requester
        can read why. A colleague can then ask for the next revision, with other details.

        Raises NotAllowed if the action has started, and Invalid if there is no such request. Without revision, it
        raises Reused if a later revision has taken effect, or still can, and doesn't stop it.
        """
        self._wait(_revoke(_identify(user, (), tenant), id, why, revision))

    async def revoke_async(
        self, id: str, *, user: str | None, why: str, tenant: str | None = None, revision: int | None = None
    ) -> None:
        """The async variant of revoke."""
        await self._wait_async(_revoke(_identify(user, (), tenant), id, why, revision))

    def _wait(self, step: Step[T]) -> T:
        caller = SyncCaller(self._session())
        return cast(T, caller.wait(partial(_respond, caller, step), self._timeout()))

    async def _wait_async(self, step: Step[T]) -> T:
        caller = AsyncCaller(self._session())
        return cast(T, await caller.wait(partial(_respond, caller, step), self._timeout()))

    def _timeout(self) -> float | None:
        return None if self._deadline is None else min(self._deadline, threading.TIMEOUT_MAX)


def _respond(caller: Caller, step: Step[object]) -> None:
    try:
        caller.respond(Completion(step(caller.session.server)))
    except Problem as problem:
        caller.respond(Completion(error=problem.to_public_error()))
    except Exception as error:
        caller.respond(Completion(error=error))


def _identify(user: str | None, roles: Sequence[str], tenant: str | None) -> Headers:
    """Returns the headers that name the user."""
    if not isinstance(roles, list | tuple | set | frozenset):
        raise Invalid('roles= must be a list, such as ["lead"]')
    if user is None:
        if roles or tenant is not None:
            raise Invalid("roles= and tenant= require user=; without a user, they come from the token")
        return {}
    check_name("user=", user)
    headers = {"Pawl-Principal": quote(user, safe="")}
    if tenant is not None:
        check_name("tenant=", tenant)
        headers["Pawl-Tenant"] = quote(tenant, safe="")
    for role in roles:
        check_name("each role", role)
    if roles:
        headers["Pawl-Scopes"] = " ".join(quote(role, safe="") for role in roles)
    return headers


def _list(
    headers: Headers, selection: dict[str, str], kind: str | None, search: str, cursor: str | None, limit: int
) -> Step[Page]:
    if None in selection.values():  # without the filter, the page would have other users' requests
        raise Invalid("user= must be a string")
    query = {**selection, "kind": kind, "search": search or None, "cursor": cursor or None, "limit": limit}
    path = "/v1/approvals?" + urlencode({name: value for name, value in query.items() if value is not None})

    def step(server: Server) -> Page:
        page = server.send(path, with_list("approvals"), None, headers).body
        return Page([to_review(body, server.address.link(body)) for body in page["approvals"]], page.get("next"))

    return step


def _get(headers: Headers, id: str) -> Step[Review | None]:
    check_name("id", id)

    def step(server: Server) -> Review | None:
        try:
            body = server.send(review_path(id), is_review, None, headers).body
        except Problem as problem:
            if problem.type != "not-found":
                raise
            return None
        return to_review(body, server.address.link(body))

    return step


def _decide(headers: Headers, seen: str, approve: bool, why: str) -> Step[Review]:
    if not isinstance(seen, str):
        raise Invalid("seen must be a review's seen, which is set only if the request awaits this user")

    def step(server: Server) -> Review:
        body = server.send("/v1/answers", is_review, {"seen": seen, "approve": approve, "why": why}, headers).body
        return to_review(body, server.address.link(body))

    return step


def _revoke(headers: Headers, id: str, why: str, revision: int | None) -> Step[None]:
    check_name("id", id)
    stored_name(id, revision)  # checks the number
    revocation = {"under": {"grant": id}, "reason": why, "revision": revision or 0}

    def step(server: Server) -> None:
        server.send("/v1/revocations", is_operation_status, revocation, headers)

    return step
