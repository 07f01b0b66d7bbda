"""Runs one refund at the provider in its argument, and then recovers it. causes_test.go runs it."""

import json
import sys
from urllib.error import URLError
from urllib.request import urlopen

from pawl_client import Call, NotSent, Pawl

pawl = Pawl()
provider, timeout = sys.argv[1], float(sys.argv[2])


@pawl.action("refund.create", timeout=timeout)
def refund(call: Call, order: str) -> object:
    try:
        with urlopen(provider, order.encode(), timeout) as response:
            return json.load(response)["id"]
    except URLError as error:
        if isinstance(error.reason, ConnectionRefusedError):
            raise NotSent("no connection") from error
        raise


refund.once("17", {"order": "confidential"})
pawl.work()
