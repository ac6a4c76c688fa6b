"""Moved to members/."""

from ..members.base_session import BaseSession as BaseSession
from ..members.base_session import process_name as process_name
