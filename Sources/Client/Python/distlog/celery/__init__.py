"""A transport for kombu, and so a broker for Celery: `broker_transport = "distlog.celery:Transport"`."""

from .transport import Transport

__all__ = ["Transport"]
