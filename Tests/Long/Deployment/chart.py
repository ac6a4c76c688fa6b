"""Checks what the Helm chart renders, and what a server makes of it. The variable HELM names the program."""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

import yaml

from harness import clusters, servers
from harness.bucket import buckets
from harness.checks import HANG, Checks, equal, true, within
from harness.clients import web
from harness.clients.logclient import Client
from harness.operations import kubeobjects

CHART = servers.REPOSITORY / "deploy" / "helm"
CERT_MANAGER = {"tls": {"certManager": {"issuerRef": {"name": "distlog-ca"}}}}
FOLDERS = {"folders": ["node1", "node2", "node3"]}
EVERYTHING = {
    "image": {"tag": "next", "pullSecrets": ["registry"]}, "replicas": 5, "bootstrap": False, "oneServerPerNode": False,
    "tls": {"secretName": "given", "certManager": {"issuerRef": {"name": "ca"}, "extraDnsNames": ["example.com"]}},
    "kafka": {"port": 9094, "advertise": "$(POD).example.com:9094"}, "storage": {"className": "fast"},
    "podServices": {"enabled": True, "annotations": {"host": "$(POD).example.com"}}, "podAnnotations": {"a": "b"},
    "serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}}, "tolerations": [{"operator": "Exists"}],
    "settings": {"limits.memoryBytes": 268435456}, "policy": " p, zoë, *, consume", "files": {"keys.json": '{"keys": []}\n'}}
PLATFORM = {
    "podLabels": {"team": "shop"}, "priorityClassName": "1000", "tls": {"caBundle": {"configMapName": "trust", "key": "all.pem"}},
    "podSecurityContext": {"runAsUser": 1000680000, "runAsGroup": None, "fsGroup": 0},
    "securityContext": {"readOnlyRootFilesystem": False},
    "extraVolumes": [{"name": "rules", "secret": {"secretName": "rules"}}],
    "extraVolumeMounts": [{"name": "rules", "mountPath": "/etc/rules"}]}
RESTORE = {"settings": {"bucket.url": "https://s3.example.com/logs/prod"}, "bucket": {"secretName": "s3", "key": "file"},
           "bootstrap": False, "restore": {"enabled": True, "at": "-0s", "allowLostObjects": True}}
ROLE = {"eks.amazonaws.com/role-arn": "arn:aws:iam::123456789012:role/distlog"}
KEYLESS = {**RESTORE, "bucket": {}, "serviceAccount": {"annotations": ROLE}, "extraEnv": [
    {"name": "AWS_ROLE_SESSION_NAME", "value": 12},
    {"name": "AWS_REGION", "valueFrom": {"secretKeyRef": {"name": "a", "key": "b"}}}]}
check = Checks()


def helm(*words, values, chart=CHART):
    return subprocess.run([os.environ.get("HELM", "helm"), *words, chart, "--namespace", "distlog", "--values", "-"],
                          input=yaml.safe_dump(values), capture_output=True, text=True, timeout=120)


def render(values, release="distlog", *words, chart=CHART):
    """The objects, by kind and name."""
    result = helm("template", release, *words, values=values, chart=chart)
    equal(result.returncode, 0, f"exit code of helm: {result.stderr}")
    return {(found["kind"], found["metadata"]["name"]): found for found in yaml.safe_load_all(result.stdout) if found}


def pod(values, *words):
    return render(values, "distlog", *words)["StatefulSet", "distlog"]["spec"]["template"]


@check
def the_chart_passes_lint_and_its_objects_fit_their_schemas():
    for values in ({}, EVERYTHING, PLATFORM, RESTORE, KEYLESS, FOLDERS):
        result = helm("lint", "--strict", values=values)
        equal(result.returncode, 0, f"exit code of helm lint: {result.stdout}")
    kubeobjects.validate([*render({}).values(), *render(EVERYTHING, "shop").values(), *render(PLATFORM).values(),
                        *render(RESTORE).values(), *render(KEYLESS).values(), *render({**RESTORE, **FOLDERS}).values(),
                        *(found for values in (PLATFORM, KEYLESS, FOLDERS)
                          for found in render(values, "distlog", "--is-upgrade").values())])


@check
def the_defaults_are_those_of_the_plain_manifests():
    ours, plain = pod({})["spec"], kubeobjects.named("StatefulSet")["spec"]["template"]["spec"]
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
    equal(pod({"bootstrap": False}), pod({}), "the pod after the bootstrap")


