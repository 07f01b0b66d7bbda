"""The errors that callers see, and the server's problems from which they come."""

from typing import Any


class PawlError(Exception):
    """The base of all errors. This call performed nothing. Without a subclass, the server has an internal error."""


class Unavailable(PawlError):
    """The server or its store doesn't respond. The action can still run later. Repeat the call with the same ID."""


class Invalid(PawlError):
    """An argument can't be used. Correct the call."""


class Reused(PawlError):
    """The ID belongs to an action with other details or another user. Use a new ID only for a new action."""


class NotAllowed(PawlError):
    """The token or the server's rules don't allow the call. The message says what is missing."""


class Misconfigured(PawlError):
    """The URL, the server, or this program is set up wrongly. The message says what to change."""


class Problem(Exception):
    """A request that didn't succeed. Its type and reason are those of the HTTP API."""

    def __init__(self, type: str, text: str, reason: str = "", operation: dict[str, Any] | None = None) -> None:
        super().__init__(text)
        self.type = type
        self.reason = reason
        self.operation = operation
        self.retry_after = 0.0
        self.unanswered = False  # this request, or an earlier copy of it, can have written something

    @property
    def temporary(self) -> bool:
        return self.type in ("unavailable", "not-confirmed")

    @property
    def wrote_nothing(self) -> bool:
        return self.reason in ("overloaded", "unreachable", "closed")

    @property
    def decided(self) -> bool:
        """Whether Pawl has judged the request itself. A proxy's response or a refused token says nothing about it."""
        if self.reason == "unauthorized":
            return False
        return self.type in ("invalid", "refused", "expired", "key-reused", "not-found", "not-the-owner")

    def public(self) -> PawlError:
        if self.temporary:
            return Unavailable(str(self))
        classes = {
            "invalid": Invalid,
            "not-found": Invalid,
            "key-reused": Reused,
            "refused": NotAllowed,
            "misconfigured": Misconfigured,
        }
        return classes.get(self.type, PawlError)(str(self))
