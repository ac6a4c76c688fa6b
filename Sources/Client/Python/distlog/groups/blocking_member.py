"""Moved to members/."""

from ..members.blocking_member import Member as Member
