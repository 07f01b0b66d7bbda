"""The scripted models' responses. Set SCRIPT to override them, with each response as a list of tool calls."""

import json
import os
from typing import Any

DEFAULT = [[{"id": "call_1", "args": {"account": "A-1187", "amount": "250.00"}}]]


def tool_calls(results: int) -> list[dict[str, Any]]:
    """Returns the calls that follow this many tool results. After the last, the model repeats the results."""
    responses: list[list[dict[str, Any]]] = json.loads(os.environ.get("SCRIPT", "null")) or DEFAULT
    for calls in responses:
        if results == 0:
            return calls
        results -= len(calls)
    return []
