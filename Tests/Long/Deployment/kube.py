"""A Kubernetes with one node, of the scripts in the folder `node`, and what its containers have logged."""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import tempfile
import threading

from harness.checks import equal, true, within

SCRIPTS = pathlib.Path(__file__).resolve().with_name("node")
ADDRESS = "10.244.0.1"
LONG = 900  # seconds after which a command counts as hanging


class Node:
    """Commands run in the folder `work`, inside the node's namespaces."""

    def __init__(self, folder):
        self.state, self.work = folder / "state", folder / "state" / "work"
        self.environment = os.environ | {"K8S_WORK": str(folder), "DNS_CACHE": "30"}

    def is_up(self):
        return subprocess.run([SCRIPTS / "in.sh", "true"], env=self.environment, capture_output=True).returncode == 0

    def up(self):
        self.down()
        subprocess.run([SCRIPTS / "up.sh"], env=self.environment, check=True)
        self.work.mkdir()

    def down(self):
        subprocess.run([SCRIPTS / "down.sh"], env=self.environment, check=True)

    def start(self, script, **pipes):
        return subprocess.Popen([SCRIPTS / "in.sh", "bash", "-euo", "pipefail", "-O", "expand_aliases", "-c", script],
                                cwd=self.work, env=self.environment, text=True, **pipes)

    def attempt(self, script, text=""):
        """Returns the exit code, the output and the errors."""
        process = self.start(script, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        output, errors = process.communicate(text, timeout=LONG)
        return process.returncode, output, errors

    def run(self, script, text=""):
        code, output, errors = self.attempt(script, text)
        true(code == 0, f"exit code {code}: {errors[-1500:]}{output[-500:]} of {script}")
        return output

    def kubectl(self, words):
        return self.run(f"kubectl -n distlog {words}")

    def load(self, name, dockerfile, context):
        self.run(f"{SCRIPTS}/load.sh {name} {dockerfile} {context}")

    def pod(self, name):
        return json.loads(self.kubectl(f"get pod {name} -o json --ignore-not-found") or "null")

    def await_rollout(self):
        self.kubectl("rollout status statefulset distlog --timeout=10m")

    def volume(self, pod):
        name = self.kubectl(f"get pvc data-{pod} -o jsonpath={{.spec.volumeName}}")
        return self.state / "volumes" / name.removeprefix("volume-")

    @contextlib.contextmanager
    def without_volume(self, pod):
        """The next pod of that name cannot start until the block ends."""
        folder = self.volume(pod)
        away = folder.rename(folder.with_suffix(".away"))
        try:
            yield
        finally:
            away.rename(folder)
        # The kubelet would try again after up to two minutes.
        self.kubectl(f"delete pod {pod} --now")

    def await_pending(self, name):
        within(120, lambda: (pod := self.pod(name)) and pod["status"]["phase"] == "Pending", f"{name} is down")


class Logs:
    """Keeps the logs of all containers, which the kubelet deletes with their pods. Use it with `with`."""

    def __init__(self, node):
        self._source, self._folder = node.state / "var-log" / "pods", pathlib.Path(tempfile.mkdtemp(dir=node.state))
        self._ends = threading.Event()
        self._thread = threading.Thread(target=self._follow, daemon=True)

    def __enter__(self):
        self._collect()
        self._earlier = {path: path.stat().st_size for path in self._folder.iterdir()}
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._ends.set()
        self._thread.join()

    def _follow(self):
        while not self._ends.wait(0.5):
            self._collect()

    def _collect(self):
        # distlog_<pod>_<uid>/<container>/<restarts>.log
        with contextlib.suppress(FileNotFoundError):
            for path in self._source.glob("distlog_*/*/*.log"):
                with contextlib.suppress(FileExistsError):
                    os.link(path, self._folder / "_".join(path.parts[-3:]))

    def text(self, pod=r"distlog-\d"):
        """What these pods have logged in the block."""
        return "".join(path.read_bytes()[self._earlier.get(path, 0):].decode() for path in self._folder.iterdir()
                       if re.match(f"distlog_{pod}_", path.name))

    def restarted(self):
        self._collect()
        return sorted({path.name.split("_")[1] for path in self._folder.iterdir()
                       if path not in self._earlier and not path.name.endswith("_0.log")})

    def check_majority(self):
        """Of the first three servers, no two were stopped at the same time."""
        stopped = set()
        for line in sorted(self.text("distlog-[012]").splitlines()):
            if started := re.search(r" ready node=(\S+)", line):
                stopped.discard(started[1])
            elif "draining: waiting for open calls" in line:
                stopped.add(re.search(r'"node":"([^"]+)"', line)[1])
                equal(len(stopped), 1, f"the number of stopped servers at {line}")
        true("writes have stopped" not in self.text(), "the cluster has had no leader")
