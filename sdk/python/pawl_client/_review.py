"""The public Review and Page types, and their construction from the server's approval requests."""

import json
import re
import unicodedata
from dataclasses import dataclass
from typing import Any

from . import _translate
from ._json import JSON
from ._result import Result

# The characters that render as nothing, although Unicode doesn't class them as controls or separators.
_BLANK = re.compile("[\u034f\u115f\u1160\u17b4\u17b5\u180b-\u180f\u2800\u3164\ufe00-\ufe0f\uffa0\U000e0100-\U000e01ef]")


@dataclass(frozen=True)
class Review:
    """An approval request, as one user sees it.

    Show text to an approver, in full and as plain text. If you show the other fields instead, show all of those that
    text contains, and remember that the requester chose id, details, and why.
    """

    text: str
    """Everything that a decision covers, on several lines, with the warnings first and invisible characters escaped."""
    id: str
    kind: str
    user: str
    """The requester."""
    tenant: str | None
    details: dict[str, Any]
    why: str
    """The requester's justification."""
    rule: str
    """A description of the approval rule that applies."""
    approved_by: list[str]
    warnings: list[str]
    """Sentences for the approver, for example that the same action exists under another ID."""
    seen: str | None
    """Send it with the form, and pass it to approve or deny. It is None unless the request awaits this user."""
    note: str | None
    """Why this user can't approve the pending request."""
    result: Result
    """The state of the request or its action."""


@dataclass(frozen=True)
class Page:
    """One page of approval requests. Even a short or empty page can have a next one."""

    reviews: list[Review]
    next: str | None
    """The cursor of the next page, or None on the last."""


def to_review(body: JSON, link: str | None) -> Review:
    is_duplicate = bool(body.get("seen") and body.get("same_action"))  # the server's note is then the warning
    warnings = [body["note"]] if is_duplicate else []
    if body.get("searched_since"):
        warnings.append(f"The search for the same action skipped operations before {body['searched_since']}.")
    if body.get("unclear"):
        warnings.append(body["unclear"])
    warnings = [_reveal(warning) for warning in warnings + body.get("call_warnings", [])]
    return Review(
        text="\n".join(warnings + _describe(body)),
        id=body["id"],
        kind=body["kind"],
        user=body["for"],
        tenant=body.get("tenant"),
        details=body["details"],
        why=body.get("why", ""),
        rule=body["rule"],
        approved_by=body.get("approved", []),
        warnings=warnings,
        seen=body.get("seen"),
        note=None if is_duplicate else body.get("note"),
        result=_translate.from_review(body, link),
    )


def _describe(body: JSON) -> list[str]:
    """Returns a line for each value. The values are JSON, so that a requester can't forge a line."""
    fields = {
        "Request": "id",
        "Action": "kind",
        "Details": "details",
        "Requester": "for",
        "Tenant": "tenant",
        "Identity provider": "identity_provider",
        "Reason": "why",
        "Requested at": "asked_at",
        "Rule": "rule",
        "Corrects": "corrects",
    }
    if corrects := body.get("corrects"):
        shown = ("name", "status", "reason", "kind", "details")
        body = {**body, "corrects": {name: corrects[name] for name in shown if name in corrects}}
    return [
        _reveal(line)
        for label, name in fields.items()
        if name in body
        for line in f"{label}: {json.dumps(body[name], ensure_ascii=False, indent=2)}".split("\n")
    ]


def _reveal(text: str) -> str:
    """Escapes the characters that could hide or reorder text."""

    def reveal(character: str) -> str:
        is_hidden = character != " " and (unicodedata.category(character)[0] in "CZ" or _BLANK.match(character))
        return f"\\u{{{ord(character):x}}}" if is_hidden else character

    return "".join(map(reveal, text))
