"""The Python client as a package: its wheel, and the order of its modules.

    python_package.py [CHECK ...]
"""

import ast
import email
import graphlib
import importlib.util
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import zipfile

from harness import REPOSITORY, checks
from harness.checks import HANG, equal, true

check = checks.Checks()
SOURCE = REPOSITORY / "Sources/Client/Python"
MODULES = sorted((SOURCE / "distlog").rglob("*.py"))


def build_wheel(*pip):
    """Builds with the setuptools of .tools/venv, which needs no network. The wheel must be whole, and cause no warning."""
    # Otherwise setuptools warns that it does not compile.
    variables = {name: value for name, value in os.environ.items() if name != "PYTHONDONTWRITEBYTECODE"}
    with tempfile.TemporaryDirectory() as folder:
        shutil.copytree(SOURCE, f"{folder}/source", ignore=shutil.ignore_patterns("build", "*.egg-info", "__pycache__"))
        done = subprocess.run([sys.executable, *pip, "wheel", "--verbose", "--no-index", "--no-deps", "--no-cache-dir",
                               "--no-build-isolation", "--check-build-dependencies", "./source"], cwd=folder, env=variables,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=2 * HANG, check=False)
        equal(done.returncode, 0, f"pip's exit code after {done.stdout[-1000:]}")
        equal(re.findall(r"(?im)^.*(?:warning|deprecat).*", done.stdout), [], "the warnings")
        with zipfile.ZipFile(next(pathlib.Path(folder).glob("*.whl"))) as wheel:
            files = {re.sub(r".*\.dist-info/", "", name): wheel.read(name) for name in wheel.namelist()}
    equal(files.get("licenses/LICENSE"), (REPOSITORY / "LICENSE").read_bytes(), "the wheel's LICENSE")
    equal(email.message_from_bytes(files["METADATA"])["License-Expression"], "Apache-2.0", "the license")
    sources = {"distlog/py.typed", *(str(path.relative_to(SOURCE)) for path in MODULES)}
    equal(sources - files.keys(), set(), "what the wheel lacks")


@check
def the_wheel_has_the_license_and_builds_without_a_warning():
    build_wheel("-m", "pip")


@check
def debians_pip_builds_the_same():
    # What `python3 -m venv` installs on Debian.
    if pips := sorted(pathlib.Path("/usr/share/python-wheels").glob("pip-*.whl")):
        build_wheel(pips[0] / "pip")
    else:
        print("NOT TRIED: Debian's pip, because the package python3-pip-whl is missing")


@check
def an_errors_code_needs_no_grpcio_and_compares_with_its_codes():
    program = """if True:
        import pickle, sys, distlog
        errors = [distlog.DistlogError(code, "", "text") for code in distlog.codes.StatusCode]
        early = [error.code for error in errors]
        assert "grpc" not in sys.modules
        import grpc
        for error, code, twin in zip(errors, early, grpc.StatusCode, strict=True):
            assert error.code is twin is pickle.loads(pickle.dumps(error)).code
            assert (code.name, code.value) == (twin.name, twin.value)
            assert [each for each in grpc.StatusCode if code == each or each == code or not code != each] == [twin]
            assert code in {twin} and {code: 1}[twin] == 1
            match code:
                case grpc.StatusCode.NOT_FOUND:
                    print(code.name)
        """
    equal(subprocess.check_output([sys.executable, "-c", program], text=True, timeout=HANG), "NOT_FOUND\n", "what has matched")


def name_of(path):
    return ".".join(path.relative_to(SOURCE).with_suffix("").parts).removesuffix(".__init__")


def imports_of(path):
    """The library's modules that a file imports, also inside functions and for type checkers."""
    known, package = set(map(name_of, MODULES)), name_of(path.with_name("__init__.py"))
    found = set()
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Import):
            found |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            base = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
            found |= {f"{base}.{alias.name}" if f"{base}.{alias.name}" in known else base for alias in node.names}
    return found & known


@check
def aio_groups_and_queues_import_each_other_in_no_circle():
    def part(module):
        return module.removeprefix("distlog.").partition(".")[0]
    uses = {}
    for path in MODULES:
        own = part(name_of(path))
        uses.setdefault(own, set()).update(set(map(part, imports_of(path))) - {own})
    true("groups" in uses["queues"], "the imports were found")

    def reached(start):
        found, waiting = set(), [start]
        while waiting:
            new = uses[waiting.pop()] - found
            found |= new
            waiting += new
        return found
    for start in "aio", "groups", "queues":
        if start in reached(start):
            circle = {each: uses[each] for each in reached(start) if start in reached(each)}
            graphlib.TopologicalSorter(circle).prepare()  # raises an error that names the circle


if __name__ == "__main__":
    sys.exit(check.run(only=sys.argv[1:]))
