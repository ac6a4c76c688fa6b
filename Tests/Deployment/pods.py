"""Runs the StatefulSet of deploy/kubernetes without Kubernetes. Needs root.

    pods.py [IMAGE]      the folder with the image's files; default: dist/image
    pods.py --helm ...   that of the Helm chart, with the names that it asks of cert-manager, and clients of all ports
    pods.py --folders    the same with the folders of `distlogd init`

Each pod has a network namespace, the image as its read-only root, and the user, volumes, environment, command and probes of
the manifests. A file /etc/hosts takes the place of the cluster's DNS. The Secret is made as docs/deployment.md says.
"""

import contextlib
import http.client
import itertools
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "Python"))

import chart
import checks
import manifests
import network
import servers
from checks import equal, true, within

RENDERED = chart.render(chart.CERT_MANAGER) if "--helm" in sys.argv else None
if "--folders" in sys.argv:
    RENDERED = chart.render({"folders": [f"node{number}" for number in range(1, 6)]})


def named(kind, name="distlog"):
    return RENDERED[kind, name] if RENDERED else manifests.named(kind, name)


NAMESPACE = "distlog"
SET = named("StatefulSet")["spec"]
POD = SET["template"]["spec"]
[CONTAINER] = POD["containers"]
USER = POD["securityContext"]
check = checks.Checks()


def project(folder, files, mode):
    """Writes a ConfigMap or Secret as the kubelet does: the files are links, and all change at once."""
    folder.mkdir(exist_ok=True)
    version = folder / f"..{len(list(folder.iterdir()))}"
    version.mkdir()
    for name, text in files.items():
        (version / name).parent.mkdir(exist_ok=True)
        (version / name).write_text(text)
        (version / name).chmod(mode)
        os.chown(version / name, 0, USER["fsGroup"])
        top = name.partition("/")[0]
        if not (folder / top).is_symlink():
            (folder / top).symlink_to(f"..data/{top}")
    (folder / "..new").symlink_to(version.name)
    (folder / "..new").replace(folder / "..data")


class Pod(servers.Server):
    def __init__(self, site, number):
        self.site, self.name = site, f"distlog-{number}"
        super().__init__(site.workspace, site.path / self.name, [])
        site.workspace.servers.append(self)

    def create(self):
        """Starts the pod at a new address. Its name is not published yet."""
        self.place = network.Place(next(self.site.addresses))
        if not self.data.exists():
            (self.data / "lost+found").mkdir(mode=0o700, parents=True)
            os.chown(self.data, 0, USER["fsGroup"])
            self.data.chmod(0o2775)
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(self.command(), env=self.environment(), stdout=log, stderr=log)
        within(20, lambda: self.passes("startupProbe"), f"{self.name} starts")

    def environment(self):
        fields, found = {"metadata.name": self.name, "metadata.namespace": NAMESPACE}, {"PATH": os.environ["PATH"]}
        for variable in CONTAINER["env"]:
            value = variable.get("value") or fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
            found[variable["name"]] = re.sub(r"\$\((\w+)\)", lambda name: found[name[1]], value)
        return found

    def command(self):
        root = self.site.path / "root"
        steps = [["mount", "--bind", "-o", "ro", root, root], ["mount", "-t", "proc", "proc", root / "proc"]]
        for mount in CONTAINER["volumeMounts"]:
            is_claim = mount["name"] == SET["volumeClaimTemplates"][0]["metadata"]["name"]
            steps.append(["mount", "--bind", "-o", "ro" if mount.get("readOnly") else "rw",
                          self.data if is_claim else self.site.path / mount["name"], f"{root}{mount['mountPath']}"])
        steps.append(["exec", "setpriv", "--no-new-privs", "chroot", f"--userspec={USER['runAsUser']}:{USER['runAsGroup']}",
                      f"--groups={USER['fsGroup']}", root, *CONTAINER["command"]])
        return [*self.place.wrapper, "sh", "-c", " && ".join(shlex.join(map(str, step)) for step in steps)]

    def passes(self, probe):
        true(self.process.poll() is None, f"{self.name} has ended: {self.log()[-500:]}")
        request = CONTAINER[probe]["httpGet"]
        [port] = [port["containerPort"] for port in CONTAINER["ports"] if port["name"] == request["port"]]
        timeout = CONTAINER[probe].get("timeoutSeconds", 1)
        try:
            with contextlib.closing(http.client.HTTPConnection(self.place.host, port, timeout=timeout)) as connection:
                connection.request("GET", request["path"], headers={"User-Agent": "kube-probe", "Connection": "close"})
                return 200 <= connection.getresponse().status < 400
        except OSError:
            return False

    def delete(self):
        equal(self.terminate(POD["terminationGracePeriodSeconds"]), 0, f"exit code of {self.name}")
        self.place.unplug()


