"""Arguments, options, and environment variables."""

import os
from typing import Any
from unittest import mock

from pawl_client import Invalid, Misconfigured, Pawl

from .support import KIND, ServerTestCase, new_id, once, succeeded


class SettingsTest(ServerTestCase):
    def test_arguments_are_checked(self) -> None:
        action = self.action(lambda call: None)
        wrong: list[dict[str, Any]] = [
            {"id": ""},
            {"id": 17},
            {"user": ""},
            {"user": None, "tenant": "a"},
            {"wait": -1},
        ]
        for arguments in wrong:
            self.assertRaises(
                Invalid, action.once, **{"id": "a", "details": {}, "user": "alice", **arguments}, check=False
            )
        self.assertRaises(Invalid, action.withdraw, new_id(), user="alice")
        self.assertRaises(Misconfigured, self.action, lambda call: None)
        self.assertRaises(Misconfigured, self.pawl.action("generator", outcome=succeeded), lambda call: (yield))
        for server, token in [("", "t"), ("pawl:7295", "t"), ("http://a:secret@b", "t"), ("http://b", "a\nsecret")]:
            with self.assertRaises(Misconfigured) as caught:
                Pawl(server, token)
            self.assertNotIn("secret", str(caught.exception))

    def test_mismatched_settings_warn_once(self) -> None:
        action = self.pawl.action(KIND, timeout=3600, idempotent=True, outcome=succeeded)(lambda call: "ran")
        with self.assertLogs("pawl") as logs:
            self.assertEqual([once(action).value, once(action).value], ["ran", "ran"])
            once(Pawl().action(KIND, timeout=300, outcome=succeeded)(lambda call: None))  # it matches
        self.assertRegex("\n".join(logs.output), r"^.*timeout=3600.*\n.*idempotent=True.*$")

    def test_missing_variable_fails_at_first_use(self) -> None:
        for variable in ("PAWL_SERVER", "PAWL_TOKEN"):
            with mock.patch.dict(os.environ):
                del os.environ[variable]
                pawl = Pawl()
                action = pawl.action(KIND, outcome=succeeded)(lambda call: "ran")
                self.assertRaisesRegex(Misconfigured, variable, once, action)
                self.assertRaisesRegex(Misconfigured, variable, pawl.worker)
                pawl.close()
            self.assertEqual(once(action).value, "ran")

    def test_concurrency_is_applied_or_rejected(self) -> None:
        for method in (self.pawl.worker, self.pawl.work, self.pawl.recover):
            for invalid in (0, -1, 1001, 2.5, "64", True):
                self.assertRaisesRegex(Misconfigured, "1 to 1000", method, concurrency=invalid)
        self.pawl.worker(concurrency=64)
        self.pawl.worker(concurrency=64)
        self.pawl.worker()
        self.assertRaisesRegex(Misconfigured, "running with concurrency=64", self.pawl.worker, concurrency=16)
        self.pawl.close()
        self.pawl.worker(concurrency=16)
