"""A transport for kombu, and so a broker for Celery: `broker_url = "distlog://..."`."""

from .transport import Transport

__all__ = ["Transport"]
