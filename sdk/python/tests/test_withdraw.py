"""What withdraw reports if it comes too late."""

from pawl_client import Call, NotSent
from pawl_client.testing import TemporaryServer

from .support import RULES, RefundTestCase


class WithdrawTest(RefundTestCase):
    def perform(self, call: Call, order: str, **_: object) -> str:
        raise NotSent("connection refused")

    def test_unsent_action_is_not_stopped(self) -> None:
        with TemporaryServer(self.pawl, RULES) as server:
            self.ask("17")
            server.approve("refund-17")
            result = self.refund.withdraw("refund-17", user="alice")
        self.assertEqual((result.status, result.reason), ("waiting", "not_sent"))
        self.assertRegex(result.text, f"wasn't stopped.*pawl cancel {result.operation_id}")
