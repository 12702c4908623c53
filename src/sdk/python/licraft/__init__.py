"""Gets the licenses of a product from a licraft server."""

# A product that only checks out needs no asyncio, logging, json or dataclasses. They take three quarters of the time
# of an import, so the package imports them where it uses them. benches/sdk_start measures this.

from typing import TYPE_CHECKING

from ._agent import Agent
from ._async import AsyncAgent
from ._checkout import Checkout, available
from ._native import DenialCause, Error, Now, machine_code

__all__ = [
    "Agent",
    "AsyncAgent",
    "Availability",
    "Checkout",
    "DenialCause",
    "Error",
    "License",
    "Now",
    "Refusal",
    "Status",
    "available",
    "machine_code",
]

if TYPE_CHECKING:
    from ._status import Availability, License, Refusal, Status
else:

    def __getattr__(name):
        if name not in ("Availability", "License", "Refusal", "Status"):
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from . import _status

        return getattr(_status, name)

    def __dir__():
        return sorted({*globals(), *__all__})
