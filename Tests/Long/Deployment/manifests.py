"""Checks deploy/kubernetes without starting anything: schemas, and the names by which the objects refer to each other.

    manifests.py [--fix]      --fix copies deploy/prometheus/rules.yaml to the PrometheusRule
"""

import pathlib
import re
import sys
import textwrap

import yaml

from harness import checks
from harness.checks import equal, true
from harness.operations.kubeobjects import FOLDER, RULES, named, objects, validate
from harness.servers import REPOSITORY

check = checks.Checks()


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
