"""What is revoked stays revoked. The checks do what the hints say. Usage: revocations.py [check...]"""

import datetime
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import types

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.operations import sites
from harness.operations.sites import RULES, Site
from harness.security import authority
from harness.security.authority import DAY, Authority, replace
from harness.security.revoking import answer, await_copy, cert, pair, refuses_alice, revoke
from harness.storage import faults

check = checks.Checks()
LEARNED = "another server has a newer revocation list"


def site_with(workspace: servers.Workspace, lists: bytes) -> Site:
    site = Site(workspace, {"tls.reload": "0s"}, rules=RULES + "g, alice, root\ng, bob, root\n")
    site.set({"tls.crl": site.write("copy.crl", lists)})
    return site


def load(site: Site, lists: bytes) -> None:
    site.write("copy.crl", lists)
    site.reload({}, "certificates were reloaded")


def works(site: Site, name: str) -> bool:
    said = site.client("consume", name=name, code=None)
    true("revoked" in said or "0 records" in said, said)
    return "revoked" not in said


def keep(workspace: servers.Workspace, name: str, copy: str) -> None:
    for end in ".pem", "-key.pem":
        shutil.copy(workspace.certificates / (name + end), workspace.certificates / (copy + end))


def own_ca(workspace: servers.Workspace) -> types.SimpleNamespace:
    return types.SimpleNamespace(
        name=x509.load_pem_x509_certificate((workspace.certificates / "ca.pem").read_bytes()).subject,
        key=serialization.load_pem_private_key((workspace.certificates / "ca-key.pem").read_bytes(), None))


def create(workspace: servers.Workspace, name: str) -> int:
    """Returns the serial number of a new client's certificate."""
    cert(workspace, "create", name, "--client")
    return x509.load_pem_x509_certificate((workspace.certificates / f"{name}.pem").read_bytes()).serial_number


def signed(ca: Authority, number: int | None, days_ago: float, *serials: int, hold: bool = False,
           lasts: datetime.timedelta = 9 * DAY, scope: x509.ExtensionType | None = None) -> bytes:
    builder = (x509.CertificateRevocationListBuilder().issuer_name(ca.name)
               .last_update(authority.now() - days_ago * DAY).next_update(authority.now() + lasts))
    if number is not None:
        builder = builder.add_extension(x509.CRLNumber(number), False)
    if scope:
        builder = builder.add_extension(scope, True)
    reason = x509.CRLReason(x509.ReasonFlags.certificate_hold if hold else x509.ReasonFlags.key_compromise)
    for serial in serials:
        entry = x509.RevokedCertificateBuilder().serial_number(serial).revocation_date(authority.now() - DAY)
        builder = builder.add_revoked_certificate(entry.add_extension(reason, False).build())
    return authority.pem(builder.sign(ca.key, hashes.SHA256()))


@check
def an_older_list_revives_no_certificate_even_after_a_restart(workspace: servers.Workspace) -> None:
    cert(workspace, "create", "alice", "--client")
    old, new = revoke(workspace, "--renew"), revoke(workspace, "alice")
    site = site_with(workspace, old).start()
    true(works(site, "alice"), "alice is refused too early")
    load(site, new)
    load(site, old)
    await_copy(site, new)
    for _ in "reloaded", "restarted":
        true(not works(site, "alice"), "alice is back")
        true("copy.crl is behind" in site.await_alarms("CRL_OUTDATED"), "the alarm names the file")
        site.kill()
        true("copy.crl is behind" in site.check(), "check warns")
        site.start()
    load(site, new)
    site.await_alarms()
    site.reload({"tls.crl": None}, "were not reloaded", "tls.crl is not set", "delete that file and restart")
    true(not works(site, "alice"), "alice is back without tls.crl")
    equal(site.terminate(), 0)
    true("tls.crl is not set" in site.check(code=78), "the server would start")
    sites.run("distlogd", "verify", site.data)
    site.set({"tls.crl": workspace.path / "copy.crl"})
    (site.data / "revocations.pem").write_text("damaged")
    true("delete the copy" in site.check(code=78), "a damaged copy is not ignored")
    (site.data / "revocations.pem").unlink()
    equal(site.check(), "", "warnings")
    site.set({"tls.crl": None})
    equal(site.check(), "", "warnings without tls.crl")
    true(works(site.start(), "alice"), "alice is refused without a list")


