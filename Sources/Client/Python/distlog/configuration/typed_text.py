"""Reads contexts and their values as `distlog-client` does."""

from __future__ import annotations

import json
import os
import pathlib
import re

PATHS = ("CA", "CERT", "KEY", "TOKEN_FILE", "PASSWORD_FILE")
NAMES: tuple[str, ...] = ("SERVERS", "SERVER_NAME", "TIMEOUT", "LOG", "USER", *PATHS)  # of a context's settings

_UNITS = {"ns nsec nanosecond nanoseconds": 1e-9, "us \u00b5s \u03bcs usec microsecond microseconds": 1e-6,
          "ms msec millisecond milliseconds": 1e-3, "s sec secs second seconds": 1, "m min mins minute minutes": 60,
          "h hr hrs hour hours": 3600, "d day days": 86_400, "w week weeks": 604_800}
_SECONDS = {name: count for names, count in _UNITS.items() for name in names.split()}
_PART = r"(\d+(?:\.\d*)?|\.\d+)\s*([^\W\d_]+)\s*"


def read(file: pathlib.Path) -> str:
    """The text of a file in UTF-8, or in the encoding that its byte order mark names."""
    content = file.read_bytes()
    try:
        return content.decode(json.detect_encoding(content))
    except UnicodeDecodeError:  # it holds the file's bytes, which may be a password
        raise ValueError(f"{file} is not UTF-8 text") from None


def context(file: pathlib.Path) -> dict[str, str]:
    """The settings in lines such as `SERVERS=host:8400`, also as a shell script would have them."""
    settings: dict[str, str] = {}
    for number, line in enumerate(re.split(r"\r\n?|\n", read(file)), 1):
        if not line.strip() or line.lstrip().startswith("#"):
            continue
        found = re.fullmatch(r"\s*(?:export\s+)?(?:DISTLOG_)?(\w+)\s*=(.*)", line, re.IGNORECASE)
        if found and found[1].upper() == "PASSWORD":
            raise ValueError("a context holds no password: name a file with PASSWORD_FILE=, or set DISTLOG_PASSWORD")
        if not found or (key := found[1].upper()) not in NAMES:  # without the line, which may have a password
            raise ValueError(f"{file}:{number} is not a setting, such as SERVERS=host:8400; there are {', '.join(NAMES)}")
        value = found[2]
        # The name of a file may well have blanks, quotes or a #.
        if key not in PATHS or not os.path.exists(value):
            quoted = re.fullmatch(r"""\s*(["'])(.*?)\1\s*(#.*)?""", value)
            value = quoted[2] if quoted else re.sub(r"\s#.*", "", value).strip()
        value = path(value) if key in PATHS else value
        if settings.setdefault(key, value) != value:
            raise ValueError(f"{file}:{number} sets {key} a second time: keep one line")
    return settings


def path(text: str) -> str:
    """Expands a leading `~`, unless the path exists as it is written."""
    return text if os.path.exists(text) else os.path.expanduser(text)


def addresses(text: str) -> list[str]:
    # /etc/hosts has localhost only without the final dot.
    return [re.sub(r"^localhost\.:", "localhost:", word) for word in re.findall(r"[^,;\s]+", text)]


def seconds(text: str) -> float | None:
    """None unless the text is a duration. M is no unit: it may mean minutes or months."""
    parts = re.findall(_PART, text)
    if not re.fullmatch(rf"\s*(?:{_PART})+", text) or any(unit == "M" or unit.lower() not in _SECONDS for _, unit in parts):
        return None
    return sum(float(number) * _SECONDS[unit.lower()] for number, unit in parts)
