"""What a program's own functions get, return, and raise."""

import inspect
from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass
from typing import Any, Literal

from ._clock import Stopwatch
from ._errors import Invalid, Misconfigured
from ._json import JSON

Function = Callable[..., Any]


@dataclass(frozen=True)
class Call:
    """The first argument of an action's function and of its find."""

    key: str
    """The operation's ID. Send it to the provider as the idempotency key, and look the call up by it."""
    timeout: float
    """The function must end within this many seconds."""
    user: str
    tenant: str | None
    attempt: int
    """Starts at 1, and grows each time that another owner takes the operation over."""


class Refused(Exception):
    """Raise it from an action if the provider confirmed that nothing happened and nothing will.

    Pawl records the message as the reason.
    """


class NotSent(Exception):
    """Raise it from an action if no request left for the provider. A worker then calls the action again.

    Pawl records the message as the reason.
    """


@dataclass(frozen=True)
class Found:
    """What find returns if the provider's record doesn't have the form of the details, or isn't a success."""

    details: Mapping[str, Any]
    """The details as the provider has them. Pawl compares them with the approved ones."""
    value: Any = None
    """The result of a success."""
    _: KW_ONLY
    status: Literal["done", "refused", "unknown"] = "done"
    """It is "refused" if the call failed for good, and "unknown" if the provider has no final outcome yet."""
    reason: str = ""
    """Why the provider refused the call."""


class Handler:
    """The functions and settings of one kind of action."""

    def __init__(self, kind: str, perform: Function, find: Function | None, timeout: float, idempotent: bool) -> None:
        if not 0 < timeout < float("inf"):
            raise Misconfigured(f"the timeout of {kind} must be a positive number of seconds")
        self.kind = kind
        self.perform = perform
        self.find = find
        self.timeout = timeout
        self.idempotent = idempotent
        self.looked_up: Stopwatch | None = None  # since the last lookups for operations that wait for a person
        functions = [perform] if find is None else [perform, find]
        for function in functions:
            if not callable(function) or inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
                raise Misconfigured(f"{kind} needs ordinary or async functions, without yield")
        self.perform_is_async = _is_async(perform)
        self.find_is_async = find is not None and _is_async(find)
        self.has_async = self.perform_is_async or self.find_is_async
        # A decorator can supply arguments, so only the outermost function counts.
        self._signatures = [inspect.signature(function, follow_wrapped=False) for function in functions]
        self._fitting: frozenset[str] | None = None

    def check(self, details: JSON) -> None:
        """Raises Invalid unless the functions accept these details. A TypeError in the call would be a doubt."""
        if details.keys() == self._fitting:
            return
        try:
            for signature in self._signatures:
                signature.bind(None, **details)
        except TypeError:
            parameters = ", ".join(signature.parameters)
            raise Invalid(
                f"the details don't fit a function of {self.kind}, which takes ({parameters}); "
                "it gets the call first, and then each detail as a keyword argument"
            ) from None
        self._fitting = frozenset(details)


def _is_async(function: Function) -> bool:
    return inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(type(function).__call__)
