"""Settings that change while a server runs, revocation, and the alarms about files. Usage: reload_settings.py [check...]"""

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
def rules_that_are_invalid_or_without_effect_raise_alarms(workspace):
    site = Site(workspace, rules="g, nobody, root  # until March\np, temp-*, payroll, consume, deny\n" + RULES).start()
    warnings = site.check()
    true("policy.csv:1: " in warnings and "policy.csv:2: " in warnings, warnings)
    true("policy.csv:1: " in site.await_alarms("RULES_INEFFECTIVE"), "the alarm names the line")
    site.logs("policy.csv:2: ", "star")
    site.client("produce", "no new right", name="nobody", code=77)
    site.write("policy.csv", "p, root, *, nonsense\n")
    site.await_alarms("RULES_INEFFECTIVE", "RELOAD_FAILED")
    site.write("policy.csv", RULES)
    site.await_alarms()


@check
def a_subject_in_kafkas_spelling_gets_the_warning_of_acl_grant(workspace):
    rules = "p, User:alice, salaries, consume, deny\n" + RULES
    warning = 'matches only a certificate whose name has this prefix; did you mean "user:alice"?'
    site = Site(workspace, rules=rules).start()
    for said in site.check(), site.client("acl", "list"):
        true(f'policy.csv:1: "User:alice" {warning}' in said, said)
    site.logs("policy.csv:1: ", "User:alice", "did you mean")
    site.await_alarms("RULES_INEFFECTIVE")
    true(warning in site.client("acl", "grant", "User:alice", "--read", "other"), "acl grant has another warning")
    site.client("acl", "grant", "user:alice", "--read", "salaries")
    site.client("acl", "check", "user:alice", "consume", "salaries")
    site.write("policy.csv", rules.replace("User:", "user:"))
    site.await_alarms()
    true("policy.csv:1" in site.client("acl", "check", "user:alice", "consume", "salaries", code=10), "another rule decides")
    true("policy.csv" not in site.client("acl", "list") + site.check(), "the warning stays")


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


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
