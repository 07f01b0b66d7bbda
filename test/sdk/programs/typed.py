"""languages_test.go checks this program with mypy, but doesn't run it."""

from typing import TypedDict

from pawl_client import Action, Call, Done, Pawl, Refused, Result

pawl = Pawl()


class Details(TypedDict):
    order: str


class Refund(TypedDict):
    id: str


@pawl.action("a", details=Details, result=Refund, outcome=lambda record: Done(record))
async def refund(call: Call, order: str) -> Refund:
    return {"id": order}


refund.once("a", {"ordre": "17"}, check=False)  # type: ignore[call-overload]
refund.once("a", {"order": "17"})  # type: ignore[call-overload]
print(refund.once("a", {"order": "17"}, check=True).value["id"])
if value := refund.once("a", {"order": "17"}, check=False).value:
    print(value["id"])
    print(value["di"])  # type: ignore[typeddict-item]
checked = refund.ask("a", {"order": "17"}, user="alice")
print(checked.value["id"])  # type: ignore[index]
if checked.status == "done":
    print(checked.value["id"])

annotated: Action[Details, Refund | None] = refund
general: Result[Refund | None] = checked

# The type parameters are optional.
untyped = pawl.action("b", outcome=Done)(lambda call, order: order)
registry: list[Action] = [untyped]
result: Result = untyped.once("a", {"order": "17"}, check=False)
print(result.value["id"], Result("waiting", "text"), Call("key", 1, "alice", None, 1))


def outcome(record: dict[str, str]) -> Done[str] | Refused | None:
    return Done(record["id"]) if record["status"] == "paid" else None


payout = pawl.action("c", outcome=outcome)(lambda call: {"id": "po_1"}).once("a", {}, check=False)
if payout.status == "done":
    print(payout.value.upper())
    print(payout.value["id"])  # type: ignore[index]

# Only a best-effort action has the status maybe_done.
email = pawl.action("d", outcome=outcome, best_effort=True)(lambda call: {"id": "m_1"}).once("a", {}, check=False)
if email.status == "done":
    print(email.value.upper())
print(email.status == "maybe_done")
print(refund.once("a", {"order": "17"}, check=False).status == "maybe_done")  # type: ignore[comparison-overlap]
