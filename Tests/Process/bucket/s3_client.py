"""The S3 client against a real store, through `distlogd check` and a running server."""

# ci:
# long:

import json
import os
import re
import subprocess
import sys

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.bucket.buckets import KEY, SECRET, credentials_text
from harness.bucket.storechecks import RIGHTS, of, run
from harness.checks import equal, true, within
from harness.security import authority
from harness.storage import faults

check = checks.Checks()
IS_BRIEF = checks.scaled(True, False)


@check
def requests_are_signed_as_documented_and_share_a_connection(workspace, store):
    # The example "GET Object" of S3's reference checks the signer with which the requests are compared.
    example = {"host": "examplebucket.s3.amazonaws.com", "range": "bytes=0-9", "x-amz-date": "20130524T000000Z",
               "x-amz-content-sha256": "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"}
    equal(buckets.authorization("GET", "/test.txt", example, secret="wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY")[-64:],
          "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41")
    bucket = store.bucket("a b+c/ü&<'=~%")
    bucket.put("owners/1", b"an owner")
    before = bucket.contents()
    run(workspace, bucket)
    for request in bucket.proxy.requests:
        signed = {name: value for name, value in request.headers.items()
                  if name not in ("authorization", "accept", "user-agent", "content-length")}
        expected = buckets.authorization(request.method.replace("LIST", "GET"), request.target, signed)
        equal(request.headers["authorization"], expected)
    equal([request.status for request in bucket.proxy.requests], [200, 200, 200, 200, 206, 412, 204, 400, 200, 200, 200, 200])
    equal((bucket.proxy.connections, bucket.contents()), (1, before), "connections, and the contents of an owned prefix")


@check
def the_host_or_the_path_names_the_bucket(workspace, store):
    bucket = store.bucket()
    url = f"https://{buckets.NAME}.localhost:{bucket.proxy.port}/{bucket.prefix}/"
    run(workspace, bucket, url=url, style="host")
    equal((bucket.proxy.count("PUT"), bucket.list()), (3, {}), "writes, and what is left of them")
    if IS_BRIEF:
        return
    run(workspace, bucket, 78, "bucket.style", url=url)
    run(workspace, bucket, 78, "names a bucket", url=f"https://127.0.0.1:{store.port}")
    run(workspace, bucket, 78, "create the bucket", url=f"https://127.0.0.1:{store.port}/other/prefix")


@check
def a_wrong_setting_is_named(workspace, store):
    bucket = store.bucket()
    run(workspace, bucket, 78, "bucket.region", region="eu-west-1")
    run(workspace, bucket, 78, "check bucket.ca", ca=None)
    run(workspace, bucket, 78, "bucket.credentials", url=bucket.url.replace("//", f"//{KEY}:{SECRET}@"))
    if IS_BRIEF:
        return
    run(workspace, bucket, 78, "check bucket.ca", url=f"https://other.localhost:{store.port}/logs")
    run(workspace, bucket, 78, "must have the endpoint", url="s3://logs/prod")
    run(workspace, bucket, 78, "existing file", credentials=credentials_text())
    run(workspace, bucket, 78, "0% to 100%", local_bytes="101%")
    for text, says in [
            (credentials_text(key="nobody"), "aws_access_key_id"),
            (credentials_text(secret=SECRET + "x"), "aws_secret_access_key"),
            (f"{KEY}:{SECRET}", "needs a line"), (credentials_text() + credentials_text(key="b"), "line 5"),
            ("".join(credentials_text().replace("default", name) for name in "ab"), "2 profiles")]:
        bucket.credentials.write_text(text)
        run(workspace, bucket, 78, says)


@check
def credentials_are_read_as_people_save_them(workspace, store):
    bucket, other = store.bucket(), credentials_text("other").replace("default", "other")
    for content in [(other + credentials_text()).replace("\n", "  ; a comment\r\n").encode("utf-16"),
                    credentials_text().replace("default", "profile backup").encode("utf-8-sig"),
                    f"# a comment\nexport AWS_ACCESS_KEY_ID=\"{KEY}\"\nexport AWS_SECRET_ACCESS_KEY='{SECRET}'".encode()
                    ][:checks.scaled(1, 3)]:
        bucket.credentials.write_bytes(content)
        run(workspace, bucket, direct=True)


@check
def a_session_works_and_each_missing_right_is_named(workspace, store):
    bucket = store.bucket()
    for lacking in checks.scaled(["s3:DeleteObject"], [*sorted(RIGHTS), ""]):
        key, secret, token = store.session(*RIGHTS - {lacking})
        bucket.credentials.write_text(credentials_text(key, secret, token))
        run(workspace, bucket, 78 if lacking else 0, lacking, hides=[secret, token[:40]])
    if IS_BRIEF:
        return
    body = f"<Error><Code>ExpiredToken</Code><Message>{token}</Message><Token-0>{token}</Token-0></Error>".encode()
    bucket.proxy.inject(lambda *_: (400, {}, body))
    run(workspace, bucket, 78, "aws_session_token", hides=[token[:40]])


