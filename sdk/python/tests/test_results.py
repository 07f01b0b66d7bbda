"""How an action's result is recorded and read."""

import dataclasses
import datetime
import threading
from decimal import Decimal
from enum import Enum
from types import SimpleNamespace

from pawl_client._translate import from_operation

from .support import ServerTestCase, once


class ResultsTest(ServerTestCase):
    def test_results_of_common_types(self) -> None:
        @dataclasses.dataclass
        class Refund:
            amount: Decimal
            day: datetime.date

        results = [Refund(Decimal("2.50"), datetime.date(2026, 3, 31)), 2**70, "\ud800", float("nan")]
        action = self.action(lambda call, i: results[i])
        recorded = [{"amount": "2.50", "day": "2026-03-31"}, 2**70, "\ud800", "<not recorded: float>"]
        for i, value in enumerate(recorded):
            result = once(action, i=i)
            self.assertEqual((result.status, result.value), ("done", value))

    def test_odd_value_does_not_erase_the_result(self) -> None:
        cycle: list[object] = []
        cycle.append(cycle)
        model = dataclasses.make_dataclass("Model", ["id", "lock"])
        rows = [
            (b"%PDF", "JVBERg=="),
            ({2, 1}, [1, 2]),
            (Enum("Status", {"PAID": "paid"}).PAID, "paid"),
            (datetime.timedelta(minutes=1), 60),
            (SimpleNamespace(id=1), {"id": 1}),
            ({Decimal(1): 1, (1, 2): 2, None: 3}, {"1": 1, "[1, 2]": 2, "null": 3}),
            (model(1, threading.Lock()), {"id": 1, "lock": "<not recorded: lock>"}),
            (float("inf"), "<not recorded: float>"),
            (cycle, ["<not recorded: list>"]),
        ]
        with self.assertLogs("pawl") as logs:
            result = once(self.action(lambda call: {"id": "re_1", "odd": [given for given, _ in rows]}))
        self.assertEqual(result.value, {"id": "re_1", "odd": [recorded for _, recorded in rows]})
        self.assertIn("of type float, list, lock", str(logs.output))

    def test_response_is_not_recorded(self) -> None:
        class Response:
            def __init__(self) -> None:
                self.headers = {"Set-Cookie": "secret"}

        with self.assertLogs("pawl"):
            result = once(self.action(lambda call: {"id": "re_1", "response": Response()}))
        self.assertEqual(
            (result.status, result.value), ("done", {"id": "re_1", "response": "<not recorded: Response>"})
        )

    def test_large_bytes_are_replaced_with_a_hash(self) -> None:
        result = once(self.action(lambda call: bytes(20 << 20)))
        self.assertEqual((result.status, sorted(result.value)), ("done", ["sha256", "size"]))

    def test_result_with_to_dict_is_recorded(self) -> None:
        card = SimpleNamespace(to_dict=lambda: {"last4": "4242"})
        action = self.action(lambda call: SimpleNamespace(to_dict=lambda: {"cards": [card]}))
        self.assertEqual(once(action).value, {"cards": [{"last4": "4242"}]})

    def test_bare_id_keeps_every_character(self) -> None:
        for text in ("123456789012345678901", "1e5", "12e345", "1.10", "-0", "007", "42", "4.5"):
            self.assertEqual(
                str(from_operation({"id": "1", "status": "succeeded", "next_step": "done", "result": text}).value), text
            )
        self.assertEqual(
            from_operation({"id": "1", "status": "succeeded", "next_step": "done", "result": "42"}).value, 42
        )
        numbers = ("5e-05", "0.00005", "-1.5e-07", "1e-7", "1e-10", "1e+16", "1.5e+21", "-0.0", "0.0001")
        for text in (*numbers, "5e-5", "5e-005", "0.000050", "0.0000001", "1e+5", "1700000000.123400"):
            value = from_operation({"id": "1", "status": "succeeded", "next_step": "done", "result": text}).value
            self.assertEqual(value, float(text) if text in numbers else text)  # as either package records it
