"""Reads and validates the objects of deploy/kubernetes."""

import pathlib
import subprocess
import sys
import tempfile

import jsonschema
import yaml

from harness.checks import equal, true
from harness.servers import REPOSITORY

FOLDER = REPOSITORY / "deploy" / "kubernetes"
RULES = REPOSITORY / "deploy" / "prometheus" / "rules.yaml"


def objects():
    return [found for path in sorted(FOLDER.glob("**/*.yaml")) for found in yaml.safe_load_all(path.read_text())]


def named(kind, name="distlog"):
    [found] = [found for found in objects() if (found["kind"], found["metadata"]["name"]) == (kind, name)]
    return found


def strict(schema):
    """The schema with the types that its keywords imply, and without unknown fields."""
    if "items" in schema:
        return {**schema, "type": "array", "items": strict(schema["items"])}
    if "properties" in schema:
        properties = {name: strict(inner) for name, inner in schema["properties"].items()}
        return {**schema, "type": "object", "properties": properties, "additionalProperties": False}
    return schema


def validate(manifests):
    schemas = yaml.safe_load((REPOSITORY / "Tests/Long/Deployment/schemas.yaml").read_text())
    built_in = []
    for found in manifests:
        if schema := schemas.get(f"{found['apiVersion']} {found['kind']}"):
            jsonschema.validate(found["spec"], strict(schema))
        else:
            built_in.append(found)
    with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
        yaml.safe_dump_all(built_in, file)
        result = subprocess.run([pathlib.Path(sys.executable).with_name("kubernetes-validate"), "--strict", file.name],
                                capture_output=True, text=True, timeout=120)
    output = result.stdout + result.stderr
    true(result.returncode == 0 and "WARN" not in output, output)
    equal(output.count("passed for resource"), len(built_in), "validated objects")
