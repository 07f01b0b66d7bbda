"""Detects an unsuccessful refund that an action without an outcome function returned as a success.

These rules exist only for compatibility, and are frozen. Don't add a word or a shape: applications use outcome instead.
"""

import re
from collections.abc import Mapping
from enum import Enum

from ._errors import Invalid
from ._handler import Found, Handler
from ._json import JSON, decode_result, has_method, to_serializable
from ._session import log

# Statuses that are the goal of a kind whose name has one of these verbs.
GOALS = {
    **dict.fromkeys(("canceled", "cancelled"), ("cancel", "void")),
    **dict.fromkeys(("declined", "denied", "refused", "rejected"), ("decline", "deny", "refuse", "reject")),
}
FAILED = (*GOALS, "failed", "failure", "error")
PENDING = ("pending", "processing", "in_progress", "queued", "requires_action", "unknown")
UNREADABLE = "(unreadable)"
ADVICE = "declare what each status means with the action's outcome= option"
FOUND_ADVICE = f"with a Found, also {ADVICE}; otherwise, a failed or pending record counts as done"
REFUND_WORDS = {"refund", "refunds"}
# Kinds that only concern a refund, such as refund.notify and refund_request.create.
ABOUT_REFUND = re.compile(r"notif|email|message|receipt|report|review|refunds?[_-]request")


def check_status(handler: Handler, details: JSON, record: JSON) -> None:
    """Raises Invalid if record may be a failed or unreadable refund, or certainly is a pending one.

    Otherwise, such a status can be the goal, as when a message is queued. It causes one warning.
    """
    outer, nested = _status_of(record), _status_of(record.get("refund", {}))
    if not outer and not nested:
        return
    in_order = [word for word in re.split(r"[._-]", handler.kind) if word != "create"]
    words = set(in_order)
    is_refund_kind = words & REFUND_WORDS and not ABOUT_REFUND.search(handler.kind)
    is_refund = is_refund_kind or "refund" in (_text(record, "object"), _text(record, "type"))
    status = (nested or outer) if is_refund else (outer or nested)
    if is_refund and status == UNREADABLE:
        raise Invalid(f"the refund's status can't be read; {ADVICE}")
    is_goal = status == _status_of(details) or words.intersection(GOALS.get(status, ()))
    if status not in FAILED + PENDING or is_goal:
        return
    is_certain = nested or _text(record, "object") == "refund" or is_refund_kind and in_order[-1] in REFUND_WORDS
    if is_refund and (is_certain or status in FAILED):
        # The server accepts the provider's ID only if the message starts with these words.
        raise Invalid(f"the refund has the status {status}, so it isn't a success; {ADVICE}")
    if status not in handler.warned_statuses:
        handler.warned_statuses.add(status)
        log.warning("pawl: a record of %s counts as done with the status %s; %s", handler.kind, status, ADVICE)


def read_records(value: object, encoded: str, *, strict: bool) -> list[JSON]:
    """Returns the fields that identify a refund and its status, as value has them and as its encoded form has them.

    Either form can lack the status. If reading a status raises an error, it is UNREADABLE with strict, and otherwise
    missing. Encode value first, because converting it can consume an iterator.
    """
    if isinstance(value, Found):
        return _read_misplaced_status(value.value) if value.status == "done" else []
    records = [_read_record(form, strict) for form in (value, decode_result(encoded))]
    return [{**record, "refund": _read_record(record.get("refund"), strict)} for record in records]


def _read_misplaced_status(value: object) -> list[JSON]:
    """Returns a record if a Found's value is only a status, which was probably meant as its status argument."""
    record = {"status": value} if issubclass(type(value), str | Enum) else value
    if type(record) is dict and record.keys() <= {"status", "reason"}:
        return read_records(record, "", strict=False)
    return []


def _read_record(value: object, strict: bool) -> JSON:
    if value is None or type(value) is str:
        return {}
    record = _read_fields(value, strict)
    if issubclass(type(value), Mapping):  # isinstance would load a lazy object
        return record
    try:
        converted = _read_fields(to_serializable(value), strict)
    except Exception as error:
        has_conversion = has_method(value, "model_dump") or has_method(value, "to_dict")
        if isinstance(error, KeyError | TypeError) and not has_conversion:
            return record
        converted = {"status": UNREADABLE} if strict and not _status_of(record) else {}
    return record | converted if _status_of(record) in ("", UNREADABLE) else converted | record


def _read_fields(value: object, strict: bool) -> JSON:
    fields: JSON = {}
    for name in ("id", "object", "type", "status", "state", "refund"):
        try:
            field = value.get(name) if type(value) is dict or isinstance(value, Mapping) else getattr(value, name, None)
            if isinstance(field, Enum):
                use_name = not isinstance(field.value, str) or field.name.lower() in FAILED + PENDING
                field = field.name if use_name else field.value
            if field is not None:
                fields[name] = field
        except KeyError:  # an object that wraps a dict raises this for a missing attribute
            continue
        except Exception:  # a property or a lazy object can raise any error
            if strict:
                fields[name] = {"status": UNREADABLE} if name == "refund" else UNREADABLE
    return fields


def _status_of(record: Mapping[str, object]) -> str:
    return _text(record, "status") or _text(record, "state")


def _text(record: Mapping[str, object], name: str) -> str:
    value = record.get(name)
    return value.lower() if isinstance(value, str) else ""
