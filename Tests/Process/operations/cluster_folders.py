"""What `distlogd init --servers` and `cert create` write, and what they refuse. No server runs."""

import json
import pathlib
import subprocess
import sys

import yaml
from cryptography import x509

from harness import checks, servers
from harness.checks import equal, true
from harness.operations import manual

check = checks.Checks()


def run(folder: pathlib.Path, command: str, code: int = 0, says: str = "") -> str:
    done = subprocess.run(["bash", "-ec", f"PATH=$PWD/.build/debug:$PATH; {command}"], cwd=folder, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=checks.HANG)
    true(done.returncode == code and says in done.stdout, f"{command}: exit code {done.returncode}, {done.stdout}")
    return done.stdout


def hosts(server: pathlib.Path) -> set[str]:
    certificate = x509.load_pem_x509_certificate((server / "server.pem").read_bytes())
    return {str(name.value) for name in certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value}


def settings(server: pathlib.Path) -> dict[str, str]:
    return yaml.safe_load((server / "distlogd.yaml").read_text())


def files(folder: pathlib.Path) -> dict[pathlib.Path, bytes]:
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@check
def each_folder_has_only_its_own_key_and_names(folder: pathlib.Path) -> None:
    run(folder, "umask 0; distlogd init prod --servers 'A.example., 10.0.0.2:7000,fd00:0::3' --host '*.example'")
    prod = folder / "prod"
    keys = {path: text for path, text in files(prod).items() if b"PRIVATE" in text}
    equal(sorted(path.parent.name for path in keys), ["admin", "ca", "node1", "node2", "node3"])
    equal(len(set(keys.values())), 5, "different keys")
    equal({(path.stat().st_mode & 0o777, path.parent.stat().st_mode & 0o777) for path in keys}, {(0o600, 0o700)}, "modes")
    packaged = settings(servers.REPOSITORY / "deploy/debian")
    del packaged["listen.health"]
    for name, host in ("node1", "a.example"), ("node2", "10.0.0.2"), ("node3", "fd00::3"):
        equal(hosts(prod / name), {host, "*.example"})
        equal(settings(prod / name)["join.seeds"], "a.example:8400,10.0.0.2:7000,[fd00::3]:8400")
        true(packaged.items() <= settings(prod / name).items(), "the paths are those of the package")
    run(folder, "openssl verify -x509_strict -crl_check -CRLfile prod/node1/ca.crl -CAfile prod/node1/ca.pem prod/ca/issued/*")
    run(folder, "distlog-client cert show prod/node1/server.pem | grep -E 'days left: 36[45]'")
    run(folder, 'mv prod/admin "a b"; source "a b/context.sh"; cd /; distlog-client cert check "$DISTLOG_CERT"', says="good")


@check
def additions_and_renewals_keep_names_settings_and_rules(folder: pathlib.Path) -> None:
    run(folder, """distlogd init prod --servers ::1 --host all.example --config-dir . --data-dir "it's: #1" --kafka-port 9000
        echo 'log.level: debug' >>prod/node1/distlogd.yaml; echo 'p, root, *, consume' >prod/node1/policy.csv""", says="fewer")
    prod = folder / "prod"
    before = files(prod / "node1")
    run(folder, "mkdir prod/node1/data; distlogd init prod --add 127.0.0.2; test ! -e prod/node2/data")
    equal({path.name for path, text in files(prod / "node1").items() if text != before[path]}, {"distlogd.yaml"})
    before = files(prod / "node1")
    equal([settings(prod / "node2")[key] for key in ("log.level", "node.dataDir", "listen.kafka", "join.bootstrapExpect")],
          ["debug", "it's: #1", "127.0.0.2:9000", "2"])
    run(folder, "distlogd init prod --renew --host new.example --days 3650", says="The CA expires")
    equal({path.name for path, text in files(prod / "node1").items() if text != before[path]}, {"server.pem", "server-key.pem"})
    for name, host in ("node1", "::1"), ("node2", "127.0.0.2"):
        equal(hosts(prod / name), {host, "all.example", "new.example"})
        equal((prod / name / "policy.csv").read_text(), "p, root, *, consume\n")
        equal(run(folder, f"cd prod/{name}; distlogd check --config distlogd.yaml >/dev/null"), "", "warnings")


@check
def an_added_server_gets_all_that_the_others_have(folder: pathlib.Path) -> None:
    run(folder, """distlogd init prod --servers a,b; cd prod; mkdir node1/s3 node1/old; touch node1/{s3/keys,public-key.pem}
        cp node1/server-key.pem node1/old; cp node1/server-key.pem node1/server-key.pem.bak
        printf '%s\\n' 'bucket.credentials: /etc/distlog/s3/keys' 'external.key: /etc/distlog/public-key.pem' \\
            'external.hosts: <id>.example' 'advertise.kafka: a:1' >>node1/distlogd.yaml
        cp -r ca ../backup; distlog-client cert revoke root --ca ca/ca.pem; cp ca/ca.crl node2; rm -r ca; mv ../backup ca""")
    prod = folder / "prod"
    said = run(folder, "distlogd init prod --add c,d")
    for words in "node1/old", "key.pem.bak", "give node3 its own", "a name for node4", "again: prod/node1, prod/node2.":
        true(words in said, said)
    equal({str(path.relative_to(prod / "node3")) for path in files(prod / "node3")},
          {"distlogd.yaml", "policy.csv", "ca.pem", "ca.crl", "server.pem", "server-key.pem", "s3/keys", "public-key.pem"})
    true("advertise.kafka" not in settings(prod / "node3"), "the address of another server")
    for server in prod.glob("node*"):
        equal([settings(server)[key] for key in ("join.seeds", "join.bootstrapExpect")], ["a:8400,b:8400,c:8400,d:8400", "4"])
        equal(len(x509.load_pem_x509_crl((server / "ca.crl").read_bytes())), 1, f"revocations of {server.name}")