@check
def the_grace_period_allows_for_the_hold():
    for hold, seconds in ("1h 0.5s", 3641), (0, 40):
        objects = render({"settings": {"shutdown": {"hold": hold}}})
        spec = objects["StatefulSet", "distlog"]["spec"]["template"]["spec"]
        equal(spec["terminationGracePeriodSeconds"], seconds, f"the grace period with {hold}")
        true({"name": "DISTLOG_SHUTDOWN_HOLD", "value": str(hold)} in spec["containers"][0]["env"], "the server gets the hold")
        true("hold" not in objects["ConfigMap", "distlog"]["data"]["distlogd.yaml"], "1.3 would refuse the file")


@check
def a_hold_in_the_users_own_file_is_not_overridden():
    for text, hold, seconds in (("shutdown.hold: 1m\n", "1m", 100), ("shutdown:\r\n  hold: 0\r\n", "0", 40),
                                ("\ufeffshutdown.hold: 1m", "1m", 100), ("shutdown: {drain: 5s}\n", "24h", 86_440)):
        spec = render({"files": {"distlogd.yaml": text}})["StatefulSet", "distlog"]["spec"]["template"]["spec"]
        equal(spec["terminationGracePeriodSeconds"], seconds, f"the grace period with {text!r}")
        true({"name": "DISTLOG_SHUTDOWN_HOLD", "value": hold} in spec["containers"][0]["env"], f"the hold of {text!r}")


@check
def an_upgrade_is_checked_by_a_pod_that_needs_nothing_of_the_upgrade():
    objects = render(KEYLESS, "distlog", "--is-upgrade")
    template = objects["Job", "distlog-check"]["spec"]["template"]
    equal(objects["ConfigMap", "distlog-check"]["data"], objects["ConfigMap", "distlog"]["data"], "the files")
    true("serviceAccountName" not in template["spec"], "the account does not exist yet")
    true("app.kubernetes.io/name" not in template["metadata"]["labels"], "Services would lead to the pod")
    for values, words in (({}, []), (CERT_MANAGER, ["--is-upgrade"])):
        true(("Job", "distlog-check") not in render(values, "distlog", *words), "the Secret does not exist yet")


@check
def nested_settings_replace_the_defaults():
    nested = {"node": {"eventLoops": 0}, "tls": {"ca": "/ca"}, "auth": {"jwt": {"issuer": "a"}}}
    settings = yaml.safe_load(render({"settings": nested})["ConfigMap", "distlog"]["data"]["distlogd.yaml"])
    equal([settings.get(key) for key in ("node.eventLoops", "tls.ca", "auth.jwt.issuer", "shutdown.drain")],
          [0, "/ca", "a", "20s"])


@check
def folders_of_another_ca_need_no_revocation_list():
    true("ca.crl" in str(pod(FOLDERS)), "the list is not used")
    true("ca.crl" not in str(pod(FOLDERS, "--set", "settings.tls.crl=")), "the list is still needed")


@check
def wrong_values_are_refused_by_name():
    for values, cause in (({"replicas": 2}, "replicas"), ({"replicas": 5}, "bootstrap=false"), ({"kafak": {}}, "kafak"),
                          ({"kafka": {"advertise": "example.com:9092"}}, "advertise"),
                          ({"settings": {"advertise.kafka": "example.com:9092"}}, "settings.advertise.kafka must differ"),
                          ({"settings": {"node": {"id": "a"}}}, "settings.node.id must differ"),
                          ({"settings": {"listen.http": 9000}}, "settings.listen.http must be host:port"),
                          ({"settings": {"listen.http": "[::]:9000"}, "http": {"port": 9001}}, "http.port is 9001"),
                          ({"settings": {"listen.health": False}}, "settings.listen.health must be reachable"),
                          ({"settings": {"listen.rpc": "127.0.0.1:8400"}}, "settings.listen.rpc must be reachable"),
                          ({"settings": {"auth.jwt.audience": 10**17 + 1}}, "auth.jwt.audience: put the value in quotes"),
                          ({"podLabels": {"version": 1.10}}, "podLabels.version: put the value in quotes"),
                          ({"podLabels": {"app.kubernetes.io/name": "a"}}, "own value of app.kubernetes.io/name"),
                          ({"extraVolumes": [{"name": "data"}]}, "extraVolumes: the name data"),
                          ({"tls": {"caBundle": {"key": "a"}}}, "either configMapName or secretName"),
                          ({"settings": RESTORE["settings"]}, "needs a key: set bucket.secretName"),
                          ({"settings": {**RESTORE["settings"], "bucket.instanceRole": False}}, "needs a key"),
                          ({**RESTORE, "settings": {**RESTORE["settings"], "bucket.credentials": "/a"}},
                           "only one of bucket.secretName"),
                          ({**RESTORE, "settings": {}}, "restore.enabled needs settings.bucket.url"),
                          ({**RESTORE, "bootstrap": True}, "restore.enabled needs bootstrap=false"),
                          ({"folders": ["node1"]}, "a Secret for each replica"),
                          ({**FOLDERS, **CERT_MANAGER}, "only one of folders and tls"),
                          ({**PLATFORM, "settings": {"tls.ca": "/ca"}}, "only one of tls.caBundle")):
        result = helm("template", values=values)
        true(result.returncode != 0 and cause in result.stderr, f"{values}: {result.stderr}")


