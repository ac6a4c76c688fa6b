"""Keys as AWS's SDKs find them, and the proxy. A real store judges the keys, and mocks on loopback hand them out."""

# ci:

import json
import os
import shutil
import ssl
import subprocess
import sys

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.bucket.buckets import KEY, SECRET, credentials_text
from harness.bucket.keyservices import ROLE, ROLES, KeyServices
from harness.bucket.storechecks import RIGHTS, isolate, run
from harness.checks import equal, true, within
from harness.links.forwardproxy import ForwardProxy
from harness.security import authority
from harness.storage import ext4

check = checks.Checks()


def run_without_file(workspace, bucket, services, origin, environment, **options):
    secrets = [*services.key[1:], services.token]
    output = run(workspace, bucket, environment=environment, credentials=None, hides=secrets, **options)
    true(origin in output, f"{output!r} does not name {origin!r}")


def signers(requests):
    return {request.headers["authorization"].split("Credential=")[1].split("/")[0] for request in requests}


@check
def variables_supply_the_key_and_the_region_unless_there_is_a_key_file(workspace, store, services):
    bucket = store.bucket()
    variables = dict(zip(("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"), services.key, strict=True))
    run_without_file(workspace, bucket, services, "from the variable AWS_ACCESS_KEY_ID", variables)
    equal(signers(bucket.proxy.requests), {services.key[0]})
    variables["AWS_REGION"] = "eu-west-1"
    run_without_file(workspace, bucket, services, "(environment AWS_REGION)", variables, code=78, says="not eu-west-1")
    bucket.proxy.requests.clear()
    true("in bucket.credentials" in run(workspace, bucket, environment=variables), "the file is not named")
    equal(signers(bucket.proxy.requests), {KEY})


@check
def a_profile_supplies_the_key_or_assumes_a_role_at_the_store(workspace, store, services):
    bucket, home = store.bucket(), workspace.path / "home"
    (home / ".aws").mkdir(parents=True)
    (home / ".aws/credentials").write_text(credentials_text())
    (home / ".aws/config").write_text(
        f"[profile role]\nrole_arn = {ROLE}\nsource_profile = default\n[profile sso]\nsso_session = a\n"
        "[profile unused]\ncredential_process = /bin/key\n  --quiet\n")
    variables = {"HOME": str(home), "AWS_ENDPOINT_URL_STS": f"https://127.0.0.1:{store.port}"}
    run_without_file(workspace, bucket, services, f"(role {ROLE}, by the profile default in {home}",
                     variables | {"AWS_PROFILE": "role"})
    true(KEY not in signers(bucket.proxy.requests), "the role's key was not used")
    run_without_file(workspace, bucket, services, f"from the profile default in {home}", variables)
    run(workspace, bucket, 78, "has sso_session", environment=variables | {"AWS_PROFILE": "sso"}, credentials=None)


@check
def the_proxy_leads_to_the_store_and_sts_but_not_to_a_container_endpoint(workspace, store, services):
    bucket, token_file = store.bucket(), workspace.path / "token"
    with ForwardProxy() as proxy:
        variables = services.web_identity(token_file) | {"no_proxy": "*"}
        run_without_file(workspace, bucket, services, f"web identity {token_file}", variables, proxy=proxy.url)
        equal(set(proxy.requests), {("POST", services.server_port), ("CONNECT", bucket.proxy.port)})
        proxy.requests.clear()
        variables = services.container() | {"http_proxy": proxy.url}
        run_without_file(workspace, bucket, services, f"container endpoint {services.url}", variables, proxy=proxy.url)
        equal(set(proxy.requests), {("CONNECT", bucket.proxy.port)})


@check
def an_https_proxy_is_trusted_by_bucket_ca_beside_the_systems_cas(workspace, store, services):
    bucket, issuer = store.bucket(), authority.Authority("the CA of the proxy")
    leaf, own, both = issuer.leaf("proxy"), workspace.path / "proxy-ca.pem", workspace.path / "both.pem"
    (workspace.path / "proxy.pem").write_bytes(leaf.pem + leaf.key_pem)
    own.write_bytes(issuer.pem)
    both.write_bytes(store.ca.read_bytes() + issuer.pem)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(workspace.path / "proxy.pem")
    with ForwardProxy(tls) as proxy:
        run(workspace, bucket, 78, "add the proxy's CA to bucket.ca", proxy=proxy.url)
        run(workspace, bucket, 78, "bucket.ca needs the store's CA", proxy=proxy.url, ca=own)
        variables = services.web_identity(workspace.path / "token")
        run_without_file(workspace, bucket, services, "web identity", variables, proxy=proxy.url, ca=both)
        true(("POST", services.server_port) in proxy.requests, "STS was not asked through the proxy")
        # The mock of STS stands in for a store without TLS.
        run(workspace, bucket, 78, "the store answers 401", url=f"{services.url}/logs", proxy=proxy.url, ca=own)
        if not ext4.namespace_possible(workspace.path):
            print("NOT TRIED: a proxy that the system trusts, because there are no mount namespaces")
            return
        system = subprocess.check_output(["curl-config", "--ca"], text=True).strip()
        run(workspace, bucket, proxy=proxy.url,
            wrapper=[*ext4.namespace(), "sh", "-c", 'mount --bind "$0" "$1" && shift && exec "$@"', own, system])


