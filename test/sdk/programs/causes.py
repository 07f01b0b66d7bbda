"""Runs one refund at the provider in its argument, and then recovers it. causes_test.go runs it."""

import json
import sys
import threading
from urllib.error import URLError
from urllib.request import urlopen

from pawl_client import Call, Done, NotSent, Pawl

pawl = Pawl()
provider, timeout, fault = sys.argv[1], float(sys.argv[2]), sys.argv[3]


def hang_once(call: Call, order: str) -> object:
    if call.attempt == 2:
        threading.Event().wait()
    return {"order": order}


@pawl.action("refund.create", timeout=timeout, find=hang_once if fault == "a hung lookup" else None, outcome=Done)
def refund(call: Call, order: str) -> object:
    if fault == "a hung action":
        threading.Event().wait()
    try:
        with urlopen(provider, order.encode(), timeout) as response:
            return json.load(response)["id"]
    except URLError as error:
        if isinstance(error.reason, ConnectionRefusedError):
            raise NotSent("no connection") from error
        raise


refund.once("17", {"order": "confidential"}, check=False)
print("Execute: returned", file=sys.stderr)
pawl.work()
