"""The command line of `python -m distlog`."""

from __future__ import annotations

import argparse
import logging
import pkgutil
import re
import sys
import traceback
from collections.abc import Mapping
from typing import Any

from .configuration import typed_text
from .queues.job import Handler
from .types import DistlogError
from .worker import work


def _duration(text: str) -> float:
    if (seconds := typed_text.seconds(text)) is None:
        raise argparse.ArgumentTypeError(f'"{text}" is not a duration, such as 30s')
    return seconds


def _size(text: str) -> int:
    if not (found := re.fullmatch(r"(\d+(?:\.\d+)?) ?([KMG])(i?)B", text)):
        raise argparse.ArgumentTypeError(f'"{text}" is not a size, such as 512MiB')
    return int(float(found[1]) * (1024 if found[3] else 1000) ** ("KMG".index(found[2]) + 1))


_OPTIONS: dict[str, dict[str, Any]] = {
    "concurrency": {"type": int, "metavar": "N", "help": "jobs at a time, in threads or tasks (default: 1)"},
    "processes": {"type": int, "metavar": "N", "help": "jobs at a time, each in a child process"},
    "until_empty": {"action": "store_true", "help": "exit when no job is due or running"},
    "stop_timeout": {"type": _duration, "metavar": "TIME", "help": "time for running jobs after a signal (default: 25s)"},
    "lease": {"type": _duration, "metavar": "TIME", "help": "the jobs of a worker that is silent so long fail (default: 30s)"},
    "worker": {"metavar": "NAME", "help": "the worker's name (default: host and process id)"},
    "max_jobs_per_child": {"type": int, "metavar": "N", "help": "replace a child after so many jobs"},
    "max_memory_per_child": {"type": _size, "metavar": "SIZE", "help": "replace a child after a job that took it above this"},
}


def add_options(parser: argparse.ArgumentParser) -> None:
    for name, option in _OPTIONS.items():
        parser.add_argument("--" + name.replace("_", "-"), **option)


def options_of(parsed: Mapping[str, Any]) -> dict[str, Any]:
    """The arguments of `distlog.work` for the flags of `add_options`."""
    return {name: parsed[name] for name in _OPTIONS if parsed.get(name) is not None}


def main() -> int:
    root = argparse.ArgumentParser(prog="python -m distlog")
    parser: argparse.ArgumentParser = root.add_subparsers(required=True, metavar="COMMAND").add_parser(
        "work", help="run the jobs of queues", description="Runs the jobs of queues until SIGTERM or Ctrl-C.",
        epilog="Servers and certificates come from the DISTLOG_ variables, or from the context of distlog-client.")
    parser.add_argument("handlers", nargs="+", metavar="QUEUE=MODULE:FUNCTION", help="such as emails=app.jobs:send")
    add_options(parser)
    parsed: argparse.Namespace = root.parse_args()
    try:
        handlers: dict[str, Handler] = _handlers(parsed.handlers)
        logging.basicConfig(format="%(asctime)s %(levelname)s %(message)s")  # unless the application has set logging up
        work(handlers, **options_of(vars(parsed)))
    except (ValueError, TypeError) as error:
        parser.exit(2, f"{parser.prog}: error: {error}\n")
    except (DistlogError, OSError) as error:
        print(f"{parser.prog}: error: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:  # before the worker has begun
        return 130
    return 0


def _handlers(words: list[str]) -> dict[str, Handler]:
    handlers: dict[str, Handler] = {}
    for word in words:
        if not (found := re.fullmatch(r"([^=]+)=([\w.]+:[\w.]+)", word)):
            raise ValueError(f'"{word}" is not QUEUE=MODULE:FUNCTION, such as emails=app.jobs:send')
        queue, path = found.groups()
        if queue in handlers:
            raise ValueError(f'the queue "{queue}" is named twice')
        try:
            handlers[queue] = pkgutil.resolve_name(path)
        except Exception as error:
            if any(frame.f_code.co_name == "<module>" for frame, _ in traceback.walk_tb(error.__traceback__)):
                traceback.print_exc()
            raise ValueError(f"{path} cannot be imported: {type(error).__name__}: {error}") from error
        if not callable(handlers[queue]):
            raise ValueError(f"{path} is not a function")
    return handlers