class Site:
    """What Kubernetes gives the pods."""

    def __init__(self, workspace, image):
        self.workspace, self.path, self.addresses = workspace, workspace.path, itertools.count(1)
        self.programs = {**os.environ, "PATH": f"{image}/usr/bin:{os.environ['PATH']}"}
        shutil.copytree(image, self.path / "root")
        for path in ["/proc", *(mount["mountPath"] for mount in CONTAINER["volumeMounts"])]:
            os.makedirs(f"{self.path}/root{path}", exist_ok=True)
        self.hosts = self.path / "root/etc/hosts"
        self.hosts.touch()
        subprocess.run(["mount", "--bind", self.hosts, "/etc/hosts"], check=True)  # for the client, in our own namespace
        page = (servers.REPOSITORY / "docs/deployment.md").read_text().replace("\\\n", "")
        lines = [re.search(r"^distlogd init .*", page, re.MULTILINE)[0],
                 "distlogd init prod --add=distlog-{3,4}.distlog-peers.distlog.svc",
                 "distlog-client cert create nobody --client --ca prod/ca/ca.pem", "mv prod/ca/nobody* prod/admin"]
        if "--helm" in sys.argv:
            wanted = named("Certificate")["spec"]
            lines.append(shlex.join(["distlog-client", "cert", "create", wanted["commonName"], "--ca", "prod/ca/ca.pem",
                                     *(f"--host={name}" for name in wanted["dnsNames"])]))
            page = page.replace("prod/node1/server", f"prod/ca/{wanted['commonName']}")
        subprocess.run(["bash", "-ec", "\n".join(lines)], cwd=self.path, env=self.programs, check=True, stdout=subprocess.DEVNULL)
        for volume in POD["volumes"]:
            if "configMap" in volume:
                project(self.path / volume["name"], named("ConfigMap", volume["configMap"]["name"])["data"], 0o644)
                continue
            if "projected" in volume:
                self.project_folders()
                continue
            line = re.search(f"create secret generic {volume['secret']['secretName']} .*", page)[0]
            files = {name: (self.path / path).read_text() for name, path in re.findall(r"--from-file=(\S+)=(\S+)", line)}
            project(self.path / volume["name"], files, volume["secret"]["defaultMode"])
        self.pods = [Pod(self, number) for number in range(SET["replicas"])]
        self.records = []

    def project_folders(self):
        [volume] = [volume for volume in POD["volumes"] if "projected" in volume]
        files = {item["path"]: (self.path / "prod" / source["secret"]["name"] / item["key"]).read_text()
                 for source in volume["projected"]["sources"] for item in source["secret"]["items"]}
        project(self.path / volume["name"], files, volume["projected"]["defaultMode"])

    def publish(self):
        """Names each pod, and lets the Service for clients lead to the second one."""
        lines = [f"{pod.place.host} {pod.name}.{SET['serviceName']}.{NAMESPACE}.svc\n" for pod in self.pods]
        self.hosts.write_text("".join(lines) + f"{self.pods[1].place.host} distlog.{NAMESPACE}.svc\n")

    def start(self, pods):
        for pod in pods:
            pod.create()
        self.publish()

    def client(self, *words, who="root"):
        return subprocess.run(
            ["distlog-client", "--servers", f"distlog.{NAMESPACE}.svc:8400", "--ca", "ca.pem", "--cert", f"{who}.pem",
             "--tls-key", f"{who}-key.pem", *words],
            cwd=self.path / "prod/admin", env=self.programs, capture_output=True, text=True, timeout=60)

    def run(self, *words):
        result = self.client(*words)
        equal(result.returncode, 0, f"exit code of {words}: {result.stderr}")
        return result.stdout

    def check_other_ports(self):
        """Writes a record with kcat, and reads all with kcat and curl."""
        def output(*words, text=""):
            result = subprocess.run(words, cwd=self.path / "prod/admin", input=text, capture_output=True, text=True, timeout=60)
            equal(result.returncode, 0, f"exit code of {words[0]}: {result.stderr}")
            return result.stdout
        address = {port["name"]: f"distlog.{NAMESPACE}.svc:{port['port']}" for port in named("Service")["spec"]["ports"]}
        kcat = ["kcat", "-b", address["kafka"], "-t", "default", "-Xsecurity.protocol=ssl", "-Xssl.ca.location=ca.pem",
                "-Xssl.certificate.location=root.pem", "-Xssl.key.location=root-key.pem"]
        self.records.append(f"kafka-{len(self.records)}")
        output(*kcat, "-P", "-Xenable.idempotence=true", text=self.records[-1] + "\n")
        equal(output(*kcat, "-C", "-e").split(), self.records, "records from the Kafka port")
        curl = ["curl", "-fsS", "--noproxy", "*", "--cacert", "ca.pem", "--cert", "root.pem", "--key", "root-key.pem"]
        within(20, lambda: self.records[-1] in output(*curl, f"https://{address['https']}/v1/stream/default"), "read over HTTP")

    def check_all_is_well(self):
        within(20, lambda: all(pod.passes("readinessProbe") for pod in self.pods), "all pods are ready")
        self.records.append(str(len(self.records)))
        self.run("produce", self.records[-1])
        if RENDERED:
            self.check_other_ports()
        equal(self.run("consume").split(), self.records, "records")
        self.run("cluster", "health", "--wait")
        true(f"the same on {len(self.pods)} servers" in self.run("cluster", "verify"), "all pods have the records")


