"""Revisions: the numbered corrections of an ID. The server decides which of them can start."""

from ._errors import Invalid
from ._result import Result, has_started_or_ended

MAX_REVISION = 200


def stored_name(id: str, revision: int | None) -> str:
    """Returns the ID under which the server stores a revision. Raises Invalid if revision isn't a revision's number."""
    if revision is None:
        return id
    if type(revision) is not int or not 1 <= revision <= MAX_REVISION:
        raise Invalid(f"revision= must be a number from 1 to {MAX_REVISION}")
    return id if revision == 1 else f"{id}/{revision}"


def may_be_replaced(result: Result) -> bool:
    """Reports whether the server could offer another revision after this result."""
    return result.next_step in ("correct", "stop") or not has_started_or_ended(result)
