"""Runs the package with Django, gunicorn, and vcrpy. languages_test.go runs it."""

import asyncio
import json
import socket
import subprocess
import sys
import tempfile
import unittest
from contextlib import closing
from urllib.request import urlopen

import vcr
from django import conf
from django.db import connection

from pawl_client import Call, Done, Pawl
from pawl_client._connection import Connection


class Tests(unittest.TestCase):
    def test_django_survives_dropped_connections(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        conf.settings.configure(
            DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": directory.name + "/db"}}
        )

        def query_and_drop() -> None:
            connection.cursor().execute("select 1")
            connection.connection.close()  # as a restart of the database does

        pawl = Pawl(on_error=lambda error, call: query_and_drop())
        self.addCleanup(pawl.close)
        queried = []

        @pawl.action("python.once", outcome=Done)
        def action(call: Call, fails: bool) -> str:
            query_and_drop()
            queried.append(call.key)
            if fails:
                raise RuntimeError
            return call.key

        # Like a worker, an async caller runs the function in the client's threads, which are reused.
        for i in range(8):
            asyncio.run(action.once_async(f"django-{i}", {"fails": i >= 4}, user="alice", check=False))
        pawl.close()
        self.assertEqual(len(queried), 8)

    def test_gunicorn_preload(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as listener:
            url, fd = f"http://127.0.0.1:{listener.getsockname()[1]}", listener.fileno()
            command = [sys.executable, "-m", "gunicorn", "--preload", "--timeout=0", f"--bind=fd://{fd}", "preloaded"]
            server = subprocess.Popen(command, pass_fds=[fd])
        self.addCleanup(server.wait)
        self.addCleanup(server.terminate)
        with urlopen(url, timeout=100) as response:
            # An import in a background thread breaks a child only if the fork interrupts it, so allow none.
            self.assertEqual(json.load(response), {"value": "preloaded", "late_imports": []})

    def test_vcrpy_records_replays_and_passes_through(self) -> None:
        def once(id: str) -> object:
            with closing(Pawl()) as pawl:
                return (
                    pawl.action("python.once", outcome=Done)(lambda call: id)
                    .once(id, {}, user="alice", wait=100, check=False)
                    .value
                )

        with tempfile.TemporaryDirectory() as directory:
            path = directory + "/cassette.yaml"
            with vcr.use_cassette(path):
                self.assertEqual(once("recorded"), "recorded")
            with vcr.use_cassette(path) as cassette:
                self.assertEqual(once("recorded"), "recorded")
                self.assertTrue(cassette.all_played)
                Connection("127.0.0.1", 0, None, 1).interrupt()  # a replay has no socket
            with vcr.use_cassette(path, ignore_localhost=True):
                self.assertEqual(once("passed-through"), "passed-through")


unittest.main()
