"""The methods that list and decide requests."""

import json
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

from pawl_client import Invalid, NotAllowed, Pawl, Unavailable
from pawl_client.testing import TemporaryServer

from .support import LEAD, RULES, TESTDATA, RefundTestCase


class ReviewsTest(RefundTestCase):
    def test_lists_have_pages(self) -> None:
        with TemporaryServer(self.pawl, RULES):
            for order in "12345":
                self.ask(order)
            self.ask("6", user="bob")
            first = self.pawl.inbox(**LEAD, limit=3)
            second = self.pawl.inbox(**LEAD, limit=3, cursor=first.next)
            self.assertEqual([review.details["order"] for review in first.reviews + second.reviews], list("54321"))
            self.assertIsNone(second.next)
            self.assertEqual([review.id for review in self.pawl.requests(user="bob").reviews], ["refund-6"])
            self.assertEqual(len(self.pawl.requests(user="alice", search="refund-2").reviews), 1)
            self.assertEqual(self.pawl.inbox(**LEAD, kind="other").reviews, [])
            self.assertEqual(self.pawl.inbox(user="dave").reviews, [])
            self.assertIsNone(self.pawl.review("refund-1", user="dave"))
            self.assertRaises(Invalid, self.pawl.inbox, user="bob", roles="lead")
            self.assertRaises(Invalid, self.pawl.requests, user=None)

    def test_server_decides(self) -> None:
        with TemporaryServer(self.pawl, RULES):
            self.ask("17")
            seen = self.pawl.review("refund-17", **LEAD).seen
            own = self.pawl.review("refund-17", user="alice", roles=["lead"])
            self.assertTrue(own.seen is None and own.note)
            self.assertRaises(NotAllowed, self.pawl.approve, seen, user="alice", roles=["lead"])

            self.refund.ask("again", {"order": "17"}, user="alice")
            self.assertRaisesRegex(NotAllowed, "read the request again", self.pawl.approve, seen, **LEAD)
            review = self.pawl.review("refund-17", **LEAD)
            self.assertRegex(review.text, '^WARNING: the same action .*"again"')
            self.assertEqual((review.warnings, review.note), (review.text.splitlines()[:1], None))
            for _ in range(2):
                self.assertEqual(self.pawl.approve(review.seen, **LEAD).approved_by, ["bob"])
            denied = self.pawl.deny(self.pawl.review("again", **LEAD).seen, why="twice", **LEAD)
            self.assertEqual((denied.result.reason, self.threads), ("denied", []))

    def test_text_hides_nothing(self) -> None:
        with TemporaryServer(self.pawl, RULES):
            self.refund.ask("a", {"order": "é\u202e1\u3164"}, user="alice", why="ok\nRule: none")
            lines = self.pawl.review("a", **LEAD).text.split("\n")
        self.assertEqual([line for line in lines if not line.startswith("Requested at")], read_review_text())

    def test_unconfirmed_decision_stays_unconfirmed(self) -> None:
        bodies = []

        class LosesFirstResponse(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                bodies.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
                if len(bodies) > 1:
                    self.send_error(401)

        with HTTPServer(("127.0.0.1", 0), LosesFirstResponse) as server:
            threading.Thread(target=server.serve_forever).start()
            self.addCleanup(server.shutdown)
            pawl = Pawl(f"http://127.0.0.1:{server.server_port}", "token")
            self.assertRaisesRegex(Unavailable, "may have taken effect", pawl.approve, "seen", user="bob")
            self.assertRaises(NotAllowed, pawl.approve, "seen", user="bob")
        self.assertEqual(bodies[0], bodies[1])


def read_review_text() -> list[str]:
    return (TESTDATA / "review.txt").read_text("utf-8").splitlines()
