"""Best-effort actions, and the test kit's confirmation of no effect."""

import unittest
from typing import Any

from pawl_client import Call, Done, Ended, Found, Misconfigured, Pawl
from pawl_client.testing import TemporaryServer

from .support import TESTDATA

CONFIG = TESTDATA / "best_effort.yaml"


def lose_response(call: Call, **details: Any) -> str:
    raise ConnectionResetError


class BestEffortTest(unittest.TestCase):
    def setUp(self) -> None:
        self.pawl = Pawl()

    def test_both_sides_must_declare_it(self) -> None:
        actions = {
            kind: self.pawl.action(kind, outcome=Done, best_effort=kind != "server")(lose_response)
            for kind in ("both", "server", "action")
        }
        with TemporaryServer(self.pawl, config=CONFIG), self.pawl.worker(), self.assertLogs(level="WARNING") as logs:
            for kind, action in actions.items():
                result = action.once(kind, {}, check=False)
                while result.next_step == "retry":
                    result = action.once(kind, {}, check=False, wait=0.2)
                want = ("maybe_done", "stop") if kind == "both" else ("unknown", "investigate")
                self.assertEqual((result.status, result.next_step, result.new_id_safe), (*want, False))
            with self.assertRaisesRegex(Ended, "may or may not") as ended:
                actions["both"].once("both", {}, check=True)
        self.assertIn("ConnectionResetError", ended.exception.result.text)
        self.assertEqual(sum("has best_effort=True" in line for line in logs.output), 1)

    def test_it_excludes_recovery(self) -> None:
        for options in {"idempotent": True}, {"find": lose_response}:
            register = self.pawl.action("both", outcome=Done, best_effort=True, **options)
            self.assertRaisesRegex(Misconfigured, "remove best_effort", register, lose_response)

    def test_kit_loses_an_outcome_and_confirms_at_once(self) -> None:
        for kind, lost in ("both", "maybe_done"), ("server", "unknown"):
            action = self.pawl.action(kind, outcome=Done, best_effort=kind == "both")(lambda call: "m_1")
            with TemporaryServer(self.pawl, config=CONFIG) as server:
                with server.losing_outcomes():
                    self.assertEqual(action.once("a", {}, check=False, revision=1).status, lost)
                result = server.resolve("a", succeeded=False, no_effect=True)
                self.assertEqual((result.no_effect, result.next_step), (True, "correct"))
                self.assertEqual(action.once("a", {}, check=True, revision=2).value, "m_1")

    def test_found_names_its_missing_field(self) -> None:
        found = Found({"order": "17"}, "label_1")
        label = self.pawl.action("label", outcome=Done, find=lambda call, **details: found)(lose_response)
        with TemporaryServer(self.pawl), self.assertLogs(level="WARNING") as logs:
            label.once("a", {"order": "17", "address": "1 Main St"}, check=False)
            while not self.pawl.recover():
                label.status("a", wait=0.2)
        self.assertRegex("\n".join(logs.output), "lack the field 'address'.*use None")
