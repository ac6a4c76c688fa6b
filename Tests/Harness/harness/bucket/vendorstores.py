"""Faults for a `bucketproxy.Proxy` that make its store behave as the documents of a vendor say."""

import hashlib
import hmac

from harness import testclock
from harness.bucket import buckets


def error(status, code, message=""):
    return status, {}, f"<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode()


def needs_checksums(request, forward):
    """S3 with Object Lock and a default retention."""
    if request.method == "PUT" and "content-md5" not in request.headers:
        return error(400, "InvalidRequest", "Content-MD5 is required for Put Object requests with Object Lock parameters")
    return forward()


def one_write_a_second():
    """Cloudflare's R2."""
    written = {}

    def fault(request, forward):
        if request.method == "PUT":
            if testclock.now() < written.get(request.name, -1) + 1:
                return error(429, "TooManyRequests")
            written[request.name] = testclock.now()
        return forward()
    return fault


def google(request, forward):
    """Google's store: it ignores If-None-Match, and its own condition needs its own signature, without headers of AWS."""
    headers = request.headers
    if not any(name.startswith("x-goog-") for name in headers):
        return forward(without="if-none-match")
    if any(name.startswith("x-amz-") for name in headers):
        return error(400, "ExcessHeaderValues")
    if headers["authorization"] != _google_authorization(request):
        return error(403, "SignatureDoesNotMatch")
    headers.pop("if-none-match", None)
    if headers.pop("x-goog-if-generation-match", None) == "0":
        headers["if-none-match"] = "*"
    for name in "date", "content-sha256":
        headers[f"x-amz-{name}"] = headers.pop(f"x-goog-{name}")
    return forward(without="authorization")


def _google_authorization(request):
    signed = {name: value for name, value in sorted(request.headers.items())
              if name not in ("authorization", "accept", "user-agent", "content-length")}
    path, _, query = request.target.partition("?")
    names, stamp = ";".join(signed), signed["x-goog-date"]
    canonical = [request.method.replace("LIST", "GET"), path, query, *map(":".join, signed.items()), "", names,
                 signed["x-goog-content-sha256"]]
    digest = hashlib.sha256("\n".join(canonical).encode()).hexdigest()
    scope, signature = f"{stamp[:8]}/{buckets.REGION}/storage/goog4_request", f"GOOG4{buckets.SECRET}".encode()
    for text in *scope.split("/"), f"GOOG4-HMAC-SHA256\n{stamp}\n{scope}\n{digest}":
        signature = hmac.digest(signature, text.encode(), "sha256")
    return f"GOOG4-HMAC-SHA256 Credential={buckets.KEY}/{scope}, SignedHeaders={names}, Signature={signature.hex()}"
