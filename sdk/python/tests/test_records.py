"""How the status in a provider's record is checked, if the action has no outcome function."""

import dataclasses
import json
import threading
from collections import UserDict, namedtuple
from enum import Enum
from types import SimpleNamespace

from pawl_client import Found, Invalid
from pawl_client._handler import Handler
from pawl_client._record import check_status
from pawl_client._task import Lookup, _parse_find_result, _returned_outcome

from .support import TESTDATA, ServerTestCase, once


def parse_found(kind: str, record: object) -> Lookup:
    handler = Handler(kind, lambda call: None, None, 1, False)
    return _parse_find_result(handler, SimpleNamespace(id="op", details={"amount": 5}), record)


class RecordsTest(ServerTestCase):
    def test_only_a_refunds_status_is_an_error(self) -> None:
        with open(TESTDATA / "records.json") as file:
            rows = json.load(file)
        for kind, record, want in rows:
            handler = Handler(kind, lambda call: None, None, 1, False)
            expectations = {
                "done": self.assertNoLogs("pawl"),
                "warning": self.assertLogs("pawl"),
                "error": self.assertRaisesRegex(Invalid, "outcome= option"),
            }
            with self.subTest(kind=kind, record=record), expectations[want]:
                check_status(handler, {}, record)

    def test_failed_refund_of_any_type_is_not_a_success(self) -> None:
        handler = Handler("refund.create", lambda call: None, None, 1, False)
        task = SimpleNamespace(id="op", details={})
        fields = {"id": "re_1", "status": "failed"}
        model = dataclasses.make_dataclass("Refund", [*fields, "receipt"])
        refunds = {
            "dataclass": model(**fields, receipt=""),
            "not JSON": model(**fields, receipt=b"%PDF"),
            "too large to store": model(**fields, receipt="x" * 70_000),
            "can't be copied": model(**fields, receipt=threading.Lock()),
            "to_dict": SimpleNamespace(to_dict=lambda: fields),
            "model_dump": SimpleNamespace(model_dump=lambda mode: fields),
            "attributes": SimpleNamespace(**fields),
            "named tuple": namedtuple("Refund", fields)(**fields),
            "enum of strings": {**fields, "status": Enum("Status", {"BAD": "failed"}).BAD},
            "enum of codes": {**fields, "status": Enum("Status", {"FAILED": "F"}).FAILED},
            "enum of numbers": {**fields, "status": Enum("Status", ["FAILED"]).FAILED},
        }
        for name, refund in refunds.items():
            for value in (refund, {"refund": refund}, SimpleNamespace(refund=refund)):
                with self.subTest(name, type=type(value)), self.assertLogs("pawl"):
                    outcome = _returned_outcome(handler, task, value)
                    self.assertEqual(outcome["status"], "unknown")
                    self.assertIn("status failed", outcome["reason"])
                    self.assertIn("re_1", outcome["reason"])

    def test_result_without_a_readable_status_is_a_success(self) -> None:
        handler = Handler("refund.create", lambda call: None, None, 1, False)
        task = SimpleNamespace(id="op", details={})
        unreadable = type("Refund", (), {"status": property(lambda self: 1 / 0)})()
        lazy = type("Lazy", (), {"__class__": property(lambda self: 1 / 0)})()
        for value in (None, "failed", 7, ["failed"], unreadable, {"refund": lazy}, {"status": lazy}):
            for result in (value, {"refund": value}):
                self.assertEqual(_returned_outcome(handler, task, result)["status"], "succeeded")

    def test_status_check_does_not_consume_the_result(self) -> None:
        items = iter([1, 2])
        action = self.action(lambda call: SimpleNamespace(to_dict=lambda: {"items": list(items)}))
        self.assertEqual(once(action).value, {"items": [1, 2]})

    def test_status_check_does_not_consume_what_find_returned(self) -> None:
        def lazy() -> object:
            items = iter([1, 2])
            return SimpleNamespace(to_dict=lambda: {"items": list(items)})

        lookup = parse_found("refund.create", {"amount": lazy(), "refund": lazy()})
        self.assertEqual(lookup.details, {"amount": {"items": [1, 2]}})
        self.assertEqual(json.loads(lookup.outcome["result"])["refund"], {"items": [1, 2]})

    def test_find_checks_each_form_of_the_status_before_the_details(self) -> None:
        status = SimpleNamespace(model_dump=lambda mode: "failed")
        for record in (
            {"amount": 5, "status": status},
            {"status": "failed"},
            SimpleNamespace(status="failed", to_dict=lambda: {"amount": 5}),
            SimpleNamespace(status="paid", to_dict=lambda: {"amount": 5, "refund": {"status": "failed"}, "pdf": b""}),
        ):
            with self.subTest(record), self.assertRaisesRegex(Invalid, "status failed"):
                parse_found("refund.create", record)

    def test_status_in_place_of_a_founds_value_is_checked(self) -> None:
        details = {"amount": 5}
        handler = Handler("refund.create", lambda call: None, None, 1, False)
        task = SimpleNamespace(id="op", details=details)
        member = Enum("Status", {"FAILED": "failed"}, type=str).FAILED
        for value in ("refused", member, {"status": "unknown"}, {"status": "failed", "reason": "card closed"}):
            found = Found(details, value)
            with self.assertRaisesRegex(Invalid, "isn't a success"):
                parse_found("refund.create", found)
            with self.assertLogs("pawl"):
                self.assertEqual(_returned_outcome(handler, task, found)["status"], "unknown")
            with self.assertLogs("pawl"):
                self.assertEqual(parse_found("email.verify", found).status, "succeeded")
            self.assertEqual(parse_found("refund.create", Found(details, value, status="refused")).status, "failed")
        for value in ("re_1", {"id": "order_1", "status": "canceled"}):
            self.assertEqual(parse_found("refund.create", Found(details, value)).status, "succeeded")

    def test_all_advice_to_return_a_found_asks_for_outcome(self) -> None:
        for record in ({"id": "re_1"}, "re_1", SimpleNamespace(to_dict=None)):
            with self.assertRaisesRegex(Invalid, "a Found.*outcome= option.*failed or pending record counts as done"):
                parse_found("refund.create", record)

    def test_lookup_fails_if_reading_to_dict_raises(self) -> None:
        with self.assertRaisesRegex(Invalid, "return a dict or a Found"):
            parse_found("refund.create", type("Attributes", (), {"__getattr__": {}.__getitem__})())

    def test_lookup_fails_if_a_refunds_status_is_unreadable(self) -> None:
        class Lazy(UserDict):
            def __getitem__(self, name: str) -> object:
                if self.data[name] is OSError:
                    raise OSError
                return self.data[name]

        for fields in (
            {"status": OSError},
            {"state": OSError},
            {"status": "paid", "refund": OSError},
            {"status": "paid", "refund": Lazy(status=OSError)},
            {"refund": SimpleNamespace(to_dict=lambda: 1 / 0)},
            {"refund": SimpleNamespace(to_dict=lambda: len(None))},
            {"refund": SimpleNamespace(model_dump=lambda mode: {}[mode])},
            {"refund": type("Proxy", (), {"__getattr__": {"to_dict": lambda: len(None)}.get})()},
            {"refund": type("Proxy", (), {"__getattr__": {"model_dump": lambda mode: {}[mode]}.__getitem__})()},
        ):
            with self.subTest(str(fields)), self.assertLogs("pawl"):
                with self.assertRaisesRegex(Invalid, "can't be read"):
                    parse_found("refund.create", Lazy(fields, amount=5))
                self.assertEqual(parse_found("email.send", Lazy(fields, amount=5)).status, "succeeded")
        for fields in (
            {"id": OSError},
            {"status": "succeeded", "state": OSError},
            {"status": OSError, "refund": {"status": "succeeded"}},
            {"refund": type("Attributes", (), {"__getattr__": {}.__getitem__})()},
            {"refund": type("Attributes", (), {"__getattr__": {}.get})()},
            {"refund": type("Refund", (), {"id": "re_1"})()},
        ):
            with self.subTest(str(fields)), self.assertLogs("pawl"):
                self.assertEqual(parse_found("refund.create", Lazy(fields, amount=5)).status, "succeeded")

    def test_object_that_wraps_a_dict_is_converted(self) -> None:
        methods = {"to_dict": lambda: {"id": "re_1"}}
        refund = type("Proxy", (), {"__getattr__": methods.__getitem__})()
        lookup = parse_found("refund.create", {"amount": 5, "refund": refund})
        self.assertEqual(lookup.status, "succeeded")
        self.assertIn("re_1", lookup.outcome["result"])
