"""A WSGI application that starts its worker before gunicorn forks. frameworks_test.py runs it."""

import json
import sys
import threading
from typing import Any

from pawl_client import Done, Pawl

pawl = Pawl()
action = pawl.action("python.worker", outcome=Done)(lambda call: call.request_id)
late_imports: list[str] = []


def record_import(event: str, args: Any) -> None:
    if event == "import" and threading.current_thread().name == "pawl":
        late_imports.append(args[0])


sys.addaudithook(record_import)
pawl.worker()


def application(environ: Any, start_response: Any) -> list[bytes]:
    result = action.once("preloaded", {}, user="alice", wait=100, check=False)
    start_response("200 OK", [])
    return [json.dumps({"value": result.value, "late_imports": late_imports}).encode()]
