"""Runs the tasks of Django 6 on queues. `Backend` is for TASKS, and this package for INSTALLED_APPS."""

from .backend import Backend

__all__ = ["Backend"]