@check
def a_proxys_refusal_has_its_remedy_and_only_a_transient_one_is_repeated(workspace, store, services):
    bucket, variables = store.bucket(), services.web_identity(workspace.path / "token")
    with ForwardProxy() as proxy:
        for status, says, options in (
                (407, "without a password", {}), (403, "allow CONNECT", {}),
                (407, "without a password", {"url": f"{services.url}/logs", "ca": None}),
                (407, "without a password", {"environment": variables, "credentials": None})):
            proxy.refusals = [status] * 2
            run(workspace, bucket, 78, says, proxy=proxy.url, **options)
            equal(proxy.refusals, [status], "the refusals that are left")
        proxy.refusals = [502, 503]
        run(workspace, bucket, proxy=proxy.url)


@check
def a_source_of_keys_is_asked_again_after_a_broken_handshake(workspace, store, _):
    bucket, sts, config = store.bucket(), store.bucket(), workspace.path / "config"
    config.write_text(f"{credentials_text()}role_arn = {ROLE}\nsource_profile = default\n")
    variables = {"AWS_CONFIG_FILE": str(config), "AWS_ENDPOINT_URL_STS": f"https://127.0.0.1:{sts.proxy.port}"}
    sts.proxy.broken_handshakes = 2
    run(workspace, bucket, environment=variables, credentials=None)
    equal([request.status for request in sts.proxy.requests], [200], "the answers of STS")


@check
def a_refused_token_is_reported_and_not_shown(workspace, store, services):
    variables = services.web_identity(workspace.path / "token")
    (workspace.path / "token").write_text("a.stale.token")
    run(workspace, store.bucket(), 78, "400 InvalidIdentityToken", ["a.stale.token"], variables, credentials=None)


@check
def the_instance_is_asked_only_if_the_configuration_says_so(workspace, store, services):
    bucket, variables = store.bucket(), {"AWS_EC2_METADATA_SERVICE_ENDPOINT": services.url}
    services.requests.clear()
    run(workspace, bucket, 78, "set bucket.instanceRole to on", environment=variables, credentials=None)
    equal(services.requests, [])
    run_without_file(workspace, bucket, services, f"instance's role at {services.url}", variables, instance_role="on")
    equal(services.requests, [("PUT", "/latest/api/token"), ("GET", ROLES), ("GET", ROLES + "distlog")])


@check
def a_server_renews_its_key_with_a_new_token_and_a_restore_finds_a_key_too(workspace, store, services):
    bucket, token_file = store.bucket(), workspace.path / "token"
    cluster = clusters.Cluster(workspace, 1, 1, flags=[*bucket.flags(credentials=None, interval="100ms"), "--log-level", "trace"])
    (node,), first = cluster.nodes, services.key
    node.wrapper = ["env", *map("=".join, services.web_identity(token_file).items())]

    def status():
        return json.loads(cluster.client("-o", "json", "bucket", "status"))

    def upload(value):
        cluster.client("produce", value)
        within(15, lambda: status()["state"] == "current", "the record is uploaded")
    services.is_down, services.lifetime = True, 2
    cluster.start()
    within(15, lambda: "no new key from STS" in status().get("detail", ""), "the status names STS")
    services.is_down = False
    upload("first")
    authority.replace(token_file, b"the.next.token")
    services.token, services.key = "the.next.token", store.session(*RIGHTS)
    within(15, lambda: services.key[0] in signers(list(bucket.proxy.requests)), "the next key is in use")
    upload("second")
    equal(node.terminate(), 0, "the exit code")
    secrets = [SECRET, services.token, *first[1:], *services.key[1:]]
    equal([text for text in secrets if text in node.log()], [], "secrets in the log")

    shutil.rmtree(node.data)
    variables = {"AWS_EC2_METADATA_SERVICE_ENDPOINT": services.url}
    with ForwardProxy() as proxy:
        flags = bucket.flags(credentials=None, instance_role="on", proxy=proxy.url, dialect="aws")
        subprocess.run([servers.program("distlogd"), "restore", "--from-bucket", "--data", node.data, *flags],
                       check=True, timeout=checks.HANG, env=os.environ | variables)
        equal(set(proxy.requests), {("CONNECT", bucket.proxy.port)})
    equal([value for _, value in clusters.read_all(cluster.start().leader())], [b"first", b"second"])


if __name__ == "__main__":
    checks.give_up_after(150)
    with servers.Workspace() as folder, buckets.Store(folder, tls=True) as started:
        isolate(folder)
        with KeyServices(started.session(*RIGHTS)) as mocks:
            sys.exit(check.run(folder, started, mocks, only=sys.argv[1:]))