def await_learning(node: clusters.Node) -> None:
    within(30, lambda: LEARNED in node.log(), "it learns the list")


@check
def no_revocation_waits_for_a_disk_that_hangs(workspace: servers.Workspace) -> None:
    for name in "alice", "bob":
        cert(workspace, "create", name, "--client")
    file, policy = workspace.path / "all.crl", workspace.path / "policy.csv"
    file.write_bytes(revoke(workspace, "--renew"))
    policy.write_text(RULES + "g, alice, root\ng, bob, root\n")
    cluster = clusters.Cluster(workspace, flags=["--tls-crl", str(file), "--tls-reload", "0s", "--acl-policy", str(policy)])
    disks = {node: faults.Faults(workspace, node) for node in cluster.nodes}
    leader = cluster.start_without_timeouts().leader()
    follower = next(node for node in cluster.nodes if node is not leader)
    await_copy(follower, file.read_bytes())
    disks[follower]["delay"] = 3600 * 10**9
    for reloads, name in enumerate(["alice", "bob"], 1):
        equal(answer(follower, name, writes=True), "OK", f"a write of {name} before the revocation")
        replace(file, revoke(workspace, name))
        follower.signal(signal.SIGHUP)
        within(30, lambda reloads=reloads: follower.log().count("certificates were reloaded") == reloads, "it reloads")
        equal(answer(follower, name, writes=True), "UNAVAILABLE", f"a write of {name}")
    equal(len(x509.load_pem_x509_crl((follower.data / "revocations.pem").read_bytes())), 0, "stored entries")
    disks[follower]["delay"] = 0
    await_copy(follower, file.read_bytes())


@check
def a_list_that_has_spread_by_mistake_stays_and_the_client_gets_a_new_certificate(workspace: servers.Workspace) -> None:
    cert(workspace, "create", "alice", "--client")
    files = [workspace.path / "first.crl", workspace.path / "second.crl"]
    right, wrong = revoke(workspace, "--renew"), revoke(workspace, "alice")
    for file in files:
        file.write_bytes(wrong)
    cluster = pair(workspace, ["--tls-crl", files[0]], ["--tls-crl", files[1]])
    for node, file in zip(cluster.nodes, files, strict=True):
        await_copy(node, wrong)
        replace(file, right)
        (node.data / "revocations.pem").unlink()
        node.signal(signal.SIGHUP)
        await_copy(node, wrong)
        true(refuses_alice(node), "alice is back")
    within(30, lambda: "revoked by mistake a new certificate" in alarms(cluster), "the alarm has the advice")
    cert(workspace, "create", "alice", "--client", "--force")
    for node, file in zip(cluster.nodes, files, strict=True):
        equal(answer(node, "alice"), "OK", "the new certificate")
        replace(file, wrong)
        node.signal(signal.SIGHUP)
    within(30, lambda: "is behind" not in alarms(cluster), "the alarm ends")


def alarms(cluster: clusters.Cluster) -> str:
    root = cluster.root
    return sites.run("distlog-client", "--servers", cluster.addresses(), "--ca", root.ca, "--cert", root.certificate,
                     "--key", root.key, "--timeout", servers.CLIENT_TIMEOUT, "cluster", "status", code=None)


@check
def a_list_that_is_dated_ahead_revokes_at_once_and_the_earlier_one_stays_until_then(workspace: servers.Workspace) -> None:
    ca, alice, bob = own_ca(workspace), create(workspace, "alice"), create(workspace, "bob")
    site = site_with(workspace, signed(ca, 1, 1, bob))
    with testclock.idle_time(), testclock.with_date():
        site.start()
        ahead = signed(ca, 2, -2 / 1440, alice)
        load(site, ahead)
        await_copy(site, ahead)
        for when in "after the reload", "after a restart":
            equal([works(site, name) for name in ("root", "alice", "bob")], [True, False, False], when)
            site.await_alarms()
            site.kill()
            site.start()
        with testclock.hurried(40):
            within(600, lambda: "the date of a revocation list has come" in site.log(), "it reloads")
        equal([works(site, name) for name in ("root", "alice", "bob")], [True, False, True], "at its date")
    site.kill()
    (site.data / "revocations.pem").unlink()
    site.write("copy.crl", signed(ca, 3, -1, alice))
    equal([works(site.start(), "root"), works(site, "alice")], [True, False], "without an earlier list")


