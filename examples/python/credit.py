"""Applies an approved credit once, even if this program is killed while it does so.

python3 credit.py approve ticket-42 A-1187 250.00 15m
python3 credit.py apply ticket-42
python3 credit.py recover
python3 credit.py status ticket-42
"""

import json
import os
import sys
import time
import urllib.error
import urllib.request
import uuid
from pathlib import Path

ALICE = {"principal": "alice"}  # the agent who applies credits
BOB = {"principal": "bob"}  # the supervisor who approves them


def pawl(path, body):
    """Sends a request until the server answers it. No repeated request starts an action twice.

    Returns the status, the answer, and the time before the last attempt.
    """
    headers = {"Authorization": "Bearer " + os.environ["PAWL_TOKEN"], "Content-Type": "application/json"}
    headers["Pawl-Attempt"] = str(uuid.uuid4())  # new for each call of this function, and the same when it repeats
    request = urllib.request.Request(os.environ["PAWL_SERVER"] + path, json.dumps(body).encode(), headers)
    while True:
        asked = time.monotonic()
        try:
            with urllib.request.urlopen(request, timeout=60) as response:
                return response.status, json.load(response), asked
        except urllib.error.HTTPError as error:
            if error.code not in (429, 502, 503, 504):
                return error.code, json.load(error), asked
        except OSError as error:
            print("no response:", error, file=sys.stderr)
        time.sleep(1)


def approve(ticket, account, amount, lifetime):
    credit = {"kind": "credit.create", "details": {"account": account, "amount": amount}}
    return pawl("/v1/grants", {"id": ticket, "caller": BOB, "for": ALICE, "intent": credit, "lifetime": lifetime})[1]


def apply(ticket):
    status, answer, asked = pawl("/v1/tasks", {"under": {"grant": ticket}, "caller": ALICE})
    return perform(answer, asked) if status == 201 else answer.get("operation", answer)


def perform(answer, asked):
    """Calls billing, if that is still allowed, and reports the outcome."""
    task, key = answer["task"], answer["operation"]["id"]
    while time.monotonic() - asked >= task.get("call_within_ms", 0) / 1000:
        status, confirmed, asked = pawl(f"/v1/tasks/{key}/confirm", {"token": task["token"]})
        if status != 200:
            return report(answer, {"status": "not_sent", "reason": "the permission came too late"})
        task = confirmed["task"]
    return report(answer, {"status": "succeeded", "result": create_credit(key, task["intent"]["details"])})


def report(answer, outcome):
    return pawl(f"/v1/tasks/{answer['operation']['id']}/report", {"token": answer["task"]["token"], "outcome": outcome})[1]


def recover():
    """Takes over one credit whose program died, and finishes it."""
    while True:
        status, answer, _ = pawl("/v1/tasks/recover", {"kinds": ["credit.create"], "limit": 1})
        if status != 200:
            return answer
        if answer["tasks"]:
            break
        time.sleep(1)
    stalled = answer["tasks"][0]
    key = stalled["operation"]["id"]
    if not stalled["task"]["may_have_been_called"]:
        return perform(stalled, time.monotonic())
    if found := find_credit(key):
        return report(stalled, {"status": "succeeded", "result": found})
    return report(stalled, {"status": "needs_reconciliation", "reason": "billing has no such credit, but it may still arrive"})


def status(ticket):
    return pawl("/v1/status", {"under": {"grant": ticket}, "caller": ALICE})[1]


def create_credit(key, credit):
    """Stands for your billing provider, which is slow today. It keeps each credit in a file."""
    Path(f"credit-{key}.json").write_text(json.dumps(credit))
    time.sleep(10)
    return "cr_" + key[:8]


def find_credit(key):
    """Asks the provider whether it has a credit with this idempotency key."""
    return "cr_" + key[:8] if Path(f"credit-{key}.json").exists() else None


if __name__ == "__main__":
    command, *arguments = sys.argv[1:]
    print(json.dumps({"approve": approve, "apply": apply, "recover": recover, "status": status}[command](*arguments)))
