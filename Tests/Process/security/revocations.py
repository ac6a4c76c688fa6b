"""What is revoked stays revoked. The checks do what the hints say. Usage: revocations.py [check...]"""

import datetime
import os
import pathlib
import re
import shutil
import signal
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


def cert(workspace: servers.Workspace, *words: object, code: int = 0) -> str:
    return sites.run("distlog-client", "cert", *words, "--ca", workspace.certificates / "ca.pem", code=code)


def revoke(workspace: servers.Workspace, *words: object) -> bytes:
    cert(workspace, "revoke", *words)
    return (workspace.certificates / "ca.crl").read_bytes()


def keep(workspace: servers.Workspace, name: str, copy: str) -> None:
    for end in ".pem", "-key.pem":
        shutil.copy(workspace.certificates / (name + end), workspace.certificates / (copy + end))


def signed(ca: Authority, number: int, days_ago: int, *serials: int, hold: bool = False,
           lasts: datetime.timedelta = 9 * DAY) -> bytes:
    builder = (x509.CertificateRevocationListBuilder().issuer_name(ca.name).add_extension(x509.CRLNumber(number), False)
               .last_update(authority.now() - days_ago * DAY).next_update(authority.now() + lasts))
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
    for _ in "reloaded", "restarted":
        true(not works(site, "alice"), "alice is back")
        true("copy.crl is behind" in site.await_alarms("CRL_OUTDATED"), "the alarm names the file")
        site.kill()
        true("copy.crl is behind" in site.check(), "check warns")
        site.start()
    load(site, new)
    site.await_alarms()
    site.reload({"tls.crl": None}, "tls.crl is not set", "work again")
    equal(site.terminate(), 0)
    sites.run("distlogd", "verify", site.data)
    site.set({"tls.crl": workspace.path / "copy.crl"})
    (site.data / "revocations.pem").write_text("damaged")
    true("delete the copy" in site.check(code=78), "a damaged copy is not ignored")
    (site.data / "revocations.pem").unlink()
    equal(site.check(), "", "warnings")


def pair(workspace: servers.Workspace, first: list[object], second: list[object]) -> clusters.Cluster:
    """A server with the flags `first`, and one that has joined it."""
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1, flags=[*clusters.CALM, *map(str, first)]).start()
    added = cluster.another()
    added.flags = [*clusters.CALM, *map(str, second)]
    return cluster.start([added])


def await_learning(node: clusters.Node) -> None:
    within(30, lambda: LEARNED in node.log(), "it learns the list")


def refuses_alice(node: clusters.Node) -> bool:
    alice = node.workspace.certificate("alice")
    return "revoked" in sites.run("distlog-client", "--servers", node.address, "--ca", alice.ca, "--cert", alice.certificate,
                                  "--key", alice.key, "servers", code=None)


@check
def a_server_with_an_empty_disk_and_an_older_list_gets_the_newest_from_the_others(workspace: servers.Workspace) -> None:
    cert(workspace, "create", "alice", "--client")
    old, new = workspace.path / "old.crl", workspace.path / "new.crl"
    old.write_bytes(revoke(workspace, "--renew"))
    new.write_bytes(revoke(workspace, "alice"))
    cluster = pair(workspace, ["--tls-crl", new], ["--tls-crl", old])
    added = cluster.nodes[1]
    # A start waits only a second for the others, and its log is written on another thread. A busy machine can miss either.
    has_learned = LEARNED in added.log()
    for _ in range(2):
        if not has_learned:
            added.kill()
            (added.data / "revocations.pem").unlink(missing_ok=True)
            before = added.log().count(LEARNED)
            has_learned = cluster.start([added]) and added.log().count(LEARNED) > before
    true(has_learned, "it is ready before it has the list")
    true(refuses_alice(added), "alice is back")
    with testclock.hurried(20):
        within(300, lambda: "old.crl is behind" in added.log(), "the alarm names the file")
    for node in cluster.nodes:
        node.kill()
    cluster.start([added])
    true(refuses_alice(added), "alice is back while no other server runs")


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
    ca = types.SimpleNamespace(
        name=x509.load_pem_x509_certificate((workspace.certificates / "ca.pem").read_bytes()).subject,
        key=serialization.load_pem_private_key((workspace.certificates / "ca-key.pem").read_bytes(), None))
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
    (site.data / "revocations.pem.new").mkdir()
    load(site, new)
    site.logs("cannot store the revocation lists")
    load(site, old)
    true(not works(site, "alice"), "alice is back")


@check
def a_ca_from_a_backup_revokes_more_but_never_less(workspace: servers.Workspace) -> None:
    for name in "alice", "bob":
        cert(workspace, "create", name, "--client")
    shutil.copytree(workspace.certificates, workspace.path / "backup")
    site = site_with(workspace, revoke(workspace, "alice")).start()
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
    true("no certificate in" in cert(workspace, "revoke", "--serial", "0a:ff"), "a mistyped serial number")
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
