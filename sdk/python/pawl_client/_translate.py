"""Builds a Result from the server's operations and approval requests."""

import base64
from dataclasses import replace
from typing import Any

from ._errors import OLD_SERVER, Problem
from ._json import JSON, decode_result, format_like_javascript
from ._result import MAYBE_DONE, Reason, Result, Revision, Status, is_settled

DISAGREEMENT = (
    "Warning: the provider's reports disagree. The action may have been reversed, as with a returned refund, "
    "or may have happened twice. Check it at the provider. Recorded outcome: "
)
NOTHING_HAPPENED = "Nothing happened: "
IN_DOUBT = "Recorded as failed, but it may still have an effect. Check at the provider before you try again: "
STALLED = (
    "No process is working on the action. "
    "Start a worker for its kind, or have an operator check what happened and resolve it."
)


def was_released(operation: JSON) -> bool:
    """Reports whether the operation's last owner reported "not_sent", so that it is waiting for a new owner."""
    return operation["status"] == "admitted" and bool(operation.get("reason"))


def from_operation(operation: JSON) -> Result:
    result = _from_stalled(operation) if operation.get("stalled") else _from_status(operation)
    result = _with_fields(result, operation)
    if operation.get("duplicate_suspected"):
        return replace(result, duplicate_suspected=True, text=DISAGREEMENT + result.text)
    return result


def _with_fields(result: Result, record: JSON) -> Result:
    """Passes on what the server has determined. Raises Problem if it is too old to do that."""
    if "next_step" not in record:
        raise Problem("unavailable", OLD_SERVER)
    other = _to_revision(record["other_revision"]) if "other_revision" in record else None
    return replace(
        result,
        text=_mention(other, result.text) if other and result.status == "refused" else result.text,
        new_id_safe=bool(record.get("new_id_safe")),
        next_step=record["next_step"],
        next_revision=record.get("next_revision"),
        other_revision=other,
        decline_code=record.get("decline_code"),
        provider_id=record.get("provider_id"),
        pending=bool(record.get("pending")),
        never_started=bool(record.get("never_started")),
        no_effect=bool(record.get("no_effect")),
    )


def _to_revision(other: JSON) -> Revision:
    stored = other.get("status")
    status: Status = "unknown"
    if stored == "succeeded":
        status = "done"
    elif stored in ("waiting", "approved"):
        status = "waiting"
    elif stored in ("failed", "expired") or other.get("new_id_safe"):
        status = "refused"
    return Revision(
        revision=other["revision"],
        status=status,
        next_step=other["next_step"],
        new_id_safe=bool(other.get("new_id_safe")),
        name=other.get("name"),
        operation_id=other.get("operation_id"),
        value=_to_value(other.get("result", "")) if status == "done" else None,
    )


def _mention(other: Revision, text: str) -> str:
    """Keeps the text of an ended revision from saying that nothing happened to the whole action."""
    states = {"done": "has succeeded", "waiting": "can still run"}
    state = "has ended too" if other.new_id_safe else states.get(other.status, "may have taken effect, or may still")
    advice = "go by it" if other.new_id_safe else "go by it, and don't run the action again"
    if other.next_step == "investigate":
        advice = "its outcome needs checking, so don't run the action again before that"
    own = text.removeprefix(NOTHING_HAPPENED)
    return f"Revision {other.revision} {state}. If that is the same action, {advice}. This ID has ended: {own}"


def _to_value(text: str) -> Any:
    value = decode_result(text)
    # A webhook or an operator records a bare ID, such as 1e5 or 1.10, which a number would change.
    if type(value) in (int, float) and text not in (repr(value), format_like_javascript(value)):
        return text
    return value


def _from_stalled(operation: JSON) -> Result:
    if was_released(operation):
        result = waiting("not_sent", operation["reason"], operation["id"])
        return replace(result, text=f"{result.text} {STALLED}", stalled=True)
    return replace(_unknown("recovering", f"The outcome isn't known. {STALLED}", operation["id"]), stalled=True)


