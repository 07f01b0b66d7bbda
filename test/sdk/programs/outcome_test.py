"""Runs each provider response in responses.json through outcome, with requests and pydantic."""

import contextlib
import json
import os
import unittest
import uuid
from datetime import datetime, timedelta, timezone
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest import mock

import requests
from pydantic import BaseModel

from pawl_client import Done, Found, Pawl, Pending, Refused
from pawl_client._caller import Completion
from pawl_client._handler import Handler
from pawl_client._task import Lookup, _read_details, look_up

ROWS = json.loads(Path(os.environ["RESPONSES"]).read_text())
DETAILS = {"amount": 5}


class Transfer(BaseModel):
    at: datetime
    history: list[dict[str, datetime]]
    delay: timedelta


def interpret(provider: str, record: Any) -> object:
    match provider:
        case "resend" if record["error"] is None:
            return Done(record["data"]["id"])
        case "resend" if record["error"]["name"] == "validation_error":
            return Refused("invalid")
        case "http" if record.ok:
            return Done(record.json().get("id"))
        case "http" if record.status_code == 402:
            return Refused("declined")
        case "events":
            return Refused("failed") if record["FailedEntryCount"] else Done(record["Entries"][0]["EventId"])
        case "payout":
            return {"paid": Done(record.id), "failed": Refused(), "in_transit": Pending(record.id)}.get(record.status)
        case "declared":
            return Done(record["id"])
        case "unwrapped":
            return record["id"]
        case "raises":
            raise Refused("a second request was declined")
    return None


def new_record(provider: str, fields: dict[str, Any]) -> object:
    if provider == "http":
        response = requests.Response()
        response.status_code = fields["status"]
        response._content = json.dumps(fields["body"]).encode()
        return response
    return SimpleNamespace(**fields) if provider == "payout" else fields


def run_find(value: object, outcome: Any) -> Lookup:
    handler = Handler("refund.create", lambda call: None, lambda call, **details: None, 1, False, outcome)
    return look_up(mock.Mock(run=lambda *_: Completion(value)), handler, mock.Mock(details=DETAILS))


class Tests(unittest.TestCase):
    def test_responses(self) -> None:
        for provider, fields, want in ROWS:
            for check in (self.check_action, self.check_find):
                logs = self.assertLogs("pawl") if want == "unknown" else contextlib.nullcontext()
                with self.subTest(provider, fields=fields), logs:
                    check(provider, fields, want)

    def check_action(self, provider: str, fields: dict[str, Any], want: str) -> None:
        with contextlib.closing(Pawl()) as pawl:
            register = pawl.action("python.outcome", outcome=lambda record: interpret(provider, record))
            action = register(lambda call: new_record(provider, fields))
            result = action.once(str(uuid.uuid4()), {}, user="alice", check=False)
        self.assertEqual("pending" if "pending at the provider" in result.text else result.status, want)
        self.assertEqual(result.value, "id_1" if want == "done" else None)

    def check_find(self, provider: str, fields: dict[str, Any], want: str) -> None:
        def outcome(record: object) -> object:
            return interpret(provider, record)

        status = {"done": "succeeded", "refused": "failed", "pending": "unknown", "unknown": "error"}[want]
        theirs = {"amount": 6}
        values: list[object] = [Found(theirs, new_record(provider, fields))]
        if provider != "http":
            values.append(new_record(provider, fields | theirs))
        for value in values:
            lookup = run_find(value, outcome)
            self.assertEqual((lookup.status, lookup.details), (status, theirs if want in ("done", "refused") else None))
        without_details = run_find(new_record(provider, fields), outcome)
        self.assertEqual(without_details.status, "unknown" if want == "pending" else "error")

    def test_record_matches_details_from_the_same_model(self) -> None:
        at = datetime(2026, 3, 1, 12, 0, 0, 120000, timezone.utc)
        model = Transfer(at=at, history=[{"at": at}], delay=timedelta(hours=1))
        times = {"at": at, "history": [{"at": at}]}
        for details, record, want in [
            (model.model_dump(mode="json"), model, True),
            (model.model_dump(mode="json", include=set(times)), times, True),
            ({"at": at.isoformat()}, model, True),
            (model.model_dump(mode="json"), model.model_copy(update={"at": at + timedelta(seconds=1)}), False),
            ({"at": "2026-03-01T12:00:00Z"}, times, False),
        ]:
            with self.subTest(details):
                self.assertEqual(_read_details(mock.Mock(details=details), record) == details, want)


unittest.main()
