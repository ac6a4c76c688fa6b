"""A real S3 store on loopback, MinIO, and prefixes in it for servers."""

import contextlib
import hashlib
import hmac
import http.client
import itertools
import json
import os
import shutil
import ssl
import subprocess
import time
import urllib.parse
from xml.etree import ElementTree

from harness import checks, clusters, servers
from harness.bucket import bucketproxy
from harness.security import authority

KEY, SECRET, REGION, NAME = "distlog", "a-secret/of+the-tests", "us-east-1", "logs"


def authorization(method, target, headers, key=KEY, secret=SECRET, service="s3"):
    """AWS Signature Version 4 of all `headers`, whose names are in lower case."""
    path, _, query = target.partition("?")
    query = urllib.parse.urlencode(sorted(urllib.parse.parse_qsl(query, True)), quote_via=urllib.parse.quote)
    names, stamp = ";".join(sorted(headers)), headers["x-amz-date"]
    canonical = [method, urllib.parse.quote(urllib.parse.unquote(path)), query,
                 *(f"{name}:{headers[name]}" for name in sorted(headers)), "", names, headers["x-amz-content-sha256"]]
    digest = hashlib.sha256("\n".join(canonical).encode()).hexdigest()
    scope, signature = f"{stamp[:8]}/{REGION}/{service}/aws4_request", f"AWS4{secret}".encode()
    for text in *scope.split("/"), f"AWS4-HMAC-SHA256\n{stamp}\n{scope}\n{digest}":
        signature = hmac.digest(signature, text.encode(), "sha256")
    return f"AWS4-HMAC-SHA256 Credential={key}/{scope}, SignedHeaders={names}, Signature={signature.hex()}"


def credentials_text(key=KEY, secret=SECRET, token=""):
    text = f"[default]\naws_access_key_id = {key}\naws_secret_access_key = {secret}\n"
    return text + f"aws_session_token = {token}\n" if token else text


class Store:
    """A MinIO process with one bucket. Use it with `with`. Without the program, the script ends as not tried."""

    def __init__(self, workspace, tls=False):
        self.program = shutil.which("minio") or shutil.which(servers.REPOSITORY / ".tools/minio/bin/minio")
        if not self.program:
            print("NOT TRIED: there is no S3 store; `make test-bucket` installs one")
            raise SystemExit(0)
        (self.port,) = clusters.free_ports(1)
        self.folder = workspace.path / f"store{self.port}"
        self.folder.mkdir()
        self.scheme, self.ca, self.server_tls = "https" if tls else "http", None, None
        self.proxies, self._numbers = [], itertools.count(1)
        if tls:
            issuer = authority.Authority("the CA of the store")
            leaf, self.ca = issuer.leaf("store", host=f"{NAME}.localhost"), self.folder / "ca.pem"
            for name, text in ("ca.pem", issuer.pem), ("public.crt", leaf.pem), ("private.key", leaf.key_pem):
                (self.folder / name).write_bytes(text)
            self.server_tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            self.server_tls.load_cert_chain(self.folder / "public.crt", self.folder / "private.key")

    def __enter__(self):
        environment = {
            "PATH": os.environ["PATH"], "HOME": self.folder, "MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET,
            "MINIO_SITE_REGION": REGION, "MINIO_DOMAIN": "localhost", "MINIO_UPDATE": "off", "MINIO_CALLHOME_ENABLE": "off",
            "MINIO_BROWSER": "off", "MINIO_SCANNER_SPEED": "slowest", "MINIO_CI_CD": "on"}
        with open(self.folder / "log", "wb") as log:
            self.process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", self.program, "server", "--address", f"127.0.0.1:{self.port}",
                 "--certs-dir", self.folder, self.folder / "data"],
                env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

        def is_ready():
            checks.true(self.process.poll() is None, f"MinIO has ended: {(self.folder / 'log').read_text()}")
            with contextlib.suppress(OSError):
                return self.ask("GET", "/minio/health/cluster")[0] == 200 and self.ask("PUT", f"/{NAME}")[0] in (200, 409)
        checks.within(30, is_ready, "MinIO has a bucket")
        return self

    def __exit__(self, *_):
        for proxy in self.proxies:
            proxy.close()
        self.process.kill()
        self.process.wait()

    def bucket(self, prefix=None, host="127.0.0.1"):
        """A new prefix, with a proxy on `host`."""
        return Bucket(self, prefix or f"cluster{next(self._numbers)}", host)

    def connect(self):
        if not self.ca:
            return http.client.HTTPConnection("127.0.0.1", self.port, timeout=checks.HANG)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.ca)
        return http.client.HTTPSConnection("127.0.0.1", self.port, timeout=checks.HANG, context=context)

    def ask(self, method, target, body=b"", headers=None, service="s3"):
        """Signs and sends a request. Returns the status, the headers and the body."""
        headers = {"host": f"127.0.0.1:{self.port}", "x-amz-date": time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()),
                   "x-amz-content-sha256": hashlib.sha256(body).hexdigest(), **(headers or {})}
        headers["authorization"] = authorization(method, target, headers, service=service)
        with contextlib.closing(self.connect()) as connection:
            return bucketproxy.exchange(connection, method, target, body, headers)

    def must(self, method, target, *arguments):
        status, _, body = self.ask(method, target, *arguments)
        checks.true(status < 300, f"{method} {target} is answered with {status}: {body[:300]}")
        return body

    def session(self, *actions):
        """The key, secret and token of a session with only these rights."""
        policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": actions, "Resource": ["arn:aws:s3:::*"]}]}
        form = urllib.parse.urlencode({"Action": "AssumeRole", "Version": "2011-06-15", "Policy": json.dumps(policy)}).encode()
        xml = ElementTree.fromstring(self.must("POST", "/", form, {"content-type": "application/x-www-form-urlencoded"}, "sts"))
        return [xml.findtext(f".//{{*}}{name}") for name in ("AccessKeyId", "SecretAccessKey", "SessionToken")]


