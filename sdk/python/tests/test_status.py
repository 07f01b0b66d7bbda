"""How status compares details."""

import asyncio

from pawl_client import Reused
from pawl_client.testing import TemporaryServer

from .support import RULES, RefundTestCase, succeeded

DETAILS = {"order": "17", "lines": [1]}
OTHERS = [{}, {**DETAILS, "order": "18"}, {**DETAILS, "lines": [True]}, {**DETAILS, "note": None}]


class StatusTest(RefundTestCase):
    def check(self, id: str, want: str) -> None:
        result = self.refund.status(id, details={"lines": [1.0], "order": "17"}, user="alice")
        self.assertEqual(result.reason or result.status, want)
        for other in OTHERS:
            self.assertRaises(Reused, self.refund.status, id, details=other, user="alice")
            self.assertRaises(Reused, asyncio.run, self.refund.status_async(id, details=other, user="alice"))
            self.assertIsNone(self.refund.status(id, details=other, user="dave"))

    def test_request_in_each_state(self) -> None:
        with TemporaryServer(self.pawl, RULES) as server:
            for id, end in {
                "approval_pending": lambda id: None,
                "denied": server.deny,
                "withdrawn": lambda id: self.refund.withdraw(id, user="alice"),
                "done": server.approve,
            }.items():
                self.refund.ask(id, DETAILS, user="alice")
                end(id)
                self.check(id, want=id)
        self.assertEqual(len(self.threads), 1)

    def test_key_in_each_state(self) -> None:
        with TemporaryServer(self.pawl) as server:
            self.refund.once("paid", DETAILS, user="alice", check=False)
            self.check("paid", "done")
            with server.losing_outcomes():
                self.refund.once("lost", DETAILS, user="alice", check=False)
            self.check("lost", "needs_reconciliation")
            server.resolve("lost", succeeded=False)
            self.check("lost", "failed")

    def test_unknown_id_and_other_kind_have_no_status(self) -> None:
        with TemporaryServer(self.pawl):
            self.pawl.action("receipt.send", outcome=succeeded)(lambda call: None).once(
                "other kind", {}, user="alice", check=False
            )
            for id in "unknown", "other kind":
                self.assertIsNone(self.refund.status(id, details=DETAILS, user="alice"))
        self.assertEqual(self.threads, [])
