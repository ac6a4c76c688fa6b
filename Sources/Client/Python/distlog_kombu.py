"""Makes kombu, and so Celery, know URLs that begin with `distlog://`.

kombu has no entry points for transports. It loads those for serializers when Celery is imported, so this module is one: a
serializer that can neither encode nor decode. It stands outside the package, because every program with kombu imports it.
"""

from kombu.transport import TRANSPORT_ALIASES

TRANSPORT_ALIASES.setdefault("distlog", "distlog.celery:Transport")

NO_SERIALIZER: tuple[None, None, str] = (None, None, "application/x-distlog")
