"""The public Result type, and its construction from the server's operations and approval requests."""

import base64
from dataclasses import dataclass
from typing import Any, Literal

from ._json import JSON, decode_result


@dataclass(frozen=True)
class Result:
    """The state of one action.

    The status is one of these:
    - "done": the action succeeded, and value is what its function returned.
    - "refused": nothing happened. The request was denied, withdrawn, or expired, or the provider declined the call.
    - "waiting": nothing has run yet, usually because approval is pending. Retry with the same ID.
    - "unknown": the action is running, or its outcome isn't known yet. Retry with the same ID.
    """

    status: Literal["waiting", "done", "refused", "unknown"]
    text: str
    """A description of the status, for a user or a language model."""
    value: Any = None
    operation_id: str | None = None
    """Identifies the action in the console and in commands. It is None if the server rejected the request."""
    link: str | None = None
    """The URL of the approval page. It is set only if approval is pending and the server has a console."""


def is_settled(result: Result) -> bool:
    return result.status in ("done", "refused")


def was_released(operation: JSON) -> bool:
    """Reports whether the operation's last owner reported "not_sent", so that it is waiting for a new owner."""
    return operation["status"] == "admitted" and bool(operation.get("reason"))


def from_operation(operation: JSON) -> Result:
    id, status = operation["id"], operation["status"]
    if status == "succeeded":
        text = operation.get("result") or base64.b64decode(operation.get("result_base64", "")).decode(errors="replace")
        return Result("done", f"Done: {text}" if text else "Done.", decode_result(text), id)
    if status in ("failed", "revoked"):
        return refused(operation.get("reason") or status, id)
    if was_released(operation):
        return waiting(operation["reason"], id)
    if status == "admitted":
        state = "The action is running."
    elif status == "unknown":
        state = "The outcome isn't known yet."
    else:
        state = "The outcome isn't known, and an operator must determine it."
    return Result("unknown", f"{state} Ask again with the same ID, never with a new one.", None, id)


def from_review(review: JSON, link: str | None) -> Result:
    """Converts a review, which is the API's representation of an approval request."""
    id, status = review["operation_id"], review["status"]
    if status == "waiting":
        return waiting("the request waits for approval", id, link)
    if status == "approved":
        return waiting("the request is approved, and the action is about to start", id)
    if status in ("denied", "withdrawn", "expired"):
        how = "has expired" if status == "expired" else f"was {status}"
        why = f": {review['reason']}" if review.get("reason") else ""
        return refused(f"the request {how}{why}", id)
    return from_operation({**review, "id": id})


def refused(why: str, operation_id: str | None = None) -> Result:
    return Result("refused", f"Nothing happened: {why}", None, operation_id)


def waiting(why: str, operation_id: str | None = None, link: str | None = None) -> Result:
    return Result("waiting", f"Nothing has run yet: {why}. Ask again with the same ID.", None, operation_id, link)
