"""Settings that change while a server runs, revocation, and the alarms about files. Usage: reload_settings.py [check...]"""

import re
import shutil
import sys

from cryptography import x509

from harness import checks, servers
from harness.checks import equal, true
from harness.operations import sites
from harness.operations.sites import RULES, Site
from harness.security.authority import DAY, Authority

check = checks.Checks()


@check
def a_list_that_is_added_to_the_configuration_stops_a_revoked_client(workspace):
    site = Site(workspace, rules=RULES + "g, nobody, root\n").start()
    site.client("produce", "before", name="nobody")
    site.client("cert", "revoke", "nobody")
    site.reload({"tls.crl": workspace.certificates / "ca.crl"}, "certificates were reloaded", "tls.crl")
    true("revoked" in site.client("produce", "after", name="nobody", code=76), "the client is told why")
    true(site.client("consume").startswith("before\n1 record,"), "the log has only the first record")
    site.await_alarms()


@check
def revoke_keeps_earlier_entries_and_other_lists(workspace):
    site, folder, other = Site(workspace), workspace.certificates, Authority("other")
    foreign = other.revocations(7)
    file = site.write("lists.pem", foreign)
    shutil.rmtree(folder / "issued", ignore_errors=True)  # with its copies, the CA refuses other serial numbers
    for words in (["--renew"], ["nobody"], [folder / "nobody.pem", "--serial", "0a:ff"], ["--renew", "--lifetime", "2d"]):
        site.client("cert", "revoke", "--crl", file, *words)
    content = file.read_bytes()
    true(content.startswith(foreign), "the other CA's list stays")
    own = x509.load_pem_x509_crl(content[len(foreign):])
    ca, nobody = (x509.load_pem_x509_certificate((folder / name).read_bytes()) for name in ("ca.pem", "nobody.pem"))
    true(own.is_signature_valid(ca.public_key()), "the signature")
    equal([entry.serial_number for entry in own], [0xAFF, nobody.serial_number])
    equal(own.extensions.get_extension_for_class(x509.CRLNumber).value.crl_number, 4)
    equal((own.next_update_utc - own.last_update_utc).days, 2)
    sites.put(workspace, stranger=other.leaf("stranger"))
    for words, code in ((["stranger"], 78), (["ca"], 78), (["root", "missing"], 74), (["--serial", "xyz"], 64), ([], 64)):
        site.client("cert", "revoke", "--crl", file, *words, code=code)
    equal(file.read_bytes(), content, "the file after refused commands")
    site.client("cert", "revoke", "--crl", folder / "root.pem", "nobody", code=78)


@check
def a_changed_setting_is_applied_or_named(workspace):
    site = Site(workspace, rules=RULES.rstrip())
    site.flags = ["--tls-reload", "0s"]
    site.start()
    site.reload({}, "access rules were reloaded")
    site.reload({"tls.minVersion": "1.3", "logs.autoCreate": "on"}, "need a restart", "tls.minVersion, logs.autoCreate")
    site.reload({"tls.reload": "1s"}, "have no effect", "--tls-reload")
    site.reload({"acl.policy": site.write("new.csv", RULES + "p, root, *, produce, deny\n")}, "were reloaded", "acl.policy")
    site.client("produce", "x", code=77)
    for key, words in (("tls.crls", "settings were not reloaded"), ("tls.crl", "certificates were not reloaded")):
        site.reload({key: workspace.path / "missing.pem"}, words)
        true(key in site.await_alarms("RELOAD_FAILED"), "the alarm names the setting")
        site.reload({key: None}, "certificates were reloaded")
        site.await_alarms()
    equal(site.terminate(), 0)


@check
def a_file_with_lines_that_cannot_work_is_refused(workspace):
    wrong = "g, user:bob, temps  # until March\np, User:alice, salaries, produce\np, temps, payroll, consume, deny\n"
    site = Site(workspace, rules=wrong + RULES)
    said = sites.run("distlogd", "check", "--config", site.file, code=78)
    equal(re.findall(r"policy.csv:(\d+): .*(a comment|user:alice)", said), [("1", "a comment"), ("2", "user:alice")], said)
    sites.run("distlogd", "serve", "--config", site.file, code=78)
    site.write("policy.csv", "p, User:alice, salaries, consume, deny\np, temp-*, salaries, consume, deny\n" + RULES)
    equal(site.check(), "", "warnings")
    site.start().await_alarms()
    for line, subject in enumerate(["user:alice", "temp-1"], 1):
        site.client("acl", "grant", subject, "--read", "*")
        true(f"policy.csv:{line}" in site.client("acl", "check", subject, "consume", "salaries", code=10), "another rule decides")
    site.write("policy.csv", "g, nobody, root  # until March\n" + RULES)
    true("policy.csv:1: " in site.await_alarms("RELOAD_FAILED"), "the alarm names the line")
    site.client("produce", "no new right", name="nobody", code=77)
    site.write("policy.csv", RULES)
    site.await_alarms()


@check
def expiry_is_judged_by_the_lifetime(workspace):
    ca = Authority("CA")
    sites.put(workspace, ca, node1=sites.leaf(ca, "node1"), root=sites.leaf(ca, "root"))
    site = Site(workspace)
    site.set({"tls.crl": site.write("crl.pem", ca.revocations())})
    site.start().await_alarms()
    site.client("cert", "check", workspace.certificates / "root.pem")
    site.write("crl.pem", ca.revocations(lasts=DAY / 24))
    site.await_alarms("CRL_EXPIRES")
    site.client("cluster", "health", code=10)
    site.write("crl.pem", ca.revocations(lasts=DAY / 24) + ca.revocations())
    sites.put(workspace, node1=sites.leaf(ca, "node1", begins=-DAY, lasts=DAY / 24))
    site.await_alarms("CERTIFICATE_EXPIRES")
    sites.run("distlog-client", "cert", "check", workspace.certificates / "node1.pem", code=10)


@check
def a_ca_of_the_same_name_hides_no_expiry(workspace):
    ca, namesake = Authority("CA"), Authority("CA")
    sites.put(workspace, node1=sites.leaf(ca, "node1"), root=sites.leaf(ca, "root"))
    (workspace.certificates / "ca.pem").write_bytes(ca.pem + namesake.pem)
    site = Site(workspace)
    site.set({"tls.crl": site.write("crl.pem", ca.revocations() + namesake.revocations(lasts=DAY / 144))})
    site.start().await_alarms("CRL_EXPIRES")
    site.write("crl.pem", ca.revocations() + namesake.revocations())
    site.await_alarms()
    ending = Authority("CA", lasts=DAY / 144)
    sites.put(workspace, node1=sites.leaf(ending, "node1"))
    (workspace.certificates / "ca.pem").write_bytes(ending.pem + namesake.pem)
    true("change the CA" in Site(workspace, {"node.dataDir": workspace.path / "other"}).check(), "the end of the server's own CA")


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
