#!/usr/bin/env python3
"""Checks that each target of Package.swift lists exactly the modules that its sources import.

The compiler also accepts a module that only a dependency lists. The manifest's rules would not see that import.
"""

import argparse
import json
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

IMPORT = re.compile(
    r"^ *(?:@\w+(?:\([^)]*\))? +)*(?:(?:public|package|internal|fileprivate|private) +)?import +"
    r"(?:(?:struct|class|enum|func|let|var|protocol|typealias) +)?(\w+)",
    re.MULTILINE,
)
TOOLCHAIN = {"Dispatch", "Foundation", "FoundationEssentials", "Glibc", "Synchronization", "Testing"}


@dataclass
class Target:
    name: str
    uses: set[str]
    products: set[str]
    # None for a target without Swift files.
    imports: set[str] | None


def read_targets(root: Path) -> list[Target]:
    """The targets, in the manifest's order."""
    variables = os.environ | {"DISTLOG_C_CODEC": "1"}
    dump = subprocess.run(["swift", "package", "dump-package"], cwd=root, env=variables, stdout=subprocess.PIPE, check=False)
    if dump.returncode != 0:
        sys.exit("Package.swift cannot be read")
    entries = json.loads(dump.stdout)["targets"]
    names = {entry["name"].replace("-", "_"): entry["name"] for entry in entries}
    targets = []
    for entry in entries:
        files = list((root / entry["path"]).rglob("*.swift"))
        imports = {names.get(module, module) for file in files for module in IMPORT.findall(file.read_text())}
        uses, products = ({each[kind][0] for each in entry["dependencies"] if kind in each} for kind in ("byName", "product"))
        targets.append(Target(entry["name"], uses, products, imports - TOOLCHAIN if files else None))
    return targets


def faults(target: Target) -> list[str]:
    if target.imports is None:
        return []
    missing = sorted(target.imports - target.uses - target.products)
    unused = sorted(target.uses - target.imports)
    return [f"{target.name} imports {name}, but does not list it" for name in missing] + [
        f"{target.name} lists {name}, but does not import it" for name in unused
    ]


def rewrite_lists(manifest: Path, targets: list[Target]) -> None:
    text = manifest.read_text()
    for target in targets:
        if target.imports is None:
            continue
        wanted = [other.name for other in targets if other.name in target.imports]
        if set(wanted) == target.uses:
            continue
        head = rf'(\b(?:(?:layer|test)\(\s*"[\w/]+",|program\(|testSupport\()\s*"{re.escape(target.name)}")'
        uses = ",\n    uses: " + ", ".join(f'"{name}"' for name in wanted) if wanted else ""
        text = re.sub(head + r'(?:,\s*uses:\s*"[\w-]+"(?:,\s*"[\w-]+")*)?', rf"\1{uses}", text)
    manifest.write_text(text)
    subprocess.run(["swift", "format", "--in-place", manifest], check=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--fix", action="store_true", help="first rewrite the `uses:` lists; `products:` are left as they are")
    root = Path(__file__).resolve().parents[2]
    if parser.parse_args().fix:
        rewrite_lists(root / "Package.swift", read_targets(root))
    found = [fault for target in read_targets(root) for fault in faults(target)]
    if found:
        sys.exit("\n".join(f"Package.swift: {fault}" for fault in found))


if __name__ == "__main__":
    main()
