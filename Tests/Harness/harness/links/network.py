"""A virtual network for the servers of a cluster, so that a test can partition it. Each server has its own network namespace.
All of them are connected by one bridge, and so is the script.

`inside_own_network` runs the script again in new namespaces, so that nothing is left, however the script ends. To cut a
connection, one server gets a wrong link address for another (a static neighbour entry, RFC 826). Its packets are then lost
without an error, and the opposite direction still works, as in a real one-way partition.
"""

import os
import shutil
import subprocess
import sys

HOST = "10.77.0.254"  # of the script
_MARK = "DISTLOG_OWN_NETWORK"
_NOBODY = "02:00:00:00:00:fe"
_BRIDGE = "02:00:00:00:00:01"  # by default, a bridge changes its link address when a port is removed


def inside_own_network():
    """Replaces this process by one in a new network with a bridge, where this returns True. Returns False if impossible."""
    if os.environ.get(_MARK):
        _run("mount", "-t", "tmpfs", "tmpfs", "/run")  # `ip netns` stores names there
        _run("ip", "link", "set", "lo", "up")
        _run("ip", "link", "add", "cut", "address", _BRIDGE, "type", "bridge")
        _run("ip", "address", "add", f"{HOST}/24", "dev", "cut")
        _run("ip", "link", "set", "cut", "up")
        return True
    if not all(map(shutil.which, ("unshare", "mount", "ip"))):
        return False
    prefix = ["unshare", "--mount", "--net", "--propagation", "private"]
    if os.geteuid() != 0:
        prefix.append("--map-root-user")
    trial = ("mount -t tmpfs tmpfs /run && ip link add cut type bridge && ip netns add trial && ip link add v0 type veth peer "
             "name v1 netns trial && ip netns exec trial true")
    if subprocess.run([*prefix, "sh", "-c", trial], capture_output=True, timeout=60).returncode:
        return False
    os.environ[_MARK] = "1"
    os.execvp("unshare", [*prefix, sys.executable, *sys.argv])


def name_hosts(addresses):
    """Gives names to addresses, for this script and its places. Call it after `inside_own_network`."""
    with open("/run/hosts", "w") as file:
        file.writelines(f"{address} {name}\n" for name, address in {"localhost": "127.0.0.1", **addresses}.items())
    _run("mount", "--bind", "/run/hosts", "/etc/hosts")
    os.environ["no_proxy"] = "*"  # no proxy is reachable from here


class Place:
    """The network namespace of one server. `host` is its address, and `wrapper` a command that runs another one there."""

    def __init__(self, number):
        self.name, self.host = f"place{number}", f"10.77.0.{number}"
        self.wrapper = ["ip", "netns", "exec", self.name]
        self._deaf_to_us = set()
        self._bridge_port = f"to{number}"
        _run("ip", "netns", "add", self.name)
        _run("ip", "link", "add", self._bridge_port, "type", "veth", "peer", "name", "net", "netns", self.name)
        self.plug_in()
        self._ip("link", "set", "lo", "up")
        self._ip("address", "add", f"{self.host}/24", "dev", "net")
        self._ip("link", "set", "net", "up")

    def run(self, *command, **options):
        """Runs a command there, which must succeed. Returns its output."""
        return subprocess.check_output([*self.wrapper, *command], text=True, timeout=120, **options)

    def _ip(self, *words):
        _run("ip", "-netns", self.name, *words)

    def plug_in(self):
        _run("ip", "link", "set", self._bridge_port, "master", "cut", "up")

    def unplug(self):
        """From now on, all packets from and to this server are lost without an error."""
        _run("ip", "link", "set", self._bridge_port, "nomaster")

    def cut_off_from(self, other):
        """From now on, nothing that this server sends arrives at `other`."""
        self._ip("neighbour", "replace", other.host, "lladdr", _NOBODY, "dev", "net", "nud", "permanent")
        self._deaf_to_us.add(other)

    def heal(self):
        for other in self._deaf_to_us:
            self._ip("neighbour", "delete", other.host, "dev", "net")
        self._deaf_to_us.clear()


def _run(*command):
    found = subprocess.run(command, capture_output=True, text=True, timeout=30)
    if found.returncode:
        raise OSError(f"{' '.join(command)}: {found.stderr.strip()}")
