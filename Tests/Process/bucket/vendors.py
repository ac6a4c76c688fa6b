"""What stores differ in: locks, checksums, conditions and rates. MinIO has the locks, and the proxy plays the other vendors."""

# ci:

import base64
import hashlib
import json
import sys

from harness import checks, clusters, servers
from harness.bucket import buckets, vendorstores
from harness.bucket.storechecks import of, run
from harness.bucket.vendorstores import error
from harness.checks import equal, true, within

check = checks.Checks()


def upload(workspace, flags):
    """Lets a new server claim a prefix and make a restore point."""
    cluster = clusters.Cluster(workspace, 1, 1, flags=flags).start()
    cluster.client("produce", "a record")
    within(15, lambda: json.loads(cluster.client("-o", "json", "bucket", "status"))["state"] == "current", "an upload")
    cluster.client("bucket", "verify")
    cluster.discard()


@check
def a_bucket_with_a_default_retention_takes_uploads_and_keeps_what_is_deleted(workspace, store):
    rule = (b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
            b"<Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>")
    store.must("PUT", "/locked", b"", {"x-amz-bucket-object-lock-enabled": "true"})
    store.must("PUT", "/locked?object-lock", rule, {"content-md5": base64.b64encode(hashlib.md5(rule).digest()).decode()})
    bucket = store.bucket()
    url = f"http://127.0.0.1:{bucket.proxy.port}/locked/prefix"
    bucket.proxy.inject(vendorstores.needs_checksums)
    true("checksum" not in run(workspace, bucket, url=url), "the store has not proven that it compares checksums")
    versions = store.must("GET", "/locked?versions")
    equal((versions.count(b"<Version>"), versions.count(b"<DeleteMarker>")), (1, 1), "versions and markers after a check")
    upload(workspace, bucket.flags(url=url, interval="100ms"))


@check
def a_check_of_an_owned_prefix_fails_if_uploads_would(workspace, store):
    bucket = store.bucket()
    bucket.put("owners/1", b"an owner")
    for method, answer, says in [
            ("GET", error(403, "AccessDenied", "Not authorized to perform: kms:Decrypt"), "rights kms:GenerateDataKey"),
            ("PUT", error(400, "XMinioAdminBucketQuotaExceeded"), "raise the bucket's quota")]:
        bucket.proxy.inject(lambda *_, answer=answer: answer,
                            lambda request, method=method: request.method == method and request.name != "owners/1")
        run(workspace, bucket, 78, says)
    equal(list(bucket.list()), ["owners/1"])


@check
def a_store_that_ignores_checksums_is_reported_and_keeps_no_probe(workspace, store):
    bucket = store.bucket()
    bucket.proxy.inject(lambda _, forward: forward(without="content-md5"), of("PUT"))
    run(workspace, bucket, says="read each upload back in full")
    equal(bucket.list(), {})


@check
def the_store_of_google_gets_its_own_signature_and_condition(workspace, store):
    bucket = store.bucket()
    bucket.proxy.inject(vendorstores.google)
    run(workspace, bucket, 78, "set bucket.dialect to google")
    run(workspace, bucket, dialect="google")
    upload(workspace, bucket.flags(dialect="google", interval="100ms"))


@check
def a_second_write_of_a_name_waits_for_r2(workspace, store):
    bucket = store.bucket()
    bucket.proxy.inject(vendorstores.one_write_a_second())
    run(workspace, bucket)
    writes = [request.status for request in bucket.proxy.requests if request.method == "PUT"]
    equal([status for status in writes if status != 429], [200, 412, 400])


@check
def an_error_in_the_body_of_a_200_is_repeated(workspace, store):
    bucket, failed = store.bucket(), set()

    def fail_once(request, forward):
        if request.method in {"GET", *failed}:
            return forward()
        failed.add(request.method)
        return error(200, "InternalError")
    bucket.proxy.inject(fail_once)
    run(workspace, bucket)
    equal((failed, bucket.list()), ({"LIST", "PUT", "DELETE"}, {}), "failed requests, and objects")


if __name__ == "__main__":
    checks.give_up_after(150)
    with servers.Workspace() as folder, buckets.Store(folder) as started:
        sys.exit(check.run(folder, started))
