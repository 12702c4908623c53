"""Gets the licenses of a product from a licraft server."""

from ._agent import Agent
from ._async import AsyncAgent
from ._checkout import Checkout
from ._native import DenialCause, Error, Now
from ._status import License, Refusal, Status

__all__ = ["Agent", "AsyncAgent", "Checkout", "DenialCause", "Error", "License", "Now", "Refusal", "Status"]