@check
def cert_revoke_continues_a_list_without_a_number_or_with_a_long_one(workspace: servers.Workspace) -> None:
    folder, alice = workspace.certificates, create(workspace, "alice")
    (folder / "index.txt").touch()
    (folder / "openssl.cnf").write_text("[ca]\ndefault_ca = own\n[own]\ndatabase = index.txt\ndefault_md = sha256\n")
    subprocess.run(["openssl", "ca", "-config", "openssl.cnf", "-gencrl", "-crldays", "30", "-cert", "ca.pem",
                    "-keyfile", "ca-key.pem", "-out", "ca.crl"], cwd=folder, check=True, capture_output=True)
    plain = (folder / "ca.crl").read_bytes()
    equal(len(x509.load_pem_x509_crl(plain).extensions), 0, "extensions of the list of openssl")
    site = site_with(workspace, plain).start()
    backdated = signed(own_ca(workspace), 1, 1 / 24, alice)  # as 1.4 continued it
    load(site, backdated)
    site.await_alarms()
    load(site, plain)
    true(not works(site, "alice"), "a list without a number has revived alice")
    continued = revoke(workspace, "alice")
    true(x509.load_pem_x509_crl(continued).last_update_utc >= x509.load_pem_x509_crl(plain).last_update_utc, "the date goes back")
    load(site, continued)
    site.await_alarms()
    longest = (1 << 158) + 255  # 20 bytes
    replace(folder / "ca.crl", signed(own_ca(workspace), longest, 0, alice))
    load(site, (folder / "ca.crl").read_bytes())
    continued = revoke(workspace, "--renew")
    equal(x509.load_pem_x509_crl(continued).extensions.get_extension_for_class(x509.CRLNumber).value.crl_number, longest + 1)
    load(site, continued)
    site.await_alarms()


@check
def a_hold_ends_no_revocation_and_a_list_without_a_number_goes_by_date(workspace: servers.Workspace) -> None:
    ca, alice = own_ca(workspace), create(workspace, "alice")
    site = site_with(workspace, signed(ca, 5, 3, alice)).start()
    for what, lists in [("a hold of a restored CA", signed(ca, 1, 2, alice, hold=True)), ("its end", signed(ca, 2, 1)),
                        ("an older list without a number", signed(ca, None, 4))]:
        load(site, lists)
        true(not works(site, "alice"), f"{what} has revived alice")
    later = signed(ca, None, 0.5)
    load(site, later)
    true(works(site, "alice"), "a later list without a number has no effect")
    site.await_alarms()
    await_copy(site, later)
    site.kill()
    equal(site.check(), "", "warnings")


@check
def a_revocation_counts_whatever_the_scope_or_date_of_its_list(workspace: servers.Workspace) -> None:
    ca, alice, bob = own_ca(workspace), create(workspace, "alice"), create(workspace, "bob")
    whole = signed(ca, 7, 3)
    only_users = x509.IssuingDistributionPoint(None, None, True, False, None, False, False)
    site = site_with(workspace, signed(ca, 1, 2, alice, scope=only_users)).start()
    equal([works(site, "alice"), works(site, "bob")], [False, True], "with a list that does not cover the CA itself")
    load(site, whole)
    true(not works(site, "alice"), "an older list of another scope has revived alice")
    site.await_alarms("CRL_OUTDATED")
    # OpenSSL would read only the one with the later date.
    load(site, signed(ca, 8, 1) + signed(ca, 9, 2, bob, hold=True))
    true(not works(site, "bob"), "the hold in the list with the highest number has no effect")
    load(site, signed(ca, 10, 0.5))
    true(works(site, "bob"), "a later list ends the hold")
    site.await_alarms()


