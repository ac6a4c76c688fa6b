"""Lists the public declarations of the libraries."""

import importlib
import inspect
import json
import pathlib
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from typing import Any

from comparison import DEFAULT
from harness import loading


def swift(tree: pathlib.Path, products: pathlib.Path, module: str) -> Iterator[str]:
    """From the compiler's symbol graph of a module that is built."""
    target = json.loads(subprocess.check_output(["swiftc", "-print-target-info"]))["target"]["triple"]
    maps = [*products.glob("*.build/module.modulemap"), *tree.glob("Sources/*/*/module.modulemap"),
            *products.resolve().parents[1].glob("checkouts/*/Sources/*/include/module.modulemap")]
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["swift", "symbolgraph-extract", "-module-name", module, "-target", target, "-I", products / "Modules",
                        "-minimum-access-level", "public", "-skip-synthesized-members", "-output-dir", folder,
                        *(word for each in maps for word in ("-Xcc", f"-fmodule-map-file={each.resolve()}"))], check=True)
        graphs = [json.loads(path.read_text()) for path in pathlib.Path(folder).iterdir()]
    for graph in graphs:
        protocols: dict[str, set[str]] = {}
        for relation in graph["relationships"]:
            name = relation.get("targetFallback", "").rpartition(".")[2]
            # Which of these the compiler adds depends on its version.
            if relation["kind"] == "conformsTo" and name not in ("", "Copyable", "Escapable", "SendableMetatype"):
                protocols.setdefault(relation["source"], set()).add(name)
        for symbol in graph["symbols"]:
            if "::SYNTHESIZED::" not in symbol["identifier"]["precise"]:
                yield from _declaration(module, symbol, protocols.get(symbol["identifier"]["precise"], set()))


def _declaration(module: str, symbol: Any, protocols: set[str]) -> Iterator[str]:
    kind = symbol["kind"]["identifier"].removeprefix("swift.")
    path = [part.partition("(")[0] for part in symbol["pathComponents"]]
    name = f"swift {module} {'.'.join(path)}"
    text = "".join(part["spelling"] for part in symbol["declarationFragments"] if part["kind"] != "internalParam")
    text = text[re.search(r"\b(func|init|subscript|var|let|case|typealias)\b|$", text).start():].replace(" :", ":")
    static = " static" if kind.startswith("type.") or kind == "enum.case" else ""
    if kind in ("struct", "class", "enum", "protocol", "associatedtype"):
        yield f"{name}: {' '.join([kind, *sorted(protocols)])}"
    elif kind == "typealias":
        meaning = text.partition(" = ")[2]
        yield f"alias {path[0]}: {meaning}" if len(path) == 1 else f"{name}{{}} = {meaning}"
    elif text.startswith(("var", "let")):
        type_, _, accessors = text.partition(": ")[2].partition(" {")
        yield " ".join([f"{name}{{}}{static} var {type_}", *re.findall("async|throws", accessors)])
        if text.startswith("var") and (not accessors or "set" in accessors):
            yield f"{name}: settable"
    elif "(" not in text:  # callers write a case without values as they write a static property
        yield f"{name}{{}} static var {'.'.join(path[:-1])}"
    else:
        parameters, result = _parameters(text.partition("(")[2])
        yield f"{name}{'?' * text.startswith('init?')}{{{'; '.join(parameters)}}}{static}{result.partition(' {')[0]}"


def _parameters(text: str) -> tuple[list[str], str]:
    """Splits what follows an opening parenthesis into the parameters and the rest."""
    parameters, depth, start = [], 0, 0
    for token in re.finditer(r'"[^"]*"|->| [<>]+ |\.\.<|[][(){}<>,]', text):
        depth += (token[0] in "([{<") - (token[0] in ")]}>")
        if depth < 0 or depth == 0 and token[0] == ",":
            if parameter := text[start:token.start()].strip():
                parameters.append(re.sub(" = .*", DEFAULT, parameter, flags=re.DOTALL))
            start = token.end()
        if depth < 0:
            return parameters, text[start:]
    raise ValueError(f"no end of the parameters in {text}")


def python(folder: pathlib.Path) -> Iterator[str]:
    """What the package exports, and the client, producer and member for asyncio."""
    loading.prefer(folder)
    package = importlib.import_module("distlog")
    yield f"python distlog: {' '.join(package.__all__)}"
    exported = {name: getattr(package, name) for name in package.__all__}
    exported |= {f"aio.{name}": getattr(package.aio, name, None) for name in ("Client", "Producer", "Member")}
    for owner, kind in _with_named_types(exported).items():
        if not inspect.isclass(kind):
            continue
        assigned = re.findall(r"self\.([a-z]\w*)(?=: |(?:, self\.\w+)* = )", inspect.getsource(kind))
        attributes = {*getattr(kind, "__annotations__", ()), *assigned}
        attributes |= {name for name, member in inspect.getmembers(kind) if isinstance(member, property)}
        yield f"python {owner}: {' '.join(sorted(attributes))}".removesuffix(": ")
        for name, function in inspect.getmembers(kind, lambda member: inspect.isfunction(member) or inspect.ismethod(member)):
            if name == "__init__" and owner in ("Member", "aio.Member", "Work", "Job"):  # only the library creates these
                continue
            if re.fullmatch(r"[a-z]\w*|__(init|a?enter|a?exit|a?iter)__", name):
                yield f"python {owner}.{name}: {' '.join(_arguments(function))}"


def _with_named_types(exported: dict[str, Any]) -> dict[str, Any]:
    """Adds the types that callers use without importing them: of fields, and of `**options`."""
    defined = {name: kind for module in list(sys.modules) if module.startswith("distlog.")
               for name, kind in inspect.getmembers(sys.modules[module], inspect.isclass) if kind.__module__ == module}
    found, unread = dict(exported), list(filter(inspect.isclass, exported.values()))
    while unread:
        kind = unread.pop()
        texts = [str(text) for name, text in getattr(kind, "__annotations__", {}).items() if not name.startswith("_")]
        for _, function in inspect.getmembers(kind, inspect.isfunction):
            texts += re.findall(r"Unpack\[\w+", str(function.__annotations__))
        for name in set(re.findall(r"\w+", " ".join(texts))) & defined.keys() - found.keys():
            found[name] = defined[name]
            unread.append(defined[name])
    return found


def _arguments(function: Any) -> Iterator[str]:
    returns: str = str(inspect.signature(function).return_annotation)
    is_async_generator: bool = inspect.isasyncgenfunction(function) or (
        returns.startswith("AsyncGenerator") and not hasattr(function, "__wrapped__"))
    yield "async" if inspect.iscoroutinefunction(function) or is_async_generator else "def"
    for place, each in enumerate(each for each in inspect.signature(function).parameters.values() if each.name != "self"):
        if each.kind in (each.VAR_POSITIONAL, each.VAR_KEYWORD):
            yield "*" if each.kind == each.VAR_POSITIONAL else "**"
            continue
        if each.kind != each.POSITIONAL_ONLY:
            yield f"{each.name}="
        if each.kind != each.KEYWORD_ONLY:
            yield f"{each.name}@{place}"
        if each.default is each.empty:
            yield f"!{each.name}"
