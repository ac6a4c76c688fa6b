"""A client in Python loads renewed certificates, CAs and tokens while it runs."""

import sys

import distlog
from harness import checks, servers
from harness.checks import equal, within
from harness.clients.pythonlibrary import connect, warnings
from harness.operations import sites
from harness.security import authority

check = checks.Checks()


@check
def a_certificate_is_used_when_its_key_has_come_too(server, ca):
    with connect(server) as client, warnings() as lines:
        reader, renewed = client.consume(client.produce("before")), ca.leaf("renewed")
        equal(next(reader).value, b"before")
        authority.replace(server.workspace.certificate("root").certificate, renewed.pem)
        within(10, lambda: (equal(client.who_am_i().subject, "root"), lines)[1], "a warning about the key")
        sites.put(server.workspace, root=renewed)
        within(10, lambda: client.who_am_i().subject == "renewed", "the new certificate is used")
        sites.put(server.workspace, root=ca.leaf("root"))
        within(10, lambda: client.who_am_i().subject == "root", "the third certificate is used")
        client.produce("after")
        equal(next(reader).value, b"after")
        reader.close()
        within(10, lambda: len(client._client._cluster._channels.get(server.address).connections) == 1,
               "the former connections are closed")


@check
def a_token_file_may_be_empty_while_it_is_renewed(server, _):
    def mint(name):
        return sites.run("distlog-client", "token", "mint", "--dev", name, "--ca", ca).splitlines()[0]
    ca = server.workspace.certificate("root").ca
    file = server.write("token", mint("alice"))
    server.kill()
    server.set({"auth.jwt.jwks": server.workspace.certificates / "tokens.jwks", "auth.jwt.issuer": "distlog-dev",
                "auth.jwt.audience": "distlog", "tls.clientAuth": "optional"})
    server.start()
    with distlog.Client(server.address, ca=ca, token_file=str(file)) as client:
        for token, subject in [(mint("alice"), "token:alice"), ("", "token:alice"), (mint("bob"), "token:bob")]:
            file.write_text(token)
            equal(client.who_am_i().subject, subject)


@check
def a_worker_goes_on_under_a_new_ca(server, _):
    with connect(server, timeout=120) as client, client.group("renewal", "default", start="latest") as member:
        server.kill()
        ca = authority.Authority("second")
        sites.put(server.workspace, ca, root=ca.leaf("root"), node1=ca.leaf("node1"))
        server.start()
        client.produce("renewed")
        equal(next(iter(member)).value, b"renewed")


def main():
    checks.give_up_after(120)
    with servers.Workspace() as workspace:
        ca = authority.Authority("first")
        sites.put(workspace, ca, root=ca.leaf("root"), node1=ca.leaf("node1"))
        return check.run(sites.Site(workspace).start(), ca, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
