"""How long each run of a test took, so that the longest can start first."""

import pathlib

from harness import REPOSITORY

# For a new clone. The runner's `--record` writes it.
SHARED = pathlib.Path(__file__).with_suffix(".txt")
LOCAL = REPOSITORY / ".build/test-durations.txt"


def read(*paths: pathlib.Path) -> dict[str, float]:
    """Seconds by the name of the run. A later file overrides an earlier one."""
    lines = [line.split(maxsplit=1) for path in paths if path.exists() for line in path.read_text().splitlines()]
    return {words[1]: float(words[0]) for words in lines if len(words) == 2 and words[0].isdigit()}


def write(path: pathlib.Path, seconds: dict[str, float]) -> None:
    path.parent.mkdir(exist_ok=True)
    path.write_text("".join(f"{took:4.0f} {name}\n" for name, took in sorted(seconds.items())))