@check
def pods_that_start_together_form_one_cluster(site):
    for pod in site.pods:
        pod.create()
        equal((pod.passes("livenessProbe"), pod.passes("readinessProbe")), (True, False), "probes before names resolve")
    site.publish()
    site.check_all_is_well()
    process = pathlib.Path(f"/proc/{site.pods[0].pid}")
    true(f"Uid:\t{USER['runAsUser']}\t" in (process / "status").read_text(), "the server runs as its user")
    true(os.statvfs(process / "root").f_flag & os.ST_RDONLY, "its root is read-only")


@check
def a_rolling_restart_gives_each_pod_a_new_address(site):
    for pod in reversed(site.pods):
        pod.delete()
        site.start([pod])
        site.check_all_is_well()


@check
def all_addresses_change_at_once(site):
    for pod in site.pods:
        pod.place.unplug()
        pod.kill()
    site.start(site.pods)
    site.check_all_is_well()


@check
def pod_0_founds_no_cluster_when_it_has_lost_its_volume(site):
    first = site.pods[0]
    first.delete()
    shutil.rmtree(first.data)
    site.start([first])
    within(20, lambda: "is a member with another data folder" in first.log(), "it says why it waits")
    equal((first.passes("livenessProbe"), first.passes("readinessProbe")), (True, False), "probes")
    site.run("cluster", "remove", first.name, "--yes")
    site.check_all_is_well()


@check
def changed_rules_apply_without_a_restart(site):
    equal(site.client("consume", who="nobody").returncode, 77, "exit code")
    rule = "p, nobody, *, consume\n"
    if "--folders" in sys.argv:
        for policy in site.path.glob("prod/*/policy.csv"):
            policy.write_text(policy.read_text() + rule)
        site.project_folders()
    else:
        files = named("ConfigMap")["data"]
        files["policy.csv"] += rule
        project(site.path / "config", files, 0o644)
    within(10, lambda: site.client("consume", who="nobody").returncode == 0, "the new rule applies")


@check
def replicas_can_be_added_and_removed(site):
    site.pods += [Pod(site, 3), Pod(site, 4)]
    site.start(site.pods[3:])
    site.check_all_is_well()
    within(40, lambda: "learner" not in site.run("servers"), "all five vote")
    while len(site.pods) > 3:
        site.run("cluster", "remove", site.pods[-1].name, "--yes")
        site.pods.pop().delete()
    site.check_all_is_well()


def main():
    if os.geteuid() != 0 or not network.inside_own_network():
        return "this test needs root and network namespaces"
    os.umask(0o022)
    folders = [word for word in sys.argv[1:] if word not in ("--helm", "--folders")]
    image = pathlib.Path(folders[0]).resolve() if folders else servers.REPOSITORY / "dist" / "image"
    with servers.Workspace() as workspace:
        site = Site(workspace, image)
        code = check.run(site)
        for pod in site.pods if code else []:
            print(pod.name, *pod.log().splitlines()[-8:], sep="\n  ")
    return code


if __name__ == "__main__":
    sys.exit(main())