class Bucket:
    """A prefix. Servers reach it through `proxy`. The methods ask the store itself, with names that are relative to it."""

    def __init__(self, store, prefix, host):
        self.store, self.prefix, self.proxy = store, prefix, bucketproxy.Proxy(store, f"/{NAME}/{prefix}/", host)
        store.proxies.append(self.proxy)
        self._path = urllib.parse.quote(f"/{NAME}/{prefix}")
        self.url = f"{store.scheme}://{host}:{self.proxy.port}{self._path}"
        self.direct_url = f"{store.scheme}://127.0.0.1:{store.port}{self._path}"
        self.credentials = store.folder / f"credentials{len(store.proxies)}"
        self.credentials.write_text(credentials_text())

    def another_proxy(self):
        return self.store.bucket(self.prefix)

    def settings(self, direct=False, **more):
        found = {"url": self.direct_url if direct else self.url, "credentials": self.credentials, "ca": self.store.ca, **more}
        return {name: str(value) for name, value in found.items() if value is not None}

    def flags(self, **settings):
        return [word for name, value in self.settings(**settings).items()
                for word in (f"--bucket-{name.replace('_', '-')}", value)]

    def get(self, name, missing_ok=False):
        target = f"{self._path}/{urllib.parse.quote(name)}"
        if not missing_ok:
            return self.store.must("GET", target)
        status, _, data = self.store.ask("GET", target)
        checks.true(status in (200, 404), f"GET {name} has the status {status}")
        return data if status == 200 else b""

    def put(self, name, data):
        self.store.must("PUT", f"{self._path}/{urllib.parse.quote(name)}", bytes(data))

    def delete(self, name):
        self.store.must("DELETE", f"{self._path}/{urllib.parse.quote(name)}")

    def list(self, prefix=""):
        """The size of each object."""
        return {name: int(entry.findtext("{*}Size")) for name, entry in self._entries(prefix)}

    def contents(self):
        """The ETag and the time of each object."""
        return {name: (entry.findtext("{*}ETag"), entry.findtext("{*}LastModified")) for name, entry in self._entries("")}

    def _entries(self, prefix):
        query = {"list-type": 2, "prefix": f"{self.prefix}/{prefix}"}
        while True:
            page = ElementTree.fromstring(self.store.must("GET", f"/{NAME}?{urllib.parse.urlencode(query)}"))
            for entry in page.iterfind("{*}Contents"):
                yield entry.findtext("{*}Key").removeprefix(f"{self.prefix}/"), entry
            if page.findtext("{*}IsTruncated") != "true":
                return
            query["continuation-token"] = page.findtext("{*}NextContinuationToken")