@check
def a_setting_has_the_effect_of_the_value_for_the_same_thing():
    for name in "rpc", "http", "kafka", "health":
        equal(render({"settings": {"listen": {name: "[::]:7000"}}}), render({name: {"port": 7000}}), f"listen.{name}")
    for name in "rpc", "kafka":
        equal(render({**CERT_MANAGER, "settings": {f"advertise.{name}": "$(POD).example.com:7000"}}),
              render({**CERT_MANAGER, name: {"advertise": "$(POD).example.com:7000"}}), f"advertise.{name}")
    for address in False, "off", "", "127.0.0.1:8080":
        ports = render({"settings": {"listen.http": address}})["Service", "distlog"]["spec"]["ports"]
        equal([port["name"] for port in ports], ["rpc", "kafka"], f"ports with {address!r}")


@check
def a_value_without_effect_is_refused():
    for values, expected in (
            (EVERYTHING, ""), ({"settings": {"node": {"eventLoops": 2}, "shutdown": {"drain": "30000ms"}}}, ""),
            ({"settings": {"log.level": "debug", "log": {"level": "error"}}}, "settings.log.level"),
            ({"settings": {"shutdown.drain": "0.5min 1s"}}, "settings.shutdown.drain"),
            ({"settings": {"join.bootstrapExpect": 3}, "bootstrap": False}, "bootstrap"),
            ({"settings": {"listen.http": "[::]:8080"}, "http": {"enabled": False}}, "settings.listen.http"),
            ({"settings": {"advertise.rpc": "$(POD).a:1"}, "rpc": {"advertise": "$(POD).b:1"}}, "settings.advertise.rpc"),
            ({"bucket": {"secretName": "s3"}}, "bucket.secretName"),
            ({"bucket": {"secretName": "s3"}, "settings": {"bucket.url": False}}, ""),
            (FOLDERS, ""), ({**FOLDERS, "policy": EVERYTHING["policy"]}, "policy"),
            ({"files": {"policy.csv": "p, a, *, consume"}}, ""),
            ({"files": {"policy.csv": "p, a, *, consume"}, "policy": EVERYTHING["policy"]}, "policy"),
            ({"files": {"distlogd.yaml": "log: {level: debug}"}, "settings": {"logs.retentionAge": "7d"}}, "logs.retentionAge")):
        result = helm("template", values=values)
        true(result.returncode != 0 and expected in result.stderr if expected else result.returncode == 0,
             f"{values}: {result.stderr}")


@check
def what_kubernetes_takes_as_a_string_is_one():
    given = {"flag": False, "large": 10000000, "quoted": "1.10", "word": "on", "empty": "", "removed": None, "z": "a: b\n"}
    expected = {"flag": "false", "large": "10000000", "quoted": "1.10", "word": "on", "empty": "", "z": "a: b\n"}
    objects = render({
        "podAnnotations": given, "podLabels": given, "nodeSelector": given, "files": {**given, "keys.json": {"keys": []}},
        "service": {"annotations": given}, "podServices": {"enabled": True, "annotations": given},
        "serviceMonitor": {"enabled": True, "labels": given}, "image": {"pullSecrets": [10000000, {"name": "a"}]},
        "tolerations": [{"key": "spot", "value": True, "tolerationSeconds": 0}]})
    template, files = objects["StatefulSet", "distlog"]["spec"]["template"], objects["ConfigMap", "distlog"]["data"]
    for found in (*template["metadata"].values(), template["spec"]["nodeSelector"], files,
                  objects["ServiceMonitor", "distlog"]["metadata"]["labels"],
                  *(objects["Service", name]["metadata"]["annotations"] for name in ("distlog", "distlog-2"))):
        equal({key: value for key, value in found.items() if key in given}, expected)
    equal(files["keys.json"], '{"keys":[]}')
    equal(template["spec"]["tolerations"], [{"key": "spot", "value": "true", "tolerationSeconds": 0}])
    equal(template["spec"]["imagePullSecrets"], [{"name": "10000000"}, {"name": "a"}])
    annotations = pod({}, "--set", "podAnnotations.scrape=true,podAnnotations.port=8081")["metadata"]["annotations"]
    equal((annotations["scrape"], annotations["port"]), ("true", "8081"))


