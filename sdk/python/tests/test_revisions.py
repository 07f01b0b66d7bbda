"""The check argument, the next step, and revisions."""

import asyncio
import pickle
import unittest
from typing import Any
from unittest.mock import patch

from pawl_client import (
    Call,
    Done,
    Ended,
    Invalid,
    Misconfigured,
    NotSent,
    Pawl,
    Pending,
    Refused,
    Reused,
    Revision,
    Unavailable,
)
from pawl_client._http import Response, Server
from pawl_client.testing import TemporaryServer


class RevisionTest(unittest.TestCase):
    def setUp(self) -> None:
        self.pawl = Pawl()
        self.calls: list[str] = []
        self.refund = self.pawl.action("refund.create", outcome=Done)(self.perform)

    def perform(self, call: Call, amount: str) -> str:
        self.calls.append(amount)
        errors = {"declined": Refused("no_funds", provider_id="re_0"), "down": NotSent(), "slow": Pending("re_2")}
        if amount in errors:
            raise errors[amount]
        return "re_1"

    def once(self, id: str, amount: str, **options: Any) -> Any:
        return self.refund.once(id, {"amount": amount}, **{"user": "shop", "check": False, **options})

    def test_check_is_required_before_anything_is_sent(self) -> None:
        refund: Any = self.refund
        self.assertRaisesRegex(Misconfigured, "check=False", refund.once, "a", {})
        self.assertRaisesRegex(Misconfigured, "check=False", refund.execute, {}, grant="a")
        self.assertRaisesRegex(Misconfigured, "check=False", asyncio.run, refund.once_async("a", {}))

    def test_check_returns_only_a_success(self) -> None:
        with TemporaryServer(self.pawl) as server:
            self.assertEqual(self.once("a", "1", check=True).next_step, "done")
            with self.assertRaisesRegex(Ended, "nothing happened") as ended:
                self.once("b", "declined", check=True)
            result = pickle.loads(pickle.dumps(ended.exception)).result
            self.assertEqual(
                (result.next_step, result.decline_code, result.provider_id), ("correct", "no_funds", "re_0")
            )
            self.assertNotIn("no_funds", str(ended.exception))
            self.assertRaises(Unavailable, self.once, "c", "down", check=True)
            with self.assertRaises(Unavailable) as unfinished:
                self.once("d", "slow", check=True)
            result = unfinished.exception.result
            self.assertEqual((result.next_step, result.pending, result.provider_id), ("retry", True, "re_2"))
            with server.losing_outcomes():
                self.once("e", "1")
            server.resolve("e", succeeded=False)
            self.assertRaisesRegex(Ended, "may have happened", self.once, "e", "1", check=True)

    def test_correction_follows_only_a_decline(self) -> None:
        with TemporaryServer(self.pawl):
            self.assertEqual(self.once("a", "declined", revision=1).next_revision, 2)
            for revision in 0, 3, 201, True:
                self.assertRaises(Invalid, self.once, "a", "1", revision=revision)
            self.assertEqual(self.once("a", "1", revision=2).next_revision, 2)
            for revision in 1, 2, 3:
                with self.assertRaises(Reused) as reused:
                    self.once("a", "2", revision=revision)
                self.assertEqual(reused.exception.revision, 2)
            self.assertEqual(self.refund.status("a", user="shop", revision=2), self.refund.status("a/2", user="shop"))
        self.assertEqual(self.calls, ["declined", "1"])

    def test_request_replaces_its_previous_revision(self) -> None:
        with TemporaryServer(self.pawl, approvals=[{"kind": "refund.create"}]) as server:
            for revision in 1, 2:
                result = self.refund.ask("a", {"amount": str(revision)}, user="alice", revision=revision)
                self.assertEqual((result.next_step, result.next_revision), ("retry", revision + 1))
            result = self.refund.withdraw("a", user="alice", revision=2)
            self.assertEqual((result.next_step, result.next_revision), ("stop", 3))
            self.refund.ask("a", {"amount": "3"}, user="alice", revision=3)
            server.deny("a/3")
            result = self.refund.ask("a", {"amount": "3"}, user="alice", revision=3)
            self.assertEqual((result.next_step, result.next_revision), ("stop", 3))

    def test_ended_revision_leads_to_its_correction(self) -> None:
        with TemporaryServer(self.pawl):
            self.once("a", "declined", revision=1)
            paid = self.once("a", "1", revision=2)
            result: Any = self.refund.status("a", user="shop")
            want = Revision(2, "done", "done", name="a/2", operation_id=paid.operation_id, value="re_1")
            self.assertEqual(result.other_revision, want)
            self.assertEqual((result.next_step, result.new_id_safe), ("correct", True))
            self.assertRegex(result.text, "^Revision 2 has succeeded")
            self.assertRaisesRegex(Ended, "revision 2 may have", self.once, "a", "declined", check=True)

            self.once("b", "declined", revision=1)
            self.once("b", "1", revision=2, user="other")
            result = self.refund.status("b", user="shop")
            self.assertEqual(result.other_revision, Revision(2, "unknown", "investigate"))

    def test_stop_without_a_revision_misses_no_correction(self) -> None:
        with TemporaryServer(self.pawl, approvals=[{"kind": "refund.create"}]):
            for revision in 1, 2:
                self.refund.ask("a", {"amount": str(revision)}, user="alice", revision=revision)
            for stop in self.refund.withdraw, self.pawl.revoke:
                with self.assertRaises(Reused) as reused:
                    stop("a", user="alice", why="wrong amount")
                self.assertEqual(reused.exception.revision, 2)
                stop("a", user="alice", why="wrong amount", revision=1)
            review: Any = self.pawl.review("a/2", user="bob")
            self.assertRegex(review.text, r'Corrects: {\s+"name": "a",[^}]+"amount": "1"')

            self.assertRaises(Reused, self.refund.ask, "a", {"amount": "3"}, user="carol", revision=3)
            asyncio.run(self.pawl.revoke_async("a", user="carol", why="wrong amount", revision=2))
            self.assertEqual(self.refund.ask("a", {"amount": "3"}, user="carol", revision=3).status, "waiting")
            self.assertRaises(Invalid, self.pawl.revoke, "unknown", user="carol", why="wrong amount")

    def test_status_is_one_request(self) -> None:
        with TemporaryServer(self.pawl):
            self.once("paid", "1")
            self.once("declined", "declined")
            for id in "paid", "declined", "unknown":
                with patch.object(Server, "send", autospec=True, side_effect=Server.send) as send:
                    self.refund.status(id, user="shop", revision=1)
                self.assertEqual([call.args[1] for call in send.call_args_list], ["/v1/results"], id)

    def test_old_server_gets_no_call(self) -> None:
        send = Server.send

        def send_as_old_server(*arguments: Any, **keywords: Any) -> Response:
            response = send(*arguments, **keywords)
            response.body.get("operation", response.body).pop("next_step", None)
            return response

        with TemporaryServer(self.pawl):
            with patch.object(Server, "send", send_as_old_server):
                self.assertRaisesRegex(Unavailable, "upgrade the server", self.once, "a", "1")
            self.assertEqual(getattr(self.refund.status("a", user="shop"), "reason", None), "not_sent")
        self.assertEqual(self.calls, [])

    def test_test_server_can_give_each_caller_its_own_keys(self) -> None:
        with TemporaryServer(self.pawl):
            self.once("a", "1")
            with self.assertRaises(Reused) as reused:
                self.once("a", "1", user="sms")
            self.assertEqual(reused.exception.reason, "used_by_other")
        with TemporaryServer(self.pawl, keys_per_caller=["refund.create"]):
            self.assertEqual([self.once("a", "1", user=user).status for user in ("mail", "sms")], ["done", "done"])
