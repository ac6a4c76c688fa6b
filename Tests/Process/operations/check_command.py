"""`distlogd check` refuses what `serve` refuses. Usage: check_command.py [check...]"""

import os
import re
import subprocess
import sys

from harness import checks, servers
from harness.checks import equal, true
from harness.operations.sites import Site
from harness.storage import ext4

check = checks.Checks()


def run(site, verb, wrapper=()):
    return subprocess.run([*wrapper, servers.program("distlogd"), verb, "--config", site.file], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=checks.HANG, check=False)


def both_refuse(site, code, words, wrapper=()):
    for verb in ("check", "serve"):
        done = run(site, verb, wrapper)
        error = done.stdout.partition("distlogd: ")[2]
        equal((done.returncode, words in error), (code, True), f"{verb}, for {words!r}, said {error!r}")


@check
def settings_that_cannot_work(workspace):
    node, client = workspace.certificate("node2"), workspace.certificate("root")
    external = {"external.cert": node.certificate, "external.key": node.key, "external.hosts": "log.test"}
    for settings, code, words in (
            ({"listen.http": "127.0.0.1:8080", "listen.health": "127.0.0.1:8080"}, 69, "listen.http and listen.health"),
            ({"listen.kafka": "192.0.2.1:9092"}, 69, "no such address"),
            ({"listen.http": "192.0.2.1:8080", "http.tls": "off"}, 78, "plaintext.networks"),
            ({"listen.kafka": "192.0.2.1:9092", "kafka.tls": "off"}, 78, "plaintext.networks"),
            ({"plaintext.networks": "10.0.0.1/8"}, 78, "first address"),
            ({"kafka.tls": "off", "kafka.clientAuth": "require"}, 78, "kafka.tls is off"),
            ({"external.cert": node.certificate}, 78, "external.key"),
            (external, 78, "not valid for log.test"),
            (external | {"external.key": workspace.path / "none"}, 78, "--external-key"),
            (external | {"external.cert": client.certificate, "external.key": client.key}, 78, "serverAuth"),
            (external | {"external.hosts": "localhost"}, 78, "a name of their own"),
            (external | {"external.hosts": "192.0.2.1"}, 78, "a DNS name"),
            (external | {"external.hosts": "node2=log.test"}, 78, "node1=NAME"),
            ({"node.dataDir": f"{sys.executable}/data"}, 74, sys.executable)):
        both_refuse(Site(workspace, settings), code, words)
    both_refuse(Site(workspace, {"listen.health": "127.0.0.1:0"}), 78, "open files", ["prlimit", "--nofile=512"])


@check
def a_running_server_passes_and_a_broken_folder_does_not(workspace):
    site = Site(workspace).start()
    true(f"listens on {site.address}" in site.check(), "a warning")
    equal(site.terminate(), 0)
    equal(site.check(), "", "warnings")
    # Without this capability, root obeys a file's mode, too.
    (site.data / "lock").chmod(0o400)
    both_refuse(site, 74, "lock", ["setpriv", "--bounding-set=-dac_override"] if site.data.stat().st_uid == 0 else [])
    (site.data / "lock").chmod(0o600)
    (site.data / "formation").write_text("damaged")
    both_refuse(site, 74, "formation")
    (site.data / "unfinished-repair").touch()
    both_refuse(site, 74, "a repair is not finished")


@check
def files_of_another_user_name_chown(workspace):
    if os.geteuid() != 0:
        print("NOT TRIED: files of another user, because only root can make them")
        return
    site = Site(workspace).start()
    equal(site.terminate(), 0)
    (meta,) = site.data.glob("logs/*/meta")
    for path in site.data, site.data / "lock", site.data / "identity", meta.parent, meta:
        os.chown(path, 4711, 4711)
        both_refuse(site, 74, f"chown -R 0:0 '{site.data}'", ["setpriv", "--bounding-set=-dac_override,-dac_read_search"])
        os.chown(path, 0, 0)


@check
def a_folder_that_systemd_protects_names_the_line_that_opens_it(workspace):
    if not ext4.namespace_possible(workspace.path):
        print("NOT TRIED: a read-only data folder, because there are no mount namespaces")
        return
    disk = workspace.path / "disk"
    disk.mkdir()
    site = Site(workspace, {"node.dataDir": disk / "data"})

    def unit(*steps):
        """Mounts as ProtectSystem=strict does, and then takes `steps`."""
        script = " && ".join(['mount --bind "$0" "$0"', 'mount -o remount,bind,ro "$0"', *steps, 'exec "$@"'])
        return [*ext4.namespace(), "sh", "-c", script, disk]
    both_refuse(site, 74, f"ReadWritePaths={disk}/data ", unit())
    (disk / "data").mkdir()
    both_refuse(site, 74, f"ReadWritePaths={disk}/data ", unit())
    site.wrapper = unit('mount --bind "$0/data" "$0/data"', 'mount -o remount,bind,rw "$0/data"')
    site.start().client("produce", "one")
    at_home = Site(workspace, {"node.dataDir": "/run/user/distlog"}, "node2")
    both_refuse(at_home, 74, "ProtectHome", unit("mount -t tmpfs -o ro none /run"))


@check
def a_folder_that_systemd_deletes_at_each_stop_is_refused(workspace):
    if not ext4.namespace_possible(workspace.path):
        print("NOT TRIED: a private /tmp, because there are no mount namespaces")
        return
    tmp, link = workspace.path / "tmp", workspace.path / "link"
    tmp.mkdir()
    link.symlink_to(tmp)

    def unit(name, *steps):
        """Mounts as PrivateTmp=yes does, and then takes `steps`."""
        source = workspace.path / f"systemd-private-{'0f' * 16}-{name}.service-Ab12Cd/tmp"
        source.mkdir(parents=True, exist_ok=True)
        return [*ext4.namespace(), "sh", "-c", " && ".join([f'mount --bind "$0" "{tmp}"', *steps, 'exec "$@"']), source]
    for folder in (tmp, link / "new/data"):
        both_refuse(Site(workspace, {"node.dataDir": folder}), 74, "PrivateTmp", unit("distlogd"))
    site = Site(workspace, {"node.dataDir": tmp / "data"})
    both_refuse(site, 74, "PrivateTmp", unit("renamed", "export SYSTEMD_EXEC_PID=$$"))
    equal(run(site, "check", unit("test-runner", "export SYSTEMD_EXEC_PID=1")).returncode, 0, "in another program's unit")
    kept = workspace.path / "kept"
    kept.mkdir()
    site.wrapper = unit("distlogd", f'mkdir "{tmp}/data"', f'mount --bind "{kept}" "{tmp}/data"')  # BindPaths=
    site.start().client("produce", "one")
    true((kept / "identity").exists(), "the records are outside the unit's folder")


@check
def a_pipe_gets_whole_lines_in_their_order(workspace):
    for settings, last in (({}, "ok"), ({"node.dataDir": sys.executable}, "distlogd: .*")):
        printed = run(Site(workspace, {"tls.peerNames": "node*", **settings}), "check").stdout
        true(re.fullmatch(rf"(\w+\.\S+  .*\)\n)+warning: tls.peerNames: .*\n{last}\n", printed), printed)


if __name__ == "__main__":
    checks.give_up_after(300)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
