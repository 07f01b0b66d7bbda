"""Uses PAWL_TOKEN_FILE. token_file_test.go runs it."""

import json
import os
import sys
import unittest
from pathlib import Path
from typing import Any

from pawl_client import Action, Call, Done, Misconfigured, NotAllowed, Pawl


def register(pawl: Pawl) -> Action[Any, Any]:
    @pawl.action("python.job", outcome=Done)
    def job(call: Call) -> str:
        print("performed", flush=True)
        return call.key

    return job


def work() -> None:
    pawl = Pawl()
    register(pawl)
    with pawl.worker():
        print("ready", flush=True)
        sys.stdin.read()


def check() -> None:
    expect, file, good = unittest.TestCase(), Path(os.environ["PAWL_TOKEN_FILE"]), os.environ["GOOD_TOKEN"]

    def status(job: Action[Any, Any]) -> None:
        job.status("none", user="alice")

    expect.assertRaises(Misconfigured, status, register(Pawl()))
    for text in ("", "two tokens", "x" * 2**21):
        file.write_text(text)
        expect.assertRaises(Misconfigured, status, register(Pawl()))
    file.write_text(good, "utf-16")
    expect.assertRaisesRegex(Misconfigured, "UTF-16", status, register(Pawl()))

    job = register(Pawl())
    file.write_text("a-token-that-has-expired")
    expect.assertRaisesRegex(NotAllowed, "hasn't expired", status, job)
    file.write_text("Bearer " + good)
    expect.assertRaisesRegex(NotAllowed, "PAWL_TOKEN_FILE must contain one token", status, job)
    status(register(Pawl(token=good)))
    os.environ["PAWL_TOKEN"] = good
    status(register(Pawl()))

    for text in (good + "\r\n", ""):
        file.write_text(text)
        status(job)
    file.unlink()
    status(job)


def serve_mcp() -> None:
    """Is an MCP server with one tool."""
    assert "PAWL_TOKEN_FILE" not in os.environ
    results = {
        "initialize": {
            "protocolVersion": "2025-06-18",
            "capabilities": {"tools": {}},
            "serverInfo": {"name": "billing", "version": "1"},
        },
        "tools/list": {"tools": [{"name": "refund", "inputSchema": {"type": "object"}}]},
        "tools/call": {"content": [{"type": "text", "text": "performed"}]},
    }
    for line in sys.stdin:
        request = json.loads(line)
        if "id" in request:
            result = results.get(request["method"], {})
            print(json.dumps({"jsonrpc": "2.0", "id": request["id"], "result": result}), flush=True)


{"work": work, "check": check, "mcp": serve_mcp}[sys.argv[1]]()
