"""The test kit, pawl_client.testing."""

import asyncio
import os
import subprocess
import sys
import threading
from unittest.mock import patch

from pawl_client import Call, Invalid, Misconfigured, NotAllowed, Pawl
from pawl_client.testing import TemporaryServer

from .support import LEAD, RULES, TESTDATA, RefundTestCase, succeeded


class KitTest(RefundTestCase):
    def test_last_approval_runs_the_action_here(self) -> None:
        rules = [{**RULES[0], "people": 3, "start_at_once": True}]
        with TemporaryServer(self.pawl, rules) as server, self.pawl.worker():
            self.ask("17")
            self.assertEqual(server.approve("refund-17").reason, "approval_pending")
            result = server.approve("refund-17", by=["bob", "carol"])
        self.assertEqual((result.value, result.decided_by), ("re_17", "carol"))
        self.assertEqual(self.threads, [threading.current_thread()])

    def test_lead_and_then_finance(self) -> None:
        with TemporaryServer(self.pawl, [{**RULES[0], "then_role": "finance"}]) as server:
            self.ask("17")
            self.assertRaisesRegex(NotAllowed, "decides first", server.approve, "refund-17", roles=["finance"])
            self.pawl.approve(self.pawl.inbox(**LEAD).reviews[0].seen or "", **LEAD)
            self.assertRaises(NotAllowed, server.approve, "refund-17", by="carol", roles=["lead"])
            self.assertEqual(len(self.pawl.inbox(user="fay", roles=["finance"]).reviews), 1)
            self.assertEqual(server.approve("refund-17", by="fay").value, "re_17")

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

        action = self.pawl.action("loop", outcome=succeeded)(get_loop)
        asyncio.run(test())
        self.assertEqual(self.threads, [threading.current_thread()])

    def test_resolutions(self) -> None:
        with TemporaryServer(self.pawl) as server:
            for succeeded, want in (True, ("done", {"id": 1})), (False, ("refused", None)):
                with server.losing_outcomes():
                    self.assertEqual(
                        self.refund.once(f"{succeeded}", {"order": "17"}, check=False).reason, "needs_reconciliation"
                    )
                server.resolve(f"{succeeded}", succeeded=succeeded, value={"id": 1})
                result = self.refund.once(f"{succeeded}", {"order": "17"}, check=False)
                self.assertEqual((result.status, result.value), want)
            self.assertEqual(self.refund.once("later", {"order": "18"}, check=False).status, "done")
        self.assertEqual(len(self.threads), 3)

    def test_rules_from_a_file(self) -> None:
        with TemporaryServer(self.pawl, config=TESTDATA / "production.yaml") as server:
            self.assertRaises(
                NotAllowed,
                self.pawl.action("mistyped", outcome=succeeded)(self.perform).once,
                "1",
                {"order": "1"},
                check=False,
            )
            self.ask("17", user="bob@example.com")
            self.assertRaises(NotAllowed, server.approve, "refund-17", by="bob", roles=[])  # his own request
            self.assertEqual(server.approve("refund-17").status, "done")

    def test_client_is_restored(self) -> None:
        url = os.environ.get("PAWL_SERVER", "http://127.0.0.1:1")  # test/sdk checks that it gets no request
        self.pawl = Pawl(url, "token")
        self.pawl.action("refund.create", outcome=succeeded)(self.perform)
        with TemporaryServer(self.pawl, RULES):
            self.assertRaisesRegex(Misconfigured, "already", TemporaryServer(self.pawl).__enter__)
            self.pawl.worker()
        session = self.pawl._session()
        self.assertEqual(session.server.address.url, url)
        self.assertIsNone(session.worker_concurrency)

    def test_clear_errors(self) -> None:
        self.assertRaisesRegex(Misconfigured, "rol", TemporaryServer(self.pawl, [{"kind": "a", "rol": "b"}]).__enter__)
        with patch.dict(os.environ, PATH=""):
            self.assertRaisesRegex(Misconfigured, "pawl-cli", TemporaryServer(self.pawl).__enter__)
        idle = Pawl("http://127.0.0.1:1", "token")  # without actions, its worker sends nothing
        with idle.worker():
            self.assertRaisesRegex(Misconfigured, "running worker", TemporaryServer(idle).__enter__)

    def test_main_module_does_not_load_the_kit(self) -> None:
        check = "import sys, pawl_client; assert not {'pawl_client.testing', 'pawl_client._temporary'} & {*sys.modules}"
        subprocess.run([sys.executable, "-c", check], check=True)