@check
def pods_take_labels_a_priority_and_security_contexts():
    usual, ours = pod({}), render(PLATFORM)["StatefulSet", "distlog"]["spec"]
    equal(ours["selector"]["matchLabels"], usual["metadata"]["labels"], "the selector, which cannot change")
    equal(ours["template"]["metadata"]["labels"], {**usual["metadata"]["labels"], "team": "shop"})
    usual, ours = usual["spec"], ours["template"]["spec"]
    equal(ours["priorityClassName"], "1000")
    del usual["securityContext"]["runAsGroup"]
    equal(ours["securityContext"], {**usual["securityContext"], "runAsUser": 1000680000, "fsGroup": 0})
    equal(ours["containers"][0]["securityContext"],
          {**usual["containers"][0]["securityContext"], "readOnlyRootFilesystem": False})
    equal(pod({"podSecurityContext": None})["spec"]["securityContext"], {})
    equal(pod({"tls": {"caBundle": {"secretName": "trust"}}})["spec"]["volumes"][2]["secret"],
          {"secretName": "trust", "items": [{"key": "ca.crt", "path": "ca.crt"}]})


@check
def servers_and_the_restore_get_a_service_account_and_variables_instead_of_a_key_file():
    objects = render(KEYLESS)
    equal(objects["ServiceAccount", "distlog"]["metadata"]["annotations"], ROLE)
    true("bucket.credentials" not in objects["ConfigMap", "distlog"]["data"]["distlogd.yaml"], "the settings name a key file")
    equal(objects["NetworkPolicy", "distlog"]["spec"]["policyTypes"], ["Ingress"], "what could keep a pod from its key")
    for name in ("StatefulSet", "distlog"), ("Job", "distlog-restore"):
        spec = objects[name]["spec"]["template"]["spec"]
        equal((spec["serviceAccountName"], spec["automountServiceAccountToken"]), ("distlog", False), f"the account of {name}")
        equal(spec["containers"][0]["env"][-2:], [{"name": "AWS_ROLE_SESSION_NAME", "value": "12"}, KEYLESS["extraEnv"][1]])
    for values, account, made in (
            ({"serviceAccount": {"name": "given"}}, "given", []),
            ({"serviceAccount": {"name": "new", "create": True}}, "new", ["new"]),
            ({"settings": {**RESTORE["settings"], "bucket.instanceRole": True}}, None, [])):
        objects = render({"settings": RESTORE["settings"], **values})
        equal((objects["StatefulSet", "distlog"]["spec"]["template"]["spec"].get("serviceAccountName"),
               [name for kind, name in objects if kind == "ServiceAccount"]), (account, made), f"accounts for {values}")


@check
def an_upgrade_that_reuses_the_values_of_1_1_loses_no_default():
    values = yaml.safe_load((CHART / "values.yaml").read_text())
    values = {key: value for key, value in values.items() if key == "tls" or key not in PLATFORM}
    del values["tls"]["caBundle"], values["bucket"], values["restore"], values["serviceAccount"], values["extraEnv"]
    del values["folders"]
    with tempfile.TemporaryDirectory() as folder:
        chart = shutil.copytree(CHART, pathlib.Path(folder) / "distlog")
        (chart / "values.yaml").write_text(yaml.safe_dump(values))
        equal(render({}, chart=chart), render({}))


class FirstPod(servers.Server):
    """A server with the command, variables and volumes of distlog-0, alone and on loopback. `sources` has the files of the
    Secrets and ConfigMaps that the chart does not make."""

    def __init__(self, workspace, values, sources, *flags):
        super().__init__(workspace, workspace.path / "data", flags)
        workspace.servers.append(self)
        objects = render(values)
        spec = objects["StatefulSet", "distlog"]["spec"]["template"]["spec"]
        [self.container] = spec["containers"]
        sources = {**sources, "distlog": objects["ConfigMap", "distlog"]["data"]}
        mounts = {mount["name"]: pathlib.Path(self.moved(mount["mountPath"])) for mount in self.container["volumeMounts"]}
        for volume in spec["volumes"]:
            source, folder = volume.get("secret") or volume["configMap"], mounts[volume["name"]]
            files = sources[source.get("secretName") or source["name"]]
            folder.mkdir(parents=True)
            for item in source.get("items", [{"key": key, "path": key} for key in files]):
                (folder / item["path"]).write_text(self.moved(files[item["key"]]))
                (folder / item["path"]).chmod(source.get("defaultMode", 0o644))

    def moved(self, text):
        return re.sub(r"(^| )(?=/etc/)", rf"\g<1>{self.workspace.path}", text)

    def command(self):
        variables = [f"{each['name']}={each['value'].replace('$(POD)', 'distlog-0')}" for each in self.container["env"][1:]]
        return ["env", *variables, servers.program("distlogd"), *map(self.moved, self.container["command"][1:]),
                "--data", str(self.data), "--listen-health", "off", *self.flags]


