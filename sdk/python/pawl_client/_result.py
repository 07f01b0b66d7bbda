"""What a caller learns about an action."""

import base64
from dataclasses import dataclass
from typing import Any, Literal

from ._json import JSON, decode_result


@dataclass(frozen=True)
class Result:
    """The state of one action.

    The status is one of these:
      - "done": the action happened, and value is what its function returned.
      - "refused": nothing happened. The request was denied, withdrawn, or expired, or the provider refused it.
      - "waiting": nothing has run yet, usually because people must still answer. Call again with the same ID.
      - "unknown": the action is running, or its outcome isn't known yet. Call again with the same ID.
    """

    status: Literal["waiting", "done", "refused", "unknown"]
    text: str
    """Says the same in words, for a person or a model."""
    value: Any = None
    operation_id: str | None = None
    """Identifies the action in the console and in commands. It is None if the server refused the request."""
    link: str | None = None
    """The page on which people answer. It is None unless the request waits for them and the server has a console."""


def is_settled(result: Result) -> bool:
    return result.status in ("done", "refused")


def was_given_back(operation: JSON) -> bool:
    """Reports whether the last owner of an operation made no call, so that the operation waits for its next one."""
    return operation["status"] == "admitted" and bool(operation.get("reason"))


def of_operation(operation: JSON) -> Result:
    id, status = operation["id"], operation["status"]
    if status == "succeeded":
        text = operation.get("result") or base64.b64decode(operation.get("result_base64", "")).decode(errors="replace")
        return Result("done", f"Done: {text}" if text else "Done.", decode_result(text), id)
    if status in ("failed", "revoked"):
        return refused(operation.get("reason") or status, id)
    if was_given_back(operation):
        return waiting(operation["reason"], id)
    if status == "admitted":
        state = "The action is running."
    elif status == "unknown":
        state = "The outcome isn't known yet."
    else:
        state = "The outcome isn't known, and an operator must find it out."
    return Result("unknown", f"{state} Ask again with the same ID, never with a new one.", None, id)


def of_review(review: JSON, link: str | None) -> Result:
    id, status = review["operation_id"], review["status"]
    if status == "waiting":
        return waiting("the request waits for approval", id, link)
    if status == "approved":
        return waiting("the request is approved, and the action is about to start", id)
    if status in ("denied", "withdrawn", "expired"):
        how = "has expired" if status == "expired" else f"was {status}"
        why = f": {review['reason']}" if review.get("reason") else ""
        return refused(f"the request {how}{why}", id)
    return of_operation({**review, "id": id})


def refused(why: str, operation_id: str | None = None) -> Result:
    return Result("refused", f"Nothing happened: {why}", None, operation_id)


def waiting(why: str, operation_id: str | None = None, link: str | None = None) -> Result:
    return Result("waiting", f"Nothing has run yet: {why}. Ask again with the same ID.", None, operation_id, link)
