"""Checks deploy/kubernetes without starting anything: schemas, and the names by which the objects refer to each other.

    manifests.py [--fix]      --fix copies deploy/prometheus/rules.yaml to the PrometheusRule
"""

import pathlib
import re
import subprocess
import sys
import tempfile
import textwrap

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "Python"))

import jsonschema
import yaml

import checks
from checks import equal, true
from servers import REPOSITORY

FOLDER = REPOSITORY / "deploy" / "kubernetes"
RULES = REPOSITORY / "deploy" / "prometheus" / "rules.yaml"
check = checks.Checks()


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
    schemas = yaml.safe_load(pathlib.Path(__file__).with_name("schemas.yaml").read_text())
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


@check
def all_objects_fit_their_schemas():
    validate(objects())


@check
def the_objects_refer_to_each_other():
    servers = named("StatefulSet")["spec"]
    peers, clients = named("Service", servers["serviceName"]), named("Service")
    [container] = servers["template"]["spec"]["containers"]
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    for selector in (servers["selector"]["matchLabels"], peers["spec"]["selector"], clients["spec"]["selector"],
                     named("PodDisruptionBudget")["spec"]["selector"]["matchLabels"],
                     named("NetworkPolicy")["spec"]["podSelector"]["matchLabels"]):
        equal(selector, servers["template"]["metadata"]["labels"], "selector")
    for port in peers["spec"]["ports"] + clients["spec"]["ports"]:
        equal(ports[port["targetPort"]], port["port"], "port")
    true(servers["podManagementPolicy"] == "Parallel" and peers["spec"]["publishNotReadyAddresses"],
         "the servers must find each other before they are ready")
    equal(named("ServiceMonitor")["spec"]["selector"]["matchLabels"], peers["metadata"]["labels"], "selector")
    version = re.search(r'current = "(.*)"', (REPOSITORY / "Sources/Core/LogAPI/ProjectVersion.swift").read_text())[1]
    equal(container["image"].rpartition(":")[2], version, "version of the image")
    chart = yaml.safe_load((REPOSITORY / "deploy/helm/Chart.yaml").read_text())
    equal((chart["version"], chart["appVersion"]), (version, version), "versions of the chart")
    for name in ("distlog-admin", "distlog-maintenance"):
        equal(named("Pod", name)["spec"]["containers"][0]["image"], container["image"], "image")


@check
def the_rules_are_the_same_everywhere_and_have_runbooks():
    path, rules = FOLDER / "optional" / "prometheus-rule.yaml", RULES.read_text()
    if "--fix" in sys.argv:
        head = path.read_text().partition("  groups:")[0]
        path.write_text(head + textwrap.indent(rules[rules.index("groups:"):], "  "))
    true(named("PrometheusRule")["spec"] == yaml.safe_load(rules), f"{path.name} is out of date: run this with --fix")
    headings = re.findall(r"^## (.*)", (REPOSITORY / "docs/operations.md").read_text().lower(), re.MULTILINE)
    anchors = {re.sub("[',]", "", heading).replace(" ", "-") for heading in headings}
    equal(set(re.findall(r"operations.md#(.*)", rules)) - anchors, set(), "missing runbooks")
    tests = pathlib.Path(__file__).with_name("rules-test.yaml").read_text()
    equal([name for name in re.findall(r"alert: (.*)", rules) if f'"{name}"' not in tests], [], "alerts without a test")


if __name__ == "__main__":
    sys.exit(check.run())