@check
def a_server_uses_the_settings_the_ca_bundle_and_an_extra_volume():
    rpc, http, kafka = clusters.free_ports(3)
    settings = {
        "node.id": "eu-$(POD)", "join": {"seeds": [], "bootstrapExpect": 1}, "acl.policy": "/etc/rules/all.csv",
        "kafka.tls": False, "listen": {"http": f"127.0.0.1:{http}", "kafka": f"127.0.0.1:{kafka}"},
        "advertise": {"rpc": f"$(POD).localhost:{rpc}", "kafka": f"$(POD).localhost:{kafka}"}}
    with servers.Workspace() as workspace, servers.Workspace() as other:
        def text(name, owner=workspace):
            return (owner.certificates / f"{name}.pem").read_text()
        FirstPod(workspace, {**PLATFORM, "settings": settings}, {
            "distlog-tls": {"tls.crt": text("node1"), "tls.key": text("node1-key")},
            "trust": {"all.pem": text("ca") + text("ca", other)}, "rules": {"all.csv": "p, nobody, *, cluster.read\n"},
        }, "--listen", f"127.0.0.1:{rpc}").start()
        visitor = other.certificate("nobody")
        visitor.ca = workspace.certificate("root").ca
        [server] = web.ask(http, path="/v1/cluster", tls=web.context(visitor)).json()["servers"]
        equal((server["id"], server["rpcAddr"]), ("eu-distlog-0", f"distlog-0.localhost:{rpc}"))
        kcat = ["kcat", "-L", "-b", f"127.0.0.1:{kafka}"]
        within(10, lambda: f" at distlog-0.localhost:{kafka}" in subprocess.check_output(kcat, text=True, timeout=HANG),
               "Kafka's clients get the advertised address")


@check
def a_server_uploads_with_the_key_of_a_secret_and_the_job_restores_its_volume():
    with servers.Workspace() as workspace, buckets.Store(workspace) as store:
        bucket, [rpc] = store.bucket(), clusters.free_ports(1)
        values = {**RESTORE, "http": {"enabled": False}, "kafka": {"enabled": False}, "settings": {
            "bucket": {"url": bucket.url, "interval": "100ms"}, "join": {"seeds": []},
            "advertise.rpc": f"$(POD).localhost:{rpc}", "node.dataDir": str(workspace.path / "data")}}
        tls = {key: (workspace.certificates / f"{name}.pem").read_text()
               for key, name in (("tls.crt", "node1"), ("tls.key", "node1-key"), ("ca.crt", "ca"))}
        server = FirstPod(workspace, values, {"distlog-tls": tls, "s3": {"file": buckets.credentials_text()}},
                          "--listen", f"127.0.0.1:{rpc}", "--expect", "1").start()
        client = Client(server)
        client.produce("default", b"kept")
        ask = clusters.log_pb2_grpc.ClusterStub(client.channel).GetStatus
        within(10, lambda: ask(clusters.log_pb2.GetStatusRequest(), timeout=HANG).bucket.state == "current", "an upload")
        server.kill()
        shutil.rmtree(server.data)

        objects = render(values)
        job, stateful = objects["Job", "distlog-restore"]["spec"]["template"]["spec"], objects["StatefulSet", "distlog"]["spec"]
        equal(stateful["replicas"], 0, "servers during a restore")
        equal(job["volumes"], [*stateful["template"]["spec"]["volumes"],
                               {"name": "data", "persistentVolumeClaim": {"claimName": "data-distlog-0"}}])
        equal(objects["PersistentVolumeClaim", "data-distlog-0"]["spec"], stateful["volumeClaimTemplates"][0]["spec"])
        words = job["containers"][0]["command"][1:] + job["containers"][0]["args"]
        equal(words[-3:], ["--at", "-0s", "--allow-lost-objects"])
        subprocess.run([servers.program("distlogd"), *map(server.moved, words)], check=True, timeout=HANG)
        equal(Client(server.start()).log.Consume(clusters.log_pb2.ConsumeRequest(), timeout=HANG).record.value, b"kept")


if __name__ == "__main__":
    sys.exit(check.run())
