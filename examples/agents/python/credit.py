"""The action that the tools request approval for. Requires PAWL_SERVER and PAWL_TOKEN."""

import hashlib
import json

from pawl_client import Call, Done, Invalid, Pawl, Pending, Refused, Result

import billing

pawl = Pawl()


def credit_outcome(record: dict[str, str]) -> Done[str] | Refused | Pending | None:
    if record["status"] == "succeeded":
        return Done(record["id"])
    if record["status"] == "failed":
        return Refused("the credit failed", provider_id=record["id"])
    if record["status"] == "pending":
        return Pending(record["id"])
    return None  # an unexpected status leaves the outcome unknown


@pawl.action("credit.create", outcome=credit_outcome)
def credit(call: Call, account: str, amount: str) -> dict[str, str]:
    return billing.create_credit(call.key, account, amount)


def ask(user: str, thread: str, turn: str, call_id: str | None, account: str, amount: str) -> Result:
    """Asks for approval in the user's name, and creates the credit if it is approved and hasn't run yet."""
    if not user or not turn:  # Without a user, the agent would be the requester.
        raise ValueError("a tool call needs the person who ordered it, and the ID of its turn")
    # A hash is a valid ID, whatever the model sends.
    id = hashlib.sha256(json.dumps([thread, turn, call_id, account, amount]).encode()).hexdigest()[:32]
    try:
        return credit.ask(id, {"account": account, "amount": amount}, user=user, why=f"in the conversation {thread}")
    except Invalid as error:
        if credit.status(id, user=user):  # A proxy can reject a call for a request that exists.
            raise
        # The model can correct its arguments.
        return Result("refused", f"Nothing happened: {error}", next_step="correct")


def is_final(result: Result) -> bool:
    """The model must get only final results. After any other, it would call the tool again, as a new request."""
    return result.status in ("done", "refused")
