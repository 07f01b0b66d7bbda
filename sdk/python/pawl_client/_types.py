"""The type parameters of Action and Result."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:  # Python supports defaults only from 3.13, but every type checker includes typing_extensions
    from typing_extensions import TypeVar

    Details = TypeVar("Details", bound=Mapping[str, Any], default=Mapping[str, Any])
    Value = TypeVar("Value", default=Any)
else:
    from typing import TypeVar

    Details = TypeVar("Details")
    Value = TypeVar("Value")
