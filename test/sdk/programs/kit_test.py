"""Tests pawl_client.testing, and the methods that list and decide requests. kit_test.cjs has the same scenarios."""

import asyncio
import json
import os
import subprocess
import sys
import threading
import unittest
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any
from unittest.mock import patch

from pawl_client import Call, Invalid, Misconfigured, NotAllowed, Pawl, Unavailable
from pawl_client.testing import TemporaryServer

RULES = [{"kind": "refund.create", "role": "lead"}]
LEAD: dict[str, Any] = {"user": "bob", "roles": ["lead"]}


class KitTest(unittest.TestCase):
    def setUp(self) -> None:
        self.pawl = Pawl()
        self.threads: list[threading.Thread] = []
        self.refund = self.pawl.action("refund.create")(self.perform)

    def perform(self, call: Call, order: str, **_: object) -> str:
        self.threads.append(threading.current_thread())
        return f"re_{order}"

    def ask(self, order: str, **options: Any) -> Any:
        return self.refund.ask(f"refund-{order}", {"order": order}, **{"user": "alice", **options})

    def test_last_approval_runs_the_action_here(self) -> None:
        rules = [{**RULES[0], "people": 3, "start_at_once": True}]
        with TemporaryServer(self.pawl, rules) as server, self.pawl.worker():
            self.ask("17")
            self.assertEqual(server.approve("refund-17").reason, "approval_pending")
            result = server.approve("refund-17", by=["bob", "carol"])
        self.assertEqual((result.value, result.decided_by), ("re_17", "carol"))
        self.assertEqual(self.threads, [threading.current_thread()])

    def test_approve_runs_what_the_application_approved(self) -> None:
        with TemporaryServer(self.pawl, RULES) as server:
            self.ask("17")
            self.assertRaisesRegex(Invalid, "awaits this user", self.pawl.approve, None, **LEAD)
            self.pawl.approve(self.pawl.inbox(**LEAD).reviews[0].seen or "", **LEAD)
            self.assertEqual(server.approve("refund-17").decided_by, "bob")
        self.assertEqual(self.threads, [threading.current_thread()])

    def test_tenants(self) -> None:
        with TemporaryServer(self.pawl, RULES) as server:
            for tenant in "acme", "globex":
                self.ask("17", tenant=tenant)
            self.assertRaisesRegex(Invalid, "tenant", server.approve, "refund-17")
            self.assertEqual(server.deny("refund-17", tenant="globex").reason, "denied")
            with server.losing_outcomes():
                server.approve("refund-17", tenant="acme")
            self.assertRaises(Invalid, server.resolve, "refund-17", succeeded=True)
            self.assertEqual(server.resolve("refund-17", succeeded=True, tenant="acme").status, "done")

    def test_async_actions(self) -> None:
        async def get_loop(call: Call) -> int:
            return id(asyncio.get_running_loop())

        async def test() -> None:
            async with TemporaryServer(self.pawl, [*RULES, {"kind": "loop"}]) as server:
                await action.ask_async("loop", {}, user="alice")
                self.assertRaisesRegex(Misconfigured, "approve_async", server.approve, "loop")
                self.assertEqual((await server.approve_async("loop")).value, id(asyncio.get_running_loop()))
                self.ask("17")
                review = (await self.pawl.inbox_async(**LEAD)).reviews[0]
                self.assertEqual(await self.pawl.review_async(review.id, **LEAD), review)
                await server.approve_async("refund-17")

        action = self.pawl.action("loop")(get_loop)
        asyncio.run(test())
        self.assertEqual(self.threads, [threading.current_thread()])

    def test_resolutions(self) -> None:
        with TemporaryServer(self.pawl) as server:
            for succeeded, want in (True, ("done", {"id": 1})), (False, ("refused", None)):
                with server.losing_outcomes():
                    self.assertEqual(self.refund.once(f"{succeeded}", {"order": "17"}).reason, "needs_reconciliation")
                server.resolve(f"{succeeded}", succeeded=succeeded, value={"id": 1})
                result = self.refund.once(f"{succeeded}", {"order": "17"})
                self.assertEqual((result.status, result.value), want)
            self.assertEqual(self.refund.once("later", {"order": "18"}).status, "done")
        self.assertEqual(len(self.threads), 3)

    def test_rules_from_a_file(self) -> None:
        with TemporaryServer(self.pawl, config=os.environ["PAWL_CONFIG"]) as server:
            self.assertRaises(NotAllowed, self.pawl.action("mistyped")(self.perform).once, "1", {"order": "1"})
            self.ask("17", user="bob@example.com")
            self.assertRaises(NotAllowed, server.approve, "refund-17", by="bob", roles=[])  # his own request
            self.assertEqual(server.approve("refund-17").status, "done")

    def test_client_is_restored(self) -> None:
        with TemporaryServer(self.pawl, RULES):
            self.assertRaisesRegex(Misconfigured, "already", TemporaryServer(self.pawl).__enter__)
            self.pawl.worker()
        session = self.pawl._session()
        self.assertEqual(session.server.address.url, os.environ["PAWL_SERVER"])
        self.assertIsNone(session.worker_concurrency)

    def test_clear_errors(self) -> None:
        self.assertRaisesRegex(Misconfigured, "rol", TemporaryServer(self.pawl, [{"kind": "a", "rol": "b"}]).__enter__)
        with patch.dict(os.environ, PATH=""):
            self.assertRaisesRegex(Misconfigured, "pawl-cli", TemporaryServer(self.pawl).__enter__)
        idle = Pawl()  # without actions, its worker sends nothing
        with idle.worker():
            self.assertRaisesRegex(Misconfigured, "running worker", TemporaryServer(idle).__enter__)

    def test_main_module_does_not_load_the_kit(self) -> None:
        check = "import sys, pawl_client; assert not {'pawl_client.testing', 'pawl_client._temporary'} & {*sys.modules}"
        subprocess.run([sys.executable, "-c", check], check=True)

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
    with open("review.txt", encoding="utf-8") as file:
        return file.read().splitlines()


unittest.main()
