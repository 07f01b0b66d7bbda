"""Reads the parameters of an application's function without evaluating its annotations.

From Python 3.14 on, inspect.signature evaluates annotations, whatever its annotation_format. They can name types that
only a type checker imports, or trigger a lazy import.
"""

import inspect
import sys
from collections.abc import Callable
from functools import partial
from types import CodeType, FunctionType, MethodType
from typing import Any

_OPTIONS: dict[str, Any] = {}
if sys.version_info >= (3, 14):
    from annotationlib import Format

    _OPTIONS["annotation_format"] = Format.STRING  # ignores errors in the annotations that can't be stripped


def read_signature(function: Callable[..., Any]) -> inspect.Signature:
    """Returns the signature of the outermost function, because a decorator can supply arguments."""
    return inspect.signature(_strip_annotations(function), follow_wrapped=False, **_OPTIONS)


def _strip_annotations(function: Any) -> Any:
    """Returns a callable with the same parameters and no annotations. It returns an unfamiliar callable unchanged."""
    if isinstance(function, MethodType):
        return MethodType(_strip_annotations(function.__func__), function.__self__)
    if getattr(function, "__signature__", None) is not None:
        return function
    if isinstance(function, partial):
        return partial(_strip_annotations(function.func), *function.args, **function.keywords)
    if hasattr(function, "__code__"):
        if not isinstance(function, FunctionType) or type(function.__code__) is not CodeType:  # compiled, or a mock
            return function
        copy = FunctionType(function.__code__, {}, None, function.__defaults__, function.__closure__)
        copy.__kwdefaults__ = function.__kwdefaults__
        vars(copy).update(vars(function))  # partialmethod keeps its arguments here
        return copy
    methods = [inspect.getattr_static(type(function), "__call__", None)]
    if isinstance(function, type):  # the nearest constructor defines the parameters of a class
        names = [name for base in function.__mro__ for name in ("__new__", "__init__") if name in vars(base)]
        methods += [getattr(function, name) for name in names]
    for method in methods:
        if isinstance(method, FunctionType):
            return MethodType(_strip_annotations(method), function)
    return function
