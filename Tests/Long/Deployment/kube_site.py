"""distlog on a `kube.Node`, installed by the commands of docs/deployment.md."""

import contextlib
import re
import shutil
import subprocess
import threading
import uuid

import yaml

import kube
from harness.checks import equal, true
from harness.servers import REPOSITORY

PAGE = (REPOSITORY / "docs/deployment.md").read_text()
VERSION = yaml.safe_load((REPOSITORY / "deploy/helm/Chart.yaml").read_text())["appVersion"]
IMAGE = "registry.example/distlog"


def block(part):
    """The manual's block of commands that contains `part`."""
    [found] = [text for text in re.findall(r"```sh\n(.*?)```", PAGE, re.DOTALL) if part in text]
    return found


def inline(part):
    """The first command in the manual's text that contains `part`."""
    return next(text for text in re.findall(r"`([^`\n]+)`", PAGE) if part in text)


# What the reader's shell has from earlier blocks.
SHELL = "".join(re.findall(r"^(?:export PATH|alias distlog-client)=.*\n", PAGE, re.MULTILINE))


def replace(path, old, new):
    true(old in path.read_text(), f"{path} lacks {old!r}")
    path.write_text(path.read_text().replace(old, new))


class Site:
    def __init__(self, node):
        self.node, self.work = node, node.work

    def load(self, programs, tag, folder):
        (self.work / folder).parent.mkdir(exist_ok=True)
        shutil.rmtree(self.work / folder, ignore_errors=True)
        subprocess.run([REPOSITORY / "scripts/package/image.sh", programs, self.work / folder], check=True)
        self.node.load(f"{IMAGE}:{tag}", REPOSITORY / "deploy/Dockerfile", folder)

    def copy_files(self):
        """With what the manual asks for on one machine."""
        shutil.copytree(REPOSITORY / "deploy", self.work / "deploy", dirs_exist_ok=True)
        replace(self.work / "deploy/helm/values.yaml", "oneServerPerNode: true", "oneServerPerNode: false")
        path = self.work / "deploy/kubernetes/statefulset.yaml"
        path.write_text(re.sub(r"^      affinity:\n(       .*\n)+", "", path.read_text(), flags=re.MULTILINE))

    def run(self, script, text=""):
        return self.node.run(SHELL + script, text)

    def client(self, words):
        return self.run(f"distlog-client {words}")

    def attempt(self, words):
        return self.node.attempt(f"{SHELL}distlog-client {words}")

    def upgrade(self, values, *options):
        return self.node.attempt(f"helm upgrade distlog deploy/helm -n distlog --reuse-values --set {values} {' '.join(options)}")

    def forget(self):
        """The next check installs anew."""
        (self.work / "installed").unlink(missing_ok=True)

    def clear(self):
        self.forget()
        # A namespace that has had to wait for its pods is looked at again only after minutes.
        self.node.kubectl("delete statefulset --all --cascade=foreground --timeout=5m")
        self.run("kubectl uncordon node; kubectl delete namespace distlog --ignore-not-found --timeout=10m; rm -rf prod")
        self.copy_files()
        self.run(block("distlogd init prod"))

    def need(self, kind):
        """Installs the "manifests" or the "chart", unless an earlier check has left them in order."""
        mark = self.work / "installed"
        if mark.exists() and mark.read_text() == kind:
            return self.await_health()
        self.clear()
        self.run(block("apply -f deploy/kubernetes\n" if kind == "manifests" else "for name in node1"))
        self.start_admin()
        mark.write_text(kind)

    def start_admin(self):
        self.run(block("optional/admin.yaml"))
        self.await_health()

    def await_health(self):
        self.node.await_rollout()
        self.client("cluster health --wait --timeout 5m")

    @contextlib.contextmanager
    def writing(self, keeps_majority=True):
        """One producer writes two records a second, with the default timeout. Each must be in the log once."""
        log, values, ends = f"writer-{uuid.uuid4()}", [], threading.Event()
        self.client(f"log create {log}")
        process = self.node.start(f"{SHELL}distlog-client produce --log {log} {'' if keeps_majority else '--timeout 5m'}",
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

        def write():
            with contextlib.suppress(BrokenPipeError):
                while not ends.wait(0.5):
                    values.append(str(len(values)))
                    print(values[-1], file=process.stdin, flush=True)
        thread = threading.Thread(target=write)
        thread.start()
        with kube.Logs(self.node) as logs:
            try:
                yield logs
                self.await_health()
            finally:
                ends.set()
                thread.join()
                said = process.communicate(timeout=kube.LONG)[0]
        equal(process.returncode, 0, f"the writer's exit code ({said})")
        equal(self.client(f"consume --log {log} --linearizable").split(), values, "the records")
        true("the same on" in self.client("cluster verify"), "all servers have the records")
        if keeps_majority:
            logs.check_majority()