@check
def a_server_without_a_list_raises_an_alarm_and_asks_the_others_when_it_gets_an_older_one(workspace: servers.Workspace) -> None:
    cert(workspace, "create", "alice", "--client")
    old, new, settings = workspace.path / "old.crl", workspace.path / "new.crl", workspace.path / "added.yaml"
    old.write_bytes(revoke(workspace, "--renew"))
    new.write_bytes(revoke(workspace, "alice"))
    settings.write_text("tls.reload: 2s\n")
    cluster = pair(workspace, ["--tls-crl", new], ["--config", settings]).await_followers()
    added = cluster.nodes[1]
    with testclock.hurried(20):
        within(300, lambda: "but not here, so this server accepts revoked" in added.log(), "the alarm is raised")
    true(not refuses_alice(added), "alice is refused without a list")
    within(30, lambda: cluster.client("cluster", "status").count(b"accepts revoked") == 1, "only that server has the alarm")
    settings.write_text(f"tls.crl: {old}\n")
    added.signal(signal.SIGHUP)
    await_learning(added)
    true(refuses_alice(added), "alice is back")
    with testclock.hurried(4):
        within(60, lambda: b"accepts revoked" not in cluster.client("cluster", "status"), "the alarm ends")


@check
def a_list_that_the_own_file_replaces_causes_no_endless_reloads(workspace: servers.Workspace) -> None:
    ca = own_ca(workspace)
    # The CA's clock was ahead at first. Each list replaces the one before, but the third does not replace the first.
    first, second, third = signed(ca, 1, 1, 77), signed(ca, 2, 5, 77), signed(ca, 3, 4)
    files = [workspace.path / "own.crl", workspace.path / "other.crl"]
    for file in files:
        file.write_bytes(third)
    cluster = pair(workspace, ["--tls-crl", files[0]], ["--tls-crl", files[1]])
    node = cluster.nodes[0]
    replace(files[0], second)
    within(30, lambda: "own.crl is behind" in node.log(), "it reads the file")
    replace(files[1], first)
    with testclock.hurried(4):
        await_learning(node)
        testclock.sleep(22)  # two more questions
    equal(node.log().count(LEARNED), 1, "reloads")


@check
def lists_that_cannot_be_stored_stay_in_force(workspace: servers.Workspace) -> None:
    cert(workspace, "create", "alice", "--client")
    old, new = revoke(workspace, "--renew"), revoke(workspace, "alice")
    site = site_with(workspace, old).start()
    await_copy(site, old)
    (site.data / "revocations.pem.new").mkdir()
    load(site, new)
    site.logs("cannot store the revocation lists")
    load(site, old)
    true(not works(site, "alice"), "alice is back")
    (site.data / "revocations.pem.new").rmdir()
    with testclock.hurried(20):
        await_copy(site, new)


@check
def a_ca_from_a_backup_revokes_more_but_never_less(workspace: servers.Workspace) -> None:
    for name in "alice", "bob":
        cert(workspace, "create", name, "--client")
    shutil.copytree(workspace.certificates, workspace.path / "backup")
    lost = revoke(workspace, "alice")
    site = site_with(workspace, lost).start()
    await_copy(site, lost)
    shutil.rmtree(workspace.certificates)
    os.rename(workspace.path / "backup", workspace.certificates)
    load(site, revoke(workspace, "bob"))
    equal([works(site, "alice"), works(site, "bob")], [False, False])
    kept = re.search(r"append (\S+) to the CA's file, and run `distlog-client cert revoke --renew`",
                     site.await_alarms("CRL_OUTDATED"))
    with open(workspace.certificates / "ca.crl", "ab") as file:
        file.write(pathlib.Path(kept[1]).read_bytes())
    merged = revoke(workspace, "--renew")
    equal(len(x509.load_pem_x509_crl(merged)), 2, "entries")
    load(site, merged)
    site.await_alarms()
    (workspace.certificates / "ca.crl").unlink()
    equal(len(x509.load_pem_x509_crl(revoke(workspace, "--renew"))), 2, "entries after the loss of the file")