@check
def transient_errors_are_repeated(workspace, store):
    bucket = store.bucket()
    errors = [(503, b"SlowDown"), (409, b"ConditionalRequestConflict"), (400, b"RequestTimeout")]
    answers = [(status, {}, b"<Error><Code>%s</Code></Error>" % code) for status, code in errors]
    bucket.proxy.broken_handshakes = 1
    bucket.proxy.inject(lambda *_: answers.pop(), of("PUT"), times=3)
    run(workspace, bucket)
    equal((answers, bucket.proxy.broken_handshakes), ([], 0), "errors that were not sent")
    if IS_BRIEF:
        return
    bucket.proxy.refuse(503, "SlowDown")
    run(workspace, bucket, 69, "503 SlowDown")
    equal(bucket.proxy.faults, 3 + 4)
    bucket.proxy.hang()
    run(workspace, bucket, 69, "too slow")


@check
def a_wrong_clock_is_reported_and_does_no_harm(workspace, store):
    library = faults.compile_library(workspace.path, servers.REPOSITORY / "Tests/Support/Probes/clock.c")
    (workspace.path / "clock").write_bytes((3600).to_bytes(8, sys.byteorder))
    run(workspace, store.bucket(), says="s ahead of the store's",
        environment={"LD_PRELOAD": str(library), "DISTLOG_CLOCK_FILE": str(workspace.path / "clock")})


@check
def an_unfit_store_is_refused(workspace, store):
    bucket, elsewhere = store.bucket(), store.bucket()
    for header in "Range", "If-None-Match":
        bucket.proxy.inject(lambda _, forward, header=header: forward(without=header.lower()))
        run(workspace, bucket, 78, f"ignores {header}")
    for status, method in checks.scaled([(502, "GET")], [(502, "GET"), (200, "LIST")]):
        bucket.proxy.inject(lambda *_, status=status: (status, {}, bytes(9 << 20)), of(method))
        run(workspace, bucket, 69, f"answers {status} with more than")
    if IS_BRIEF:
        return
    bucket.proxy.inject(lambda _, forward: (206, {"content-range": "bytes 0-9/22"}, forward()[2]),
                        lambda request: "range" in request.headers)
    run(workspace, bucket, 69, "another range")
    bucket.proxy.inject(lambda _, forward: (200, {}, forward()[2][:-5]), of("LIST"))
    run(workspace, bucket, 78, "no sorted list")
    bucket.proxy.refuse(301, "PermanentRedirect", {"location": elsewhere.url, "x-amz-bucket-region": "eu-west-1"})
    run(workspace, bucket, 78, "the bucket is in eu-west-1")
    equal((elsewhere.proxy.connections, bucket.list()), (0, {}), "redirected connections, and objects")


@check
def an_empty_page_does_not_end_a_list(workspace, store):
    bucket = store.bucket()
    for name in "owners/1", "owners/2":
        bucket.put(name, b"an owner")
    bucket.proxy.inject(lambda _, forward: (200, {}, re.sub(b"<Contents>.*</Contents>", b"", forward(query="&max-keys=1")[2])),
                        of("LIST"), times=1)
    run(workspace, bucket)
    read = {request.name for request in bucket.proxy.requests if request.method == "GET"}
    equal({name for name in read if not name.startswith("check-")}, {"owners/2"})


@check
def a_server_takes_new_keys_and_stops_while_the_store_hangs(workspace, store):
    bucket = store.bucket()
    bucket.credentials.write_text(credentials_text(secret=SECRET + "x"))
    cluster = clusters.Cluster(workspace, 1, 1, flags=[*bucket.flags(interval="100ms"), "--log-level", "trace"]).start()
    (node,), values, proxy = cluster.nodes, [], bucket.proxy

    def status():
        return json.loads(cluster.client("-o", "json", "bucket", "status"))

    def upload(count=1):
        new = [os.urandom(50_000).hex().encode() for _ in range(count)]
        values.extend(new)
        cluster.client("produce", text=b"\n".join(new))
        within(15, lambda: status()["state"] == "current", "the records are uploaded")
    within(15, lambda: "aws_secret_access_key" in status()["detail"], "the status names the wrong key")
    authority.replace(bucket.credentials, credentials_text().encode())
    upload(25)
    bucket.credentials.write_text("[default]\n")
    proxy.lose_answers(only=lambda request: request.method == "PUT" and request.name.startswith("packs/"), times=1)
    upload()
    true(any(request.status == 412 and request.name.startswith("packs/") for request in proxy.requests), "no PUT was repeated")
    bucket.credentials.write_text(credentials_text())
    with proxy.hang():
        cluster.client("produce", "not uploaded")
        within(15, lambda: proxy.hanging, "a request hangs")
        equal(node.terminate(), 0, "the exit code")
    true(SECRET not in node.log() and "too slow" not in node.log(), "the log has the secret, or a request has timed out")

    proxy.inject(lambda request, forward: forward(without="range", query="&max-keys=1" * (request.method == "LIST")))
    node.data, proxy.broken_handshakes = workspace.path / "restored", 1
    subprocess.run([servers.program("distlogd"), "restore", "--from-bucket", "--data", node.data, *bucket.flags()],
                   check=True, timeout=checks.HANG)
    true(any("start-after=" in request.target for request in proxy.requests), "no list had pages")
    true([value for _, value in clusters.read_all(cluster.start().leader())] == values, "the records differ without ranges")


if __name__ == "__main__":
    checks.give_up_after(150)
    with servers.Workspace() as folder, buckets.Store(folder, tls=True) as started:
        sys.exit(check.run(folder, started))
