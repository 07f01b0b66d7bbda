"""Prints the public API of pawl_client, one fact per line. A later version can add lines, but must keep each one."""

import inspect
import re
from unittest import mock

overloads = []  # Python 3.10 has no typing.get_overloads
with mock.patch("typing.overload", overloads.append):
    import pawl_client


def print_function(name, function):
    signature = inspect.signature(function)
    required = []
    for position, p in enumerate(signature.parameters.values()):
        where = "by keyword" if p.kind is p.KEYWORD_ONLY else f"at position {position}"
        print(f"{name} takes {public(p)} {where}")
        if p.default is p.empty:
            required.append(p.name)
    print(f"{name} requires {required}")
    forms = [form for form in overloads if form.__qualname__ == function.__qualname__]
    for form in forms or [function]:  # callers never see the annotation of an overloaded function's implementation
        print(f"{name} returns {public(inspect.signature(form).return_annotation)}")
    print(f"{name} is async: {inspect.iscoroutinefunction(function)}")


def public(value):
    """Returns a text without the names of private modules, which can change. Type parameters get their defaults."""
    text = re.sub(r"pawl_client\._\w+\.|<class '|'>|\[~Value\]|(?<=Action)\[Any, Any\]", "", str(value))
    text = re.sub(r"(?:typing\.)?Optional\[(\w+)\]", r"\1 | None", text)
    return text.replace("~Details", "collections.abc.Mapping[str, typing.Any]").replace("~Value", "Any")


for name in pawl_client.__all__:
    exported = getattr(pawl_client, name)
    if inspect.isfunction(exported):
        print_function(name, exported)
        continue
    for base in exported.__mro__:
        print(f"{name} is a {base.__name__}")
    special = ["__enter__", "__exit__", "__aenter__", "__aexit__"]
    if name not in ("Action", "Worker"):  # only the package creates these
        special.append("__init__")
    for member, function in inspect.getmembers(exported, inspect.isfunction):
        if not member.startswith("_") or member in special:
            print_function(f"{name}.{member}", function)
