import os
import tempfile
import time
from typing import Any
from unittest import IsolatedAsyncioTestCase
from unittest.mock import patch

import httpx
from pawl_client.testing import TemporaryServer

import records
from app import app, pawl, refund
from refunds import billing

RULES = [{"kind": "refund.create", "role": "lead"}]


class RefundTest(IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        record = {"id": "re_1", "status": "succeeded"}
        response = httpx.Response(201, json=record, request=httpx.Request("POST", "/refunds"))
        patch.dict(os.environ, SHOP_DB=os.path.join(directory.name, "shop.db")).start()
        self.provider = patch.object(billing, "post", return_value=response).start()
        self.addCleanup(patch.stopall)
        records.create_tables()

    async def click(self, amount: str = "40.00") -> int:
        async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://shop") as client:
            response = await client.post("/orders/17/refund", json={"amount": amount}, headers={"X-User": "alice"})
        return response.status_code

    async def read_records(self) -> Any:
        """Runs the loop once, and returns the refund's status and the order's refunded amount."""
        await records.update_due_rows(refund, time.time() + 300)
        with records.transaction() as db:
            return db.execute("SELECT status, refunded FROM refunds JOIN orders ON orders.id = order_id").fetchone()

    async def test_approval_marks_the_order(self) -> None:
        async with TemporaryServer(pawl, approvals=RULES) as server:
            self.assertEqual(await self.click(), 202)
            self.assertEqual((await server.approve_async("refund-17")).status, "done")
            self.assertEqual(await self.read_records(), ("done", "40.00"))

    async def test_denial_ends_the_row(self) -> None:
        async with TemporaryServer(pawl, approvals=RULES) as server:
            await self.click()
            server.deny("refund-17")
            self.assertEqual(await self.read_records(), ("refused", None))
        self.provider.assert_not_called()

    async def test_resolution_marks_the_order(self) -> None:
        async with TemporaryServer(pawl, approvals=RULES) as server:
            await self.click()
            with server.losing_outcomes():
                await server.approve_async("refund-17")
            server.resolve("refund-17", succeeded=True, value="re_1")
            self.assertEqual(await self.read_records(), ("done", "40.00"))
        self.provider.assert_called_once()

    async def test_row_that_pawl_has_lost_is_not_submitted_again(self) -> None:
        async with TemporaryServer(pawl, approvals=RULES):
            await self.click()
        async with TemporaryServer(pawl, approvals=RULES):  # as after a restore
            self.assertEqual(await self.read_records(), ("flagged", None))
            self.assertEqual(await self.click(), 409)
            self.assertIsNone(await refund.status_async("refund-17", user="alice"))

    async def test_failed_row_survives_a_purge_and_is_read_less_often(self) -> None:
        records.save_click("refund-17", "17", "40.00", "alice")
        with records.transaction() as db:
            db.execute("UPDATE refunds SET status = 'refused', reason = 'failed', created_at = created_at - 86400")
        async with TemporaryServer(pawl, approvals=RULES):
            self.assertEqual(await self.read_records(), ("refused", None))
            self.assertIsNone(await refund.status_async("refund-17", user="alice"))
        with records.transaction() as db:
            self.assertGreater(db.execute("SELECT check_at FROM refunds").fetchone()[0], time.time() + 3600)

    async def test_late_success_marks_only_an_order_without_a_refund(self) -> None:
        async with TemporaryServer(pawl, approvals=RULES) as server:
            await self.click()
            await server.approve_async("refund-17")
            for refunded, want in (None, ("done", "40.00")), ("25.00", ("flagged", "25.00")):
                with records.transaction() as db:  # as if Pawl had first reported a failure
                    db.execute("UPDATE refunds SET status = 'refused', reason = 'failed', check_at = 0")
                    db.execute("UPDATE orders SET refunded = ?", [refunded])
                self.assertEqual(await self.read_records(), want)

    async def test_rejected_click_can_be_replaced(self) -> None:
        async with TemporaryServer(pawl, approvals=[{**RULES[0], "up_to": "500.00 USD"}]) as server:
            self.assertEqual(await self.click("4000.00"), 422)
            self.assertEqual(await self.read_records(), ("rejected", None))
            self.assertEqual(await self.click("40.00"), 202)
            await server.approve_async("refund-17")
            self.assertEqual(await self.read_records(), ("done", "40.00"))

    async def test_request_with_another_amount_does_not_mark_the_order(self) -> None:
        async with TemporaryServer(pawl, approvals=RULES) as server:
            await self.click("400.00")
            with records.transaction() as db:  # as after a restore of the shop's database
                db.execute("DELETE FROM refunds")
            await server.approve_async("refund-17")
            self.assertEqual([await self.click("40.00"), await self.click("40.00")], [409, 409])
            self.assertEqual(await self.read_records(), ("flagged", None))

    async def test_old_row_is_not_submitted(self) -> None:
        records.save_click("refund-17", "17", "40.00", "alice")
        with records.transaction() as db:
            db.execute("UPDATE refunds SET created_at = created_at - ?", [records.SUBMIT_WITHIN])
        async with TemporaryServer(pawl, approvals=RULES):
            self.assertEqual(await self.read_records(), ("flagged", None))

    async def test_error_in_one_row_does_not_stop_the_others(self) -> None:
        records.save_click("x" * 300, "16", "40.00", "alice")
        records.save_click("refund-17", "17", "40.00", "alice")
        async with TemporaryServer(pawl, approvals=RULES) as server:
            await records.update_due_rows(refund, time.time())
            self.assertEqual(server.deny("refund-17").reason, "denied")
