"""Checks and compares details, and converts results."""

import dataclasses
import datetime
import hashlib
import json
import re
import uuid
from collections.abc import Mapping
from decimal import Decimal
from typing import Any, NoReturn

from ._errors import Invalid

JSON = dict[str, Any]

LARGEST_NUMBER = 2**53 - 1
DEEPEST = 64
LARGEST_RESULT = 64 << 10
LONGEST_REASON = 1 << 10

# The server refuses a body with U+0000, a surrogate, or a noncharacter. It would then never record the outcome.
_PLANE_ENDS = "".join(chr(plane << 16 | end) for plane in range(17) for end in (0xFFFE, 0xFFFF))
_REFUSED = re.compile(f"[\0\ud800-\udfff\ufdd0-\ufdef{_PLANE_ENDS}]")


def copy_details(details: object) -> JSON:
    """Returns a copy of details. Raises Invalid if JSON would change them."""
    if not isinstance(details, Mapping):
        raise Invalid(f"the details must be a dict, and they are of the type {type(details).__name__}")
    copy: JSON = _copy(details, 0)
    return copy


def _copy(value: object, depth: int) -> Any:
    if value is None or isinstance(value, str | bool):
        return value
    if isinstance(value, int | float):
        if not abs(value) <= LARGEST_NUMBER:  # also true of NaN
            raise Invalid("the details have a number that readers of JSON could change; write it as a string")
        return value
    if depth > DEEPEST:
        raise Invalid("the details are nested too deeply, or contain themselves")
    if isinstance(value, list | tuple):
        return [_copy(item, depth + 1) for item in value]
    if not isinstance(value, Mapping):
        raise Invalid(f"the details have a value of the type {type(value).__name__}; write it as a string")
    if not all(isinstance(name, str) for name in value):
        raise Invalid("each key in the details must be a string")
    return {name: _copy(item, depth + 1) for name, item in value.items()}


def agrees(approved: Any, theirs: Any, allow_null: bool) -> bool:
    """Reports whether a provider's value is the approved one, by the server's rules for observations."""
    if theirs is None:
        return allow_null or approved is None
    if isinstance(theirs, dict):
        if not isinstance(approved, dict) or approved.keys() != theirs.keys():
            return False
        return all(agrees(approved[name], theirs[name], allow_null) for name in approved)
    if isinstance(theirs, list):
        if not isinstance(approved, list) or len(approved) != len(theirs):
            return False
        return all(agrees(a, b, allow_null) for a, b in zip(approved, theirs, strict=True))
    if isinstance(approved, bool):
        return theirs is approved or theirs == json.dumps(approved)
    if isinstance(theirs, bool):
        return False
    if isinstance(approved, str) and isinstance(theirs, int | float):
        return approved == _digits(theirs)  # the string "250.00" isn't the number 250, which can be cents
    if isinstance(approved, int | float) and isinstance(theirs, str):
        return _digits(approved) == _without_trailing_zeros(theirs)
    return bool(approved == theirs)


def _digits(number: float) -> str:
    return _without_trailing_zeros(format(Decimal(repr(number + 0.0)), "f"))


def _without_trailing_zeros(number: str) -> str:
    return number.rstrip("0").removesuffix(".") if re.fullmatch(r"-?[0-9]+\.[0-9]+", number) else number


def plain(value: object) -> object:
    """Converts the common types that the json module doesn't know."""
    if isinstance(value, Decimal | uuid.UUID):
        return str(value)
    if isinstance(value, datetime.date | datetime.time):
        return value.isoformat()
    if isinstance(value, Mapping):
        return dict(value)
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return dataclasses.asdict(value)
    if hasattr(value, "model_dump"):  # Pydantic
        return value.model_dump(mode="json")
    raise TypeError(f"{type(value).__name__} can't be written as JSON")


def _refuse_constant(name: str) -> NoReturn:
    raise ValueError("JSON has no such number")


_ENCODER = json.JSONEncoder(default=plain, allow_nan=False, ensure_ascii=False, separators=(",", ":"))
_DECODER = json.JSONDecoder(parse_constant=_refuse_constant)


def encode_result(value: object) -> str:
    """Returns a value as the server records it. A string stays as it is, unless it would be read back as JSON."""
    if value is None:
        return ""
    if isinstance(value, str) and value.isprintable() and decode_result(value) is value:
        text: str = value
    else:
        text = _ENCODER.encode(value)
        text = _REFUSED.sub(lambda match: json.dumps(match[0])[1:-1], text)
    data = text.encode()
    if len(data) > LARGEST_RESULT:
        return f'{{"size":{len(data)},"sha256":"{hashlib.sha256(data).hexdigest()}"}}'
    return text


def decode_result(text: str) -> Any:
    """Returns the value of a recorded result."""
    if not text:
        return None
    try:
        return _DECODER.decode(text)
    except (ValueError, RecursionError):
        return text


def bounded(reason: str) -> str:
    """Returns a reason that the server accepts."""
    return _REFUSED.sub("\ufffd", reason).encode()[:LONGEST_REASON].decode(errors="ignore")