@check
def additions_read_any_form_of_configuration(folder: pathlib.Path) -> None:
    run(folder, "distlogd init clean --servers a")
    flat = {**settings(folder / "clean/node1"), "join.voters": "3", "join.seeds": ["a:8400"]}
    nested: dict[str, dict] = {}
    for key, value in flat.items():
        nested.setdefault(key.split(".")[0], {})[key.split(".")[1]] = value
    text = "# ours\n" + yaml.safe_dump(nested)
    for form in text.encode(), text.replace("\n", "\r\n").encode("utf-8-sig"), text.encode("utf-16"), json.dumps(nested).encode():
        run(folder, "rm -rf prod; cp -r clean prod")
        (folder / "prod/node1/distlogd.yaml").write_bytes(form)
        run(folder, "distlogd init prod --add b")
        for name in "node1", "node2":
            said = run(folder, f"distlogd check --config prod/{name}/distlogd.yaml", 78, "does not exist")
            true("set twice" not in said and {name, "a:8400,b:8400", "3"} <= set(said.split()), said)
            equal("# ours" in (folder / "prod" / name / "distlogd.yaml").read_text(), not form.startswith(b"{"), "a comment")


@check
def a_renewal_completes_the_seeds_of_an_earlier_version(folder: pathlib.Path) -> None:
    run(folder, """distlogd init prod --servers a; cp prod/node1/distlogd.yaml first; distlogd init prod --add b
        cp first prod/node1/distlogd.yaml; distlogd init prod --renew""")
    equal([settings(folder / "prod/node1")[key] for key in ("join.seeds", "join.bootstrapExpect")], ["a:8400,b:8400", "2"])


@check
def hints_name_steps_that_help(folder: pathlib.Path) -> None:
    true("--add" not in run(folder, "distlogd init . --servers a", 74, "not empty"), "--add cannot help here")
    run(folder, "distlogd init prod --servers a; distlogd init prod --renew")
    run(folder, "source prod/admin/context.sh; distlog-client cert revoke root", 74, "to the folder ca")
    run(folder, "source prod/admin/context.sh; distlog-client token mint --dev alice", 74, "user create")
    said = run(folder, "distlog-client cert revoke root --ca prod/ca/ca.pem", says="init --renew")
    true("entries: 2" in said and "warning" not in said, said)
    run(folder, "distlogd init prod --renew; cmp prod/ca/ca.crl prod/node1/ca.crl")


@check
def wrong_input_writes_nothing(folder: pathlib.Path) -> None:
    for words, cause in (
            ("--servers ,", "empty"), ("--servers a,A:1", "two servers"), ("--servers a,localhost", "cannot connect"),
            ("--servers 0.0.0.0", "not an address"), ("--servers 10.0.0.256", "not a host"), ("--servers a:0", "not a host"),
            ("--servers a --host a,DNS:b", "not a host"), ("--servers a:8080", "different ports"),
            ("--servers a,b,c,d,e,f,g,h,i,j", "9 servers"), ("--servers a --days 0", "--days"), ("--days 1", "need --servers"),
            ("--servers a --renew", "only one"), ("--add a --http-port 1", "needs --servers"),
            ("--servers a --ca ca.pem --days 1", "no effect")):
        run(folder, f"distlogd init prod {words}", 64, cause)
    run(folder, "distlogd init prod --renew", 74, "not a folder of")
    true(not (folder / "prod").exists(), "a folder was made")
    run(folder, "distlogd init prod --servers a,b; distlogd init dev; cp dev/certs/node1.pem prod/node2/server.pem")
    before = files(folder / "prod")
    run(folder, "distlogd init prod --servers c", 74, "not empty")
    true("copy prod/node2 there again" in run(folder, "distlogd init prod --add b", 64, "two servers"), "the hint")
    run(folder, "distlogd init prod --renew", 78, "node2/server.pem is not from the CA")
    run(folder, "mv prod/ca safe; trap 'mv safe prod/ca' EXIT; distlogd init prod --add c", 74, "prod/ca/ca.pem")
    equal(files(folder / "prod"), before)
    run(folder, "cat dev/certs/ca*.pem >both.pem; distlogd init own --servers a --ca both.pem", 78, "private key")
    run(folder, "distlogd init own --servers a --ca dev/certs/root.pem", 78, "not a CA")
    run(folder, "distlogd init own --servers a --ca dev/certs/ca.pem; distlogd init own --add b", says="common name node2")
    run(folder, "distlogd init own --renew", 78, "your own CA")


@check
def no_client_gets_the_name_or_certificate_of_another_by_accident(folder: pathlib.Path) -> None:
    run(folder, "distlogd init dev; distlogd init prod --servers a")
    for server in "dev", "prod/node1":
        equal(settings(folder / server)["tls.peerNames"].split(","), [f"node{n}" for n in range(1, 10)])
    for words, code, text in (("user:a --client", 64, "begin with user:"), ("token:a --client", 64, "or token:"),
                              ("node-shop", 64, "use --client")):
        run(folder, f"distlog-client cert create {words} --ca dev/certs/ca.pem", code, text)
    run(folder, "distlog-client cert create mailer --ca prod/ca/ca.pem", 64, "use --client")
    true("warning" not in run(folder, "distlog-client cert create mailer --client --ca prod/ca/ca.pem"), "a needless warning")
    run(folder, "distlog-client cert check prod/admin/root.pem --server", 10, "not issued for servers")


if __name__ == "__main__":
    checks.give_up_after(150)
    sys.exit(check.run_apart(manual.checkout, only=sys.argv[1:]))