@check
def each_ca_has_its_own_newest_list(workspace: servers.Workspace) -> None:
    ca, other, namesake = Authority("CA"), Authority("other"), Authority("other")
    alice, bob, large = other.leaf("alice"), other.leaf("bob"), 1 << 150
    sites.put(workspace, node1=ca.leaf("node1"), root=ca.leaf("root"), alice=alice, bob=bob)
    replace(workspace.certificates / "ca.pem", ca.pem + other.pem)
    own = signed(ca, 1, 1)
    site = site_with(workspace, own + signed(other, large, 4, bob.serial, hold=True)).start()
    true(not works(site, "bob"), "a certificate on hold works")
    load(site, own + signed(other, large + 1, 3, alice.serial))
    true(works(site, "bob"), "a later list ends the hold")
    load(site, own + signed(namesake, large + 9, 2))
    load(site, own)
    load(site, own + signed(other, 255, 5, lasts=-DAY))
    equal([works(site, "alice"), works(site, "bob")], [False, True], "with an old list that has expired")
    true("of CN=other that" in site.await_alarms("CRL_OUTDATED"), "the alarm names the CA")
    load(site, own + signed(other, large + 2, 1))
    site.await_alarms()


@check
def a_name_is_revoked_with_all_its_certificates(workspace: servers.Workspace) -> None:
    cert(workspace, "create", "alice-1", "--client")
    equal(cert(workspace, "create", "alice", "--client").count("warning"), 0)
    for copy in "first", "second":
        keep(workspace, "alice", copy)
        replaced = re.search(r"does not revoke it.* the file (\S+)", cert(workspace, "create", "alice", "--client", "--force"))[1]
    true("still has a valid certificate" in cert(workspace, "revoke", replaced), "a file stands for one certificate")
    site = site_with(workspace, revoke(workspace, "--renew")).start()
    equal([works(site, name) for name in ("first", "second", "alice")], [True, False, True])
    said = cert(workspace, "revoke", "alice")
    equal([said.count(words) for words in ("revoked serial", "revoked before", "entries: 3", "warning")], [2, 1, 1, 0], said)
    load(site, revoke(workspace, "--renew"))
    equal([works(site, name) for name in ("first", "second", "alice")], [False, False, False])
    true("no certificate in" in cert(workspace, "revoke", "--serial", "0a:ff", code=64), "a mistyped serial number")
    true("check the name" in cert(workspace, "revoke", "alicia", code=74), "a mistyped name")


@check
def a_folder_of_an_earlier_version_gets_a_warning(workspace: servers.Workspace) -> None:
    shutil.rmtree(workspace.certificates / "issued")
    cert(workspace, "create", "nobody", "--client", "--force")
    said = cert(workspace, "revoke", "nobody")
    true("entries: 2" in said and 'an earlier certificate of "nobody" may still work' in said, said)


@check
def no_certificate_is_created_that_cannot_work(workspace: servers.Workspace) -> None:
    cert(workspace, "create", "ca-key", "--client", "--force", code=64)
    keep(workspace, "ca", "good")
    shutil.copy(workspace.certificates / "root-key.pem", workspace.certificates / "ca-key.pem")
    true("is the CA's key" in cert(workspace, "create", "alice", "--client", code=78), "another key")
    keep(workspace, "good", "ca")
    cert(workspace, "create", "alice", "--client")
    expired = Authority("CA", lasts=-DAY / 2)
    sites.put(workspace, old=authority.Leaf(expired.certificate, expired.key))
    keep(workspace, "old", "ca")
    true("has expired" in cert(workspace, "create", "bob", "--client", code=78), "an expired CA")


@check
def the_end_of_the_ca_is_not_blamed_on_its_list(workspace: servers.Workspace) -> None:
    ca = Authority("CA", lasts=DAY / 24)
    sites.put(workspace, ca, node1=ca.leaf("node1"))
    said = site_with(workspace, ca.revocations(lasts=DAY / 12)).check()
    true("change the CA" in said and "new list" not in said, said)


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
