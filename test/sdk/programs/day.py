"""Runs an example's action for TestADayOfStripeRefunds. Each line of input is a command, which gets one line back."""

import importlib
import json
import os
import sys

from pawl_client import Pawl

example = importlib.import_module(sys.argv[1])
if hasattr(example, "billing"):
    example.billing.base_url = os.environ["BILLING_URL"]
pawl = Pawl()
register = pawl.action("refund.create", find=example.find_refund, outcome=example.refund_outcome, idempotent=True)
refund = register(example.create_refund)

for line in sys.stdin:
    command = json.loads(line)
    if command is None:
        print(pawl.recover(), flush=True)
        continue
    result = refund.once(command["id"], command["details"], check=False)
    print(result.reason or "succeeded", json.dumps(result.duplicate_suspected), flush=True)
