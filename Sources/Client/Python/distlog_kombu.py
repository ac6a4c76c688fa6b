"""Makes kombu, and so Celery, know URLs that begin with `distlog://`.

kombu has no entry points for transports. It loads those for serializers when Celery is imported, so this module is one: a
serializer that can neither encode nor decode. It stands outside the package, because every program with kombu imports it.
"""

import re
from collections.abc import Callable

from kombu.transport import TRANSPORT_ALIASES
from kombu.utils import url as kombu_url

NO_SERIALIZER: tuple[None, None, str] = (None, None, "application/x-distlog")
_sanitize_other: Callable[[str, str], str] = kombu_url.sanitize_url


def masked(urls: str, mask: str = "**") -> str:
    """A password may have any character, also a semicolon unless another URL follows that."""
    return re.sub(r"(?<=://)([^:@;]*):(?:(?!;\w+://).)*@", rf"\1:{mask}@", urls)


def _sanitize_url(url: str, mask: str = "**") -> str:
    """kombu's function fails at a list of servers, and shows the passwords of all URLs but the first."""
    return masked(url, mask) if "distlog://" in url else _sanitize_other(url, mask)


TRANSPORT_ALIASES.setdefault("distlog", "distlog.celery:Transport")
kombu_url.sanitize_url = _sanitize_url  # for `report` and `inspect conf`, up to Celery 5.6
