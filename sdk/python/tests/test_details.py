"""Which details an action accepts."""

import dataclasses
import datetime
import functools
import sys
import uuid
from contextlib import closing
from decimal import Decimal
from typing import Any

from pawl_client import Call, Invalid, Pawl
from pawl_client._json import agrees

from .support import KIND, ServerTestCase, new_id, once, succeeded


class DetailsTest(ServerTestCase):
    def test_details_that_would_change_are_refused(self) -> None:
        action = self.action(lambda call, x: x)
        cycle: list[Any] = []
        cycle.append(cycle)
        wrong = [2**53, -(2**53), 1e22, float("nan"), float("inf"), Decimal(1), {1: 2}, {3}, b"", cycle, "\ud800"]
        for value in [*wrong, "x" * 20_000, "x" * 300_000, "x" * 30_000_000]:
            self.assertRaises(Invalid, once, action, x=value)
        for value in (2**53 - 1, 0.1 + 0.2, 1e-7, 5e-324, "9007199254740993", "😀"):
            self.assertEqual(once(action, x=value).value, value)

    def test_details_that_json_omits_are_rejected(self) -> None:
        class Form(dict[str, str]):
            def getlist(self, name: str) -> list[str]:
                return self[name].split("&")

        class Money(int):
            currency = ""

        action = self.action(lambda call, x: x)
        self.assertRaises(Invalid, once, action, x=Form(order="17&18"))
        price = Money(4000)
        price.currency = "USD"
        self.assertRaisesRegex(Invalid, 'attributes of Money in the field "x"', once, action, x=price)
        self.assertEqual(once(action, x=Form(order="17")).value, {"order": "17"})

        class Amount(dict[str, str]):
            __slots__ = ("__cents",)

        class Refund(Amount):
            __slots__ = ()

        for instance in Refund(), dataclasses.make_dataclass("Order", ["id"])("17"):
            self.assertRaises(Invalid, once, action, x=instance)

    def test_details_that_dont_fit_are_refused(self) -> None:
        id, action = new_id(), self.action(lambda call, order: order)
        for details in ({}, {"order": 1, "more": 2}, {"order": 1, "call": 2}):
            self.assertRaises(Invalid, once, action, id, **details)
        self.assertEqual(once(action, id, order=1).value, 1)

    def test_annotations_are_not_evaluated(self) -> None:
        evaluated = []

        class Annotations(dict[str, object]):
            def __len__(self) -> int:  # before Python 3.14, only reading the annotations can be detected
                evaluated.append("read")
                return 0

        def function(call: Call, amount: evaluated.append("function"), why: str = "", *, fee: int = 0) -> None: ...

        class Service:
            def __call__(self, call: Call, amount: evaluated.append("method")) -> None: ...

        class Factory:
            def __new__(cls, call: Call, amount: evaluated.append("constructor")) -> Any: ...

        @dataclasses.dataclass
        class Refund:
            call: Call
            amount: evaluated.append("field")

        if sys.version_info < (3, 14):
            for annotated in function, Service.__call__, Factory.__new__, Refund.__init__:
                annotated.__annotations__ = Annotations()
        wrapper = functools.wraps(function)(lambda call, amount: None)
        partial = functools.partial(Service.__call__, Service())
        for perform in function, wrapper, partial, Service(), Service().__call__, Factory, Refund:
            evaluated.clear()
            with self.subTest(perform), closing(Pawl()) as pawl:
                action = pawl.action(KIND, find=perform, outcome=succeeded)(perform)
                self.assertEqual(once(action, amount=5).status, "done")
                self.assertRaises(Invalid, once, action, other=5)
                self.assertEqual(evaluated, [])

    def test_requester_learns_of_an_unclear_amount(self) -> None:
        with closing(Pawl()) as pawl:
            action = pawl.action("limited", outcome=succeeded)(lambda call, amount, currency: None)
            result = action.ask(str(uuid.uuid4()), {"amount": 19.99, "currency": "USD"}, user="alice")
        self.assertIn("must be a string", result.text)

    def test_invalid_value_is_named(self) -> None:
        action = Pawl().action(KIND, outcome=succeeded)(lambda call, lines: None)
        for value in (Decimal("1.5"), datetime.date(2026, 3, 1), 2**53):
            with self.assertRaisesRegex(Invalid, 'the field "lines.1.amount" has'):
                action.once("invalid", {"lines": [{}, {"amount": value}]}, user="alice", check=False)

    def test_only_codes_ignore_case_and_only_trailing_zeros_are_dropped(self) -> None:
        for name, approved, reported, want in [
            ("currency", "USD", "usd", True),
            ("cryptocurrency", {"address": "1BoatSLRHt"}, {"address": "1boatslrht"}, False),
            ("amount", "250.00", "250.0", True),
            ("amount", "250.00", "0250.00", False),
        ]:
            self.assertEqual(agrees({name: approved}, {name: reported}, False), want, reported)
