"""scripts/check/thunks.py refuses exactly those contents of a Mutex that grow with each read."""

import pathlib
import subprocess
import sys
import tempfile

from harness import checks, servers
from harness.checks import equal

check = checks.Checks()
SCRIPT = servers.REPOSITORY / "scripts/check/thunks.py"
# The value that the Mutex holds, and the way from there to its function.
GROWING = {"bare": ("depth as Probe", ""), "optional": ("Optional(depth as Probe)", "!"), "tuple": ("(0, depth as Probe)", ".1"),
           "nested": ("Optional((a: [0], b: depth as Probe?))", "!.b!")}
FLAT = {"array": ("[depth as Probe]", "[0]"), "dictionary": ("[0: depth as Probe]", "[0]!"),
        "structure": ("Optional(Holder(probe: depth))", "!.probe"), "generic": ("(0, Box(value: depth as Probe))", ".1.value")}
PROGRAM = """
import Synchronization
typealias Probe = @Sendable (Int) -> Int
struct Holder { let probe: Probe }
struct Box<Value> { let value: Value }
@Sendable func depth(_ number: Int) -> Int { withUnsafePointer(to: number) { Int(bitPattern: $0) } }
"""
SHAPE = """
func {name}Shape() {{
  let mutex = Mutex({value})
  let depths = (0..<2).map {{ _ in mutex.withLock {{ $0{path} }}(0) }}
  if depths[0] != depths[1] {{ print("{name}") }}
}}
{name}Shape()
"""


@check
def the_shapes_that_grow_are_refused_and_no_others(folder):
    shapes = GROWING | FLAT
    source, program = folder / "shapes.swift", folder / "shapes"
    functions = (SHAPE.format(name=name, value=value, path=path) for name, (value, path) in shapes.items())
    source.write_text(PROGRAM + "".join(functions))
    subprocess.run(["swiftc", source, "-o", program], check=True)
    grown = subprocess.run([program], capture_output=True, text=True, check=True).stdout.split()
    equal(grown, list(GROWING), "the shapes that grow")
    answer = subprocess.run([sys.executable, SCRIPT, program], capture_output=True, text=True)
    equal((answer.returncode, [name for name in shapes if f".{name}Shape(" in answer.stdout]), (1, grown), "what is refused")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        sys.exit(check.run(pathlib.Path(temporary)))
