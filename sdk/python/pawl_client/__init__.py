"""Runs an approved action only once, through a Pawl server.

pawl = Pawl()

@pawl.action("refund.create", find=find_refund)
def refund(call, order, amount): ...

result = refund.ask("refund-17", {"order": "17", "amount": "250.00"}, user="alice")
"""

from ._client import Action, Pawl, Worker
from ._errors import Invalid, Misconfigured, NotAllowed, PawlError, Reused, Unavailable
from ._handler import Call, Found, NotSent, Refused
from ._result import Result

__all__ = [
    "Action",
    "Call",
    "Found",
    "Invalid",
    "Misconfigured",
    "NotAllowed",
    "NotSent",
    "Pawl",
    "PawlError",
    "Refused",
    "Result",
    "Reused",
    "Unavailable",
    "Worker",
]