def _from_status(operation: JSON) -> Result:
    id, status = operation["id"], operation["status"]
    if status == "succeeded":
        text = operation.get("result") or base64.b64decode(operation.get("result_base64", "")).decode(errors="replace")
        return Result("done", f"Done: {text}" if text else "Done.", _to_value(text), id)
    if status == MAYBE_DONE:
        cause = f": {operation['reason']}" if operation.get("reason") else "."
        return Result(MAYBE_DONE, f"The action may or may not have happened, and won't be sent again{cause}", None, id)
    if status in ("failed", "revoked"):
        why = operation.get("reason") or status
        if operation.get("canceled_unsent"):
            return replace(refused(status, f"an operator canceled the action: {why}", id), canceled_unsent=True)
        result = refused("never_started" if operation.get("never_started") else status, why, id)
        if status == "failed" and not operation.get("new_id_safe"):
            return replace(result, text=IN_DOUBT + why)
        return result
    if was_released(operation):
        return waiting("not_sent", operation["reason"], id)
    if status == "admitted":
        return _unknown("running", "The action is running.", id)
    if status == "unknown" and operation.get("pending"):
        return _unknown("recovering", "The action is pending at the provider.", id)
    if status == "unknown":
        return _unknown("recovering", "The outcome isn't known yet.", id)
    return _unknown("needs_reconciliation", "The outcome isn't known, and an operator must determine it.", id)


def from_review(review: JSON, link: str | None) -> Result:
    """Converts a review, which is the API's representation of an approval request."""
    id, status = review["operation_id"], review["status"]
    if status == "waiting":
        unclear = f"; {review['unclear']}" if review.get("unclear") else ""
        return _with_fields(waiting("approval_pending", f"the request waits for approval{unclear}", id, link), review)
    if status in ("denied", "withdrawn", "expired"):
        return _with_fields(_from_ended_review(review), review)
    if status == "approved":
        result = _with_fields(waiting("approved", "the request is approved, and the action hasn't started", id), review)
    else:
        result = from_operation({**review, "id": id})
    return replace(result, decided_by=(review.get("approved") or [None])[-1])


def _from_ended_review(review: JSON) -> Result:
    id, status = review["operation_id"], review["status"]
    why = f": {review['reason']}" if review.get("reason") else ""
    if status == "expired":
        return refused("expired", f"the request has expired{why}", id)
    result = refused(status, f"the request was {status}{why}", id)
    last = (review.get("events") or [{}])[-1]
    if status == "withdrawn" and last.get("what") != "withdrawn":  # the server has one status for both
        return replace(result, reason="revoked")
    return replace(result, decided_by=last.get("source"))


def after_withdrawal(result: Result) -> Result:
    """Makes the text of an unfinished action say that the withdrawal didn't stop it."""
    if result is None or is_settled(result):
        return result
    state = result.text
    if result.status == "waiting":
        state = (
            "It hasn't been sent yet, and can still run, even a day later, unless an operator stops it with: "
            f"pawl cancel {result.operation_id} --reason TEXT"
        )
    return replace(result, text=f"It is too late to withdraw the request, so the action wasn't stopped. {state}")


def refused(reason: Reason, why: str, operation_id: str | None = None) -> Result:
    return Result("refused", NOTHING_HAPPENED + why, operation_id=operation_id, reason=reason, next_step="stop")


def waiting(reason: Reason, why: str, operation_id: str | None = None, link: str | None = None) -> Result:
    text = f"Nothing has run yet: {why}. Ask again with the same ID."
    return Result("waiting", text, operation_id=operation_id, link=link, reason=reason, next_step="retry")


def _unknown(reason: Reason, state: str, operation_id: str) -> Result:
    text = f"{state} Ask again with the same ID, never with a new one."
    return Result("unknown", text, operation_id=operation_id, reason=reason)
