"""Moved to members/."""

from ..members.turn import Turn as Turn
