"""Moved to members/."""

from ..members.work import NeverRetry as NeverRetry
from ..members.work import RetryAfter as RetryAfter
from ..members.work import Work as Work
from ..members.work import text_of as text_of
