"""Runs examples/outbox on PostgreSQL with each driver, after the changes that its docstring prescribes."""

import os
import re
import unittest
from contextlib import closing
from pathlib import Path
from types import ModuleType
from unittest.mock import Mock

import psycopg
import psycopg2
from django import conf
from django.db import connection, transaction

DSN = os.environ["DSN"]
EXAMPLE = Path(os.environ["EXAMPLE"])


def adapt(block: str) -> ModuleType:
    source = re.sub(r"(?<=[ (]):(\w+)", r"%(\1)s", (EXAMPLE / "outbox.py").read_text())
    outbox = ModuleType("outbox")
    outbox.transaction = transaction
    exec(source.replace("with db:", f"with {block}:"), vars(outbox))  # noqa: S102
    return outbox


class DriversTest(unittest.TestCase):
    def setUp(self) -> None:
        self.observer = psycopg.connect(DSN, autocommit=True)
        self.addCleanup(self.observer.close)
        self.observer.execute("DROP TABLE IF EXISTS refunds, refunded_totals")
        self.observer.execute((EXAMPLE / "schema.sql").read_text())
        adapt("db.transaction()").request_refund(self.observer, "form-1", "17", 500)
        self.refund = Mock()
        self.refund.status.return_value = None
        self.refund.once.return_value.status = "done"

    def assert_books(self, outbox: ModuleType, db: object) -> None:
        db.cursor().execute("SELECT 1")  # the application's own query, outside any block
        self.assertTrue(outbox.check_next(db, self.refund))
        self.assertEqual(self.observer.execute("SELECT cents FROM refunded_totals").fetchall(), [(500,)])

    def test_psycopg_without_autocommit_pays_nothing(self) -> None:
        outbox = adapt("db.transaction()")
        with psycopg.connect(DSN) as db:
            self.assertRaisesRegex(ValueError, "autocommit=True", outbox.check_next, db, self.refund)
            self.assertRaisesRegex(ValueError, "autocommit=True", outbox.request_refund, db, "form-2", "18", 500)
        self.refund.once.assert_not_called()

    def test_psycopg(self) -> None:
        with psycopg.connect(DSN, autocommit=True) as db:
            self.assert_books(adapt("db.transaction()"), db)

    def test_psycopg2(self) -> None:
        with closing(psycopg2.connect(DSN)) as db:
            self.assert_books(adapt("db"), db)

    def test_django(self) -> None:
        info = self.observer.info
        address = {"NAME": info.dbname, "USER": info.user, "HOST": info.host}
        conf.settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", **address}})
        with closing(connection):
            self.assert_books(adapt("transaction.atomic()"), connection)


if __name__ == "__main__":
    unittest.main()
