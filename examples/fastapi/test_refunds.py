from unittest import IsolatedAsyncioTestCase
from unittest.mock import patch

import httpx
from pawl_client import Call, Done, NotSent, Refused

from refunds import billing, create_refund, refund_outcome

call = Call(key="key-1", timeout=10, user="alice", tenant=None, attempt=1)


class CreateRefundTest(IsolatedAsyncioTestCase):
    async def test_sends_the_idempotency_key(self) -> None:
        record = {"id": "re_1", "status": "succeeded"}
        response = httpx.Response(201, json=record, request=httpx.Request("POST", "/refunds"))
        with patch.object(billing, "post", return_value=response) as post:
            self.assertEqual(refund_outcome(await create_refund(call, "17", "40.00", "USD")), Done({"id": "re_1"}))
        self.assertEqual(post.call_args.kwargs["headers"], {"Idempotency-Key": "key-1"})

    async def test_reports_a_decline(self) -> None:
        with patch.object(billing, "post", return_value=httpx.Response(402)), self.assertRaises(Refused):
            await create_refund(call, "17", "40.00", "USD")

    async def test_reports_a_wrong_key_or_a_rate_limit_as_not_sent(self) -> None:
        for status in (401, 429):
            with patch.object(billing, "post", return_value=httpx.Response(status)), self.assertRaises(NotSent):
                await create_refund(call, "17", "40.00", "USD")
