"""Checks that an approved action runs inside the transaction of a Django test. kit_test.go runs it."""

import tempfile
import unittest

import django
from django.conf import settings
from django.db import connection
from django.test import TestCase

from pawl_client import Call, Done, Pawl
from pawl_client.testing import TemporaryServer

directory = tempfile.TemporaryDirectory()
settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": directory.name + "/db"}})
django.setup()
connection.cursor().execute("CREATE TABLE orders (id TEXT PRIMARY KEY)")

pawl = Pawl()


@pawl.action("refund.create", outcome=Done)
def refund(call: Call) -> list[str]:
    return [id for (id,) in connection.cursor().execute("SELECT id FROM orders")]


class TransactionTest(TestCase):
    def test_action_sees_uncommitted_rows(self) -> None:
        connection.cursor().execute("INSERT INTO orders VALUES ('17')")  # it fails unless the last test rolled back
        with TemporaryServer(pawl, approvals=[{"kind": "refund.create"}]) as server:
            refund.ask("refund-17", {}, user="alice")
            self.assertEqual(server.approve("refund-17").value, ["17"])

    test_next_test_starts_afresh = test_action_sees_uncommitted_rows


unittest.main()
