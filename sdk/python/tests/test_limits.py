"""A provider's rate limit, and a rule's limit of waiting requests."""

from typing import Any
from unittest import mock

from pawl_client import TryLater, Unavailable
from pawl_client._task import _declared_outcome
from pawl_client.testing import TemporaryServer

from .support import RefundTestCase, ServerTestCase, new_id


class RateLimitTest(ServerTestCase):
    def test_any_delay_leaves_the_action_unsent(self) -> None:
        delays: list[tuple[Any, int]] = [
            (1.5, 1500),
            ("30", 30_000),
            (10**9, 3_600_000),
            (float("inf"), 3_600_000),
            (None, 0),
            (-1, 0),
            (float("nan"), 0),
            ("Tue, 05 Jan 2027 21:00:00 GMT", 0),
        ]
        for delay, milliseconds in delays:
            error = TryLater("429", delay)
            self.assertEqual(
                _declared_outcome(mock.Mock(), error),
                {"status": "not_sent", "reason": "429", "try_later": True, "retry_after_ms": milliseconds},
            )
            result = self.action_that_raises(error).once(new_id(), {}, user="alice", check=False)
            self.assertEqual((result.status, result.reason, result.next_step), ("waiting", "not_sent", "retry"))

    def action_that_raises(self, error: Exception) -> Any:
        def perform(call: object) -> None:
            raise error

        self.setUp()
        return self.action(perform)


class WaitingLimitTest(RefundTestCase):
    def test_limit_is_temporary_and_submits_nothing(self) -> None:
        with TemporaryServer(self.pawl, [{"kind": "refund.create", "max_waiting": 1}]) as server:
            self.ask("1")
            with self.assertRaisesRegex(Unavailable, "^1 requests .* nothing was submitted") as caught:
                self.ask("2")
            self.assertEqual(caught.exception.reason, "too_many_requests")
            server.deny("refund-1")
            self.assertEqual(self.ask("2").status, "waiting")
