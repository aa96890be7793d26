"""Verifies who sent a message through Quorate. The modules `oslo`, `kombu` and `pika` fit this to those libraries."""

from ._digest import Delivery
from ._keys import KeysUnavailable
from ._verifier import ARGUMENTS, NotVerified, Sender, Verifier

__all__ = ["ARGUMENTS", "Delivery", "KeysUnavailable", "NotVerified", "Sender", "Verifier"]
