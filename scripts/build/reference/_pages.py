"""What several generators need: the text of source files, and Markdown tables."""

import pathlib
import re
from collections.abc import Iterable, Sequence

ROOT: pathlib.Path = pathlib.Path(__file__).resolve().parents[3]


def read(path: str) -> str:
    return (ROOT / path).read_text(encoding="utf-8")


def swift(*folders: str) -> list[str]:
    """The text of each Swift file below these folders."""
    return [path.read_text(encoding="utf-8") for folder in folders for path in sorted((ROOT / folder).rglob("*.swift"))]


def find(pattern: str, text: str, what: str) -> str:
    """The first group of a pattern that must match."""
    if not (found := re.search(pattern, text, re.DOTALL)):
        raise ValueError(f"cannot read {what}: nothing matches {pattern}")
    return found[1]


def require_same(found: Iterable[str], expected: Iterable[str], what: str) -> None:
    if difference := set(found) ^ set(expected):
        raise ValueError(f"{what}: {', '.join(sorted(difference))}")


def grpc_methods() -> dict[str, bool]:
    """Whether each `Service/Method` of log.proto is unary."""
    services = re.findall(r"^service (\w+) \{(.*?)^\}", read("Protos/log.proto"), re.DOTALL | re.MULTILINE)
    return {f"{service}/{method}": "(stream " not in types
            for service, body in services for method, types in re.findall(r"^ +rpc (\w+)(.*)", body, re.MULTILINE)}


def code(names: Iterable[object]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def table(heading: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    def line(cells: Sequence[object]) -> str:
        return "|" + "".join(f" {cell}".replace("|", "\\|").rstrip() + " |" for cell in cells)
    return "\n".join([line(heading), "|---" * len(heading) + "|", *map(line, rows)])
