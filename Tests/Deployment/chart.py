"""Checks what the Helm chart renders, without starting anything. The variable HELM names the program."""

import os
import pathlib
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "Python"))

import yaml

import manifests
from checks import Checks, equal, true

CHART = manifests.REPOSITORY / "deploy" / "helm"
CERT_MANAGER = {"tls": {"certManager": {"issuerRef": {"name": "distlog-ca"}}}}
EVERYTHING = {
    "image": {"tag": "next", "pullSecrets": ["registry"]}, "replicas": 5, "bootstrap": False, "oneServerPerNode": False,
    "tls": {"secretName": "given", "certManager": {"issuerRef": {"name": "ca"}, "extraDnsNames": ["example.com"]}},
    "kafka": {"port": 9094, "advertise": "$(POD).example.com:9094"}, "storage": {"className": "fast"},
    "podServices": {"enabled": True, "annotations": {"host": "$(POD).example.com"}}, "podAnnotations": {"a": "b"},
    "serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}}, "tolerations": [{"operator": "Exists"}],
    "settings": {"limits.memoryBytes": 268435456}, "policy": " p, zoë, *, consume", "files": {"keys.json": '{"keys": []}\n'}}
check = Checks()


def helm(*words, values):
    return subprocess.run([os.environ.get("HELM", "helm"), *words, CHART, "--namespace", "distlog", "--values", "-"],
                          input=yaml.safe_dump(values), capture_output=True, text=True, timeout=120)


def render(values, release="distlog"):
    """The objects, by kind and name."""
    result = helm("template", release, values=values)
    equal(result.returncode, 0, f"exit code of helm: {result.stderr}")
    return {(found["kind"], found["metadata"]["name"]): found for found in yaml.safe_load_all(result.stdout) if found}


def pod(values):
    return render(values)["StatefulSet", "distlog"]["spec"]["template"]


@check
def the_chart_passes_lint_and_its_objects_fit_their_schemas():
    for values in ({}, EVERYTHING):
        result = helm("lint", "--strict", values=values)
        equal(result.returncode, 0, f"exit code of helm lint: {result.stdout}")
    manifests.validate([*render({}).values(), *render(EVERYTHING, "shop").values()])


@check
def the_defaults_are_those_of_the_plain_manifests():
    ours, plain = pod({})["spec"], manifests.named("StatefulSet")["spec"]["template"]["spec"]
    for key in ("securityContext", "volumes", "terminationGracePeriodSeconds", "enableServiceLinks"):
        equal(ours[key], plain[key], key)
    for key in plain["containers"][0].keys() - {"env", "ports"}:
        equal(ours["containers"][0][key], plain["containers"][0][key], key)


@check
def services_and_network_policy_have_the_ports_that_the_servers_open():
    for values, expected in (({"kafka": {"port": 9094}}, {"rpc": 8400, "http": 8080, "kafka": 9094}),
                             ({"kafka": {"enabled": False}, "http": {"enabled": False}}, {"rpc": 8400})):
        objects = render(values)
        service, policy = objects["Service", "distlog"]["spec"], objects["NetworkPolicy", "distlog"]["spec"]
        equal({port["targetPort"]: port["port"] for port in service["ports"]}, expected, "the Service's ports")
        equal([port["port"] for port in policy["ingress"][0]["ports"]], list(expected), "admitted ports")
        equal([service["selector"], policy["podSelector"]["matchLabels"]], [pod(values)["metadata"]["labels"]] * 2, "selectors")
        settings = yaml.safe_load(objects["ConfigMap", "distlog"]["data"]["distlogd.yaml"])
        equal({key: value for key, value in settings.items() if key.startswith("listen.")},
              {f"listen.{name}": f"[::]:{port}" for name, port in {**expected, "health": 8081}.items()}, "listeners")


@check
def advertised_hosts_get_services_and_are_in_the_certificate():
    objects = render(EVERYTHING, "shop")
    certificate = objects["Certificate", "shop-distlog"]["spec"]
    spec = objects["StatefulSet", "shop-distlog"]["spec"]["template"]["spec"]
    equal([certificate["secretName"], spec["volumes"][1]["secret"]["secretName"]], ["given"] * 2, "the Secret")
    true({"name": "DISTLOG_ADVERTISE_KAFKA", "value": "$(POD).example.com:9094"} in spec["containers"][0]["env"], "advertised")
    for name in (f"shop-distlog-{number}" for number in range(5)):
        equal(objects["Service", name]["metadata"]["annotations"], {"host": f"{name}.example.com"}, "annotations")
        true(f"{name}.example.com" in certificate["dnsNames"], f"the certificate names {name}")
    true(("Certificate", "distlog") not in render({}), "a given Secret needs no cert-manager")


@check
def files_arrive_unchanged_and_only_settings_restart_the_pods():
    files = render(EVERYTHING)["ConfigMap", "distlog"]["data"]
    equal((files["policy.csv"], files["keys.json"]), (EVERYTHING["policy"] + "\n", EVERYTHING["files"]["keys.json"]), "files")
    true({"limits.memoryBytes: 268435456", "join.bootstrapExpect: 0"} <= set(files["distlogd.yaml"].splitlines()), "settings")
    equal(pod({"policy": EVERYTHING["policy"]}), pod({}), "the pod after a change of rules")
    true(pod({"settings": EVERYTHING["settings"]}) != pod({}), "a change of settings changes the pod")


@check
def nested_settings_replace_the_defaults():
    nested = {"node": {"eventLoops": 0}, "tls": {"ca": "/ca"}, "auth": {"jwt": {"issuer": "a"}}}
    settings = yaml.safe_load(render({"settings": nested})["ConfigMap", "distlog"]["data"]["distlogd.yaml"])
    equal([settings.get(key) for key in ("node.eventLoops", "tls.ca", "auth.jwt.issuer", "shutdown.drain")],
          [0, "/ca", "a", "20s"])


@check
def wrong_values_are_refused_by_name():
    for values, cause in (({"replicas": 2}, "replicas"), ({"replicas": 5}, "bootstrap=false"), ({"kafak": {}}, "kafak"),
                          ({"kafka": {"advertise": "example.com:9092"}}, "advertise")):
        result = helm("template", values=values)
        true(result.returncode != 0 and cause in result.stderr, f"{values}: {result.stderr}")


if __name__ == "__main__":
    sys.exit(check.run())
