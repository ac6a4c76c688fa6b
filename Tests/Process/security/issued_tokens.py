"""Access tokens and key sets as identity providers issue them. Usage: issued_tokens.py [check...]"""

import http.server
import json
import ssl
import sys
import threading
import time
import urllib.request
import uuid

from cryptography.hazmat.primitives.asymmetric import ec, rsa

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.operations.sites import RULES, Site
from harness.security.authority import Authority
from harness.security.issuers import CLAIMS, Key, key_set, who

check = checks.Checks()


class Provider(http.server.HTTPServer):
    """Serves a key set over HTTPS, in chunks."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.server.requests.append(self.path)
            body = self.server.body.encode()
            self.wfile.write(b"HTTP/1.1 %d X\r\ntransfer-encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n"
                             % (self.server.status, len(body), body))

    def __init__(self, workspace, body):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.body, self.status, self.requests = body, 200, []
        own, context = workspace.certificate("node2"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(own.certificate, own.key)
        self.socket = context.wrap_socket(self.socket, server_side=True)
        self.settings = {**CLAIMS, "auth.jwt.jwks": f"https://127.0.0.1:{self.server_port}/keys?p=a%20b", "auth.jwt.ca": own.ca}
        threading.Thread(target=self.serve_forever, daemon=True).start()


@check
def tokens_of_real_issuers_are_accepted(workspace):
    private = rsa.generate_private_key(65537, 2048)
    keys = [Key("a", "PS384", private), Key("b", "PS512", private), Key("c", "ES512", ec.generate_private_key(ec.SECP521R1()))]
    address = f"127.0.0.1:{clusters.free_ports(1)[0]}"
    site = Site(workspace, {"listen.http": address, "http.tls": "off"}, rules=RULES + "p,token:alice,*,produce,\n").start()
    large = keys[0].token(groups=[str(uuid.UUID(int=number)) for number in range(200)])
    for encoding in ("utf-8-sig", "utf-16"):
        file = site.write(encoding, key_set(*keys).replace("\n", "\r\n").encode(encoding))
        site.reload({**CLAIMS, "auth.jwt.jwks": file}, "keys for access tokens were reloaded")
        site.client("--token-file", site.write("token", f"{large}\r\n".encode(encoding)), "produce", "x", name="nobody")
    request = urllib.request.Request(f"http://{address}/v1/whoami", headers={"authorization": f"Bearer {large}"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
        equal(json.load(response)["subject"], "token:alice")
    now = int(time.time()) + 0.5
    for key in keys:
        equal(who(site, key.token(exp=now + 900, nbf=now)), "token:alice", key.public["alg"])
    for claims in ({"exp": now - 900}, {"nbf": now + 800}):
        equal(who(site, keys[0].token(**claims)), "UNAUTHENTICATED", claims)
    site.reload({"auth.jwt.jwks": None}, "keys for access tokens were reloaded")
    equal(who(site, large), "UNAUTHENTICATED", "a token after the setting was removed")


@check
def a_key_for_encryption_verifies_nothing(workspace):
    key, site = Key("a", key_ops=["encrypt"]), Site(workspace, CLAIMS)
    site.set({"auth.jwt.jwks": site.write("keys", key_set(key))})
    true("no key for signatures" in site.check(code=78), "check says why")
    site.write("keys", key_set(key, Key("b")))
    equal(who(site.start(), key.token()), "UNAUTHENTICATED")


@check
def keys_at_a_url_are_fetched_again_at_a_bounded_rate(workspace):
    old, new = Key("old"), Key("new")
    provider = Provider(workspace, key_set(old))
    site = Site(workspace, provider.settings).start()
    equal([who(site, old.token(jti=str(number))) for number in range(3)], ["token:alice"] * 3)
    equal(provider.requests, ["/keys?p=a%20b"])
    provider.body = key_set(new)
    forged = Key("forged").token()
    equal(who(site, forged), "UNAVAILABLE", "an unknown key, just after a fetch")

    def final(token):
        return within(30, lambda: (answer := who(site, token)) != "UNAVAILABLE" and answer or time.sleep(0.2), "a final answer")
    equal((final(new.token()), final(forged)), ("token:alice", "UNAUTHENTICATED"))
    equal(len(provider.requests), 2, "fetches")
    begun = time.monotonic()
    true(all(who(site, old.token()) != "token:alice" for _ in range(20)), "the withdrawn key is refused")
    true(len(provider.requests) <= 3 + (time.monotonic() - begun) / 10, f"{len(provider.requests)} fetches")


@check
def a_certificate_without_a_name_is_told_the_setting(workspace):
    site = Site(workspace, {"auth.subject": "san-uri"}).start()
    told = site.client("produce", "x", code=77)
    true("auth.subject" in told and "p, ," not in told, told)


@check
def a_provider_that_fails_raises_an_alarm(workspace):
    key = Key("a")
    provider = Provider(workspace, key_set(key))
    site = Site(workspace, provider.settings)
    for ca in (None, site.write("other.pem", Authority("other").pem)):
        site.set({"auth.jwt.ca": ca})
        true("unknown CA" in site.check(), "check tries the URL")
    true("auth.jwt.ca" in site.start().await_alarms("RELOAD_FAILED"), "the alarm names the setting")
    equal(who(site, key.token()), "UNAVAILABLE")
    site.reload(provider.settings, "keys for access tokens were reloaded")
    site.await_alarms()
    for status, body, words in ((302, "x", "status 302"), (200, "<html>", "not JSON"), (200, " " * (2**20 + 1), "more than")):
        provider.status, provider.body = status, body
        site.reload({}, "were not reloaded", words)
        equal(who(site, key.token()), "token:alice", "a token of the keys that were fetched before")
    equal(site.terminate(), 0)
    site.set({"auth.jwt.jwks": provider.settings["auth.jwt.jwks"].replace("https", "http")})
    true("with TLS" in site.check(code=78), "plain HTTP is refused")


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
