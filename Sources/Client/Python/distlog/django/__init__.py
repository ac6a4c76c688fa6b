"""Runs the tasks of Django on queues. `Backend` is for TASKS, and this package for INSTALLED_APPS."""

from .backend import Backend

__all__ = ["Backend"]
