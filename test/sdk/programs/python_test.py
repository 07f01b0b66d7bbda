"""The Python tests that need asgiref, or a server or a table from languages_test.go, which runs them."""

import asyncio
import itertools
import json
import os
import ssl
import unittest
import uuid
from typing import Any
from unittest import mock

from asgiref.sync import ThreadSensitiveContext, sync_to_async

from pawl_client import Action, Call, Done, Invalid, Pawl, Result, Unavailable
from pawl_client._json import agrees

KIND = "python.once"
TIMEOUT = 100


def new_id() -> str:
    return str(uuid.uuid4())


def once(action: Action, id: str = "", /, **details: Any) -> Result:
    return action.once(id or new_id(), details, user="alice", wait=TIMEOUT, check=False)


class Tests(unittest.TestCase):
    def setUp(self) -> None:
        self.pawl = Pawl()
        self.addCleanup(self.pawl.close)

    def action(self, function: Any) -> Action:
        return self.pawl.action(KIND, outcome=Done)(function)

    def test_async_function_uses_django_from_an_ordinary_view(self) -> None:
        @self.action
        async def action(call: Call) -> str:
            return await sync_to_async(lambda: "queried")()

        async def request() -> Result:
            async with ThreadSensitiveContext():  # as Django's ASGI handler calls a view
                return await sync_to_async(once)(action)

        self.assertEqual(asyncio.run(request()).value, "queried")

    def test_server_names_the_python_argument(self) -> None:
        with self.assertRaisesRegex(Invalid, "name the user with user=$"):
            self.action(lambda call: "ran").once(new_id(), {}, check=False)

    def test_tls_needs_a_trusted_certificate(self) -> None:
        url = os.environ["TLS_SERVER"]
        trusting = Pawl(url, tls=ssl.create_default_context(cadata=os.environ["TLS_CERTIFICATE"]))
        action = trusting.action(KIND, outcome=Done)(lambda call: "ran")
        self.assertEqual([once(action).value, once(action).value], ["ran", "ran"])
        with mock.patch("pawl_client._http.RETRY_TIMEOUT", 0), self.assertRaisesRegex(Unavailable, "certificate"):
            once(Pawl(url).action(KIND, outcome=Done)(lambda call: "ran"))

    def test_comparison_is_the_servers(self) -> None:
        table = json.loads(os.environ["COMPARISONS"])
        pairs = itertools.product(table["values"], table["values"], (True, False))
        for (approved, theirs, allow_null), want in zip(pairs, table["agree"], strict=True):
            self.assertEqual(agrees(approved, theirs, allow_null), want == "y", (approved, theirs, allow_null))


unittest.main()
