"""The routes of the HTTP port, from the OpenAPI description that the server publishes."""

import itertools
from collections.abc import Iterator
from typing import Any

import yaml

from _pages import code, grpc_methods, read, table

FOLDER: str = "Sources/Features/HTTP/APIDescription"
INTRODUCTION: str = """# Routes

Every route of the [HTTP port](../http.md). A server describes the responses too, in OpenAPI 3.1 at `/v1/openapi.json`.
"""


def resolved(value: dict[str, Any], components: dict[str, Any]) -> dict[str, Any]:
    if "$ref" not in value:
        return value
    _, _, kind, name = value["$ref"].split("/")
    return components[kind][name]


def values(schema: dict[str, Any]) -> str:
    """What a parameter or field may be."""
    if "enum" in schema:
        return code(value for value in schema["enum"] if value is not None)
    kinds = schema.get("type", [])
    text = " or ".join(kind for kind in ([kinds] if isinstance(kinds, str) else kinds) if kind != "null")
    if "maximum" in schema:
        text = f"{schema['minimum']:,} to {schema['maximum']:,}"
    return text + (f"; default {schema['default']}" if "default" in schema else "")


def inputs(path: dict[str, Any], operation: dict[str, Any], components: dict[str, Any]) -> Iterator[list[str]]:
    """A row for each query parameter, header, and field of a JSON body."""
    def row(name: str, place: str, is_required: bool, schema: dict[str, Any], text: str) -> list[str]:
        return [f"`{name}`" + " (required)" * is_required, place, values(resolved(schema, components)), text]

    for each in path.get("parameters", []) + operation.get("parameters", []):
        each = resolved(each, components)
        if each["in"] != "path":
            yield row(each["name"], each["in"], each.get("required", False), each["schema"], each.get("description", ""))
    if "requestBody" in operation:
        body = resolved(operation["requestBody"]["content"]["application/json"]["schema"], components)
        for name, field in body.get("properties", {}).items():
            yield row(name, "body", name in body.get("required", []), field, field.get("description", ""))


def route(request: str, path: dict[str, Any], operation: dict[str, Any], components: dict[str, Any]) -> str:
    summary = f"{operation['summary']}." if "summary" in operation else f"200: {operation['responses']['200']['description']}"
    body = operation.get("requestBody", {}).get("description")
    sentences = [summary, operation.get("description"), body and f"Body: {body}",
                 "Needs no credentials, and also takes `HEAD`." if operation.get("security") == [] and "head" in path else None]
    text = f"### `{request}`\n\n{' '.join(filter(None, sentences))}\n"
    rows = list(inputs(path, operation, components))
    return f"{text}\n{table(['Name', 'In', 'Value', 'Meaning'], rows)}\n" if rows else text


def page() -> str:
    components = yaml.safe_load(read(f"{FOLDER}/components.yaml"))
    sections: dict[str, list[str]] = {}
    for name, path in yaml.safe_load(read(f"{FOLDER}/routes.yaml"))["paths"].items():
        for method, operation in path.items():
            # A probe's HEAD has no description of its own.
            if method != "parameters" and (method != "head" or "summary" in operation):
                [tag] = operation["tags"]
                sections.setdefault(tag, []).append(route(f"{method.upper()} {name}", path, operation, components))
    unary = [method.split("/") for method, is_unary in grpc_methods().items() if is_unary]
    rows = [(service, ", ".join(name for _, name in own)) for service, own in itertools.groupby(unary, lambda pair: pair[0])]
    sections["Methods"] = ["`POST /log.v1.<Service>/<Method>` [calls a method](../http.md#methods) of "
                           f"[log.proto](../../Protos/log.proto).\n\n{table(['Service', 'Methods'], rows)}\n"]
    return "\n".join([INTRODUCTION, *(part for tag, routes in sections.items() for part in (f"## {tag}\n", *routes))])
