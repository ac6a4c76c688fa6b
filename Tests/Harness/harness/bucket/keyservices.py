"""Mocks on loopback of the services that hand out AWS keys: STS, a container endpoint, and an instance's metadata service."""

import http.server
import json
import threading
import time
import urllib.parse

from harness import testclock

ROLE = "arn:aws:iam::123456789012:role/distlog"
ROLES = "/latest/meta-data/iam/security-credentials/"


class KeyServices(http.server.ThreadingHTTPServer):
    """All three on one port. They issue `key`, from `buckets.Store.session`, to whoever shows `token`. Use it with `with`."""

    def __init__(self, key):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.key, self.token, self.lifetime, self.is_down = key, "a.web+token", 3600, False
        self.requests = []  # the method and the path of each

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def web_identity(self, token_file):
        """The variables of a pod whose service account has a role."""
        token_file.write_text(self.token)
        return {"AWS_ENDPOINT_URL_STS": self.url, "AWS_ROLE_ARN": ROLE, "AWS_WEB_IDENTITY_TOKEN_FILE": str(token_file)}

    def container(self):
        return {"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{self.url}/container", "AWS_CONTAINER_AUTHORIZATION_TOKEN": self.token}

    def answer(self, method, path, headers, body):
        self.requests.append((method, path))
        if self.is_down:
            return 500, ""
        expiration = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(testclock.date() + self.lifetime))
        fields = {"AccessKeyId": self.key[0], "SecretAccessKey": self.key[1], "Expiration": expiration}
        document = json.dumps({**fields, "Token": self.key[2]})
        if (method, path) == ("POST", "/"):
            return self._assume_role(dict(urllib.parse.parse_qsl(body)), {**fields, "SessionToken": self.key[2]})
        if (method, path) == ("GET", "/container"):
            return (200, document) if headers["authorization"] == self.token else (401, "")
        if (method, path) == ("PUT", "/latest/api/token"):
            return (200, self.token) if headers["x-aws-ec2-metadata-token-ttl-seconds"] else (400, "")
        if headers["x-aws-ec2-metadata-token"] != self.token:
            return 401, ""
        return {ROLES: (200, "distlog"), ROLES + "distlog": (200, document)}.get(path, (404, ""))

    def _assume_role(self, form, fields):
        expected = {"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": ROLE,
                    "RoleSessionName": "distlog", "WebIdentityToken": self.token}
        if form != expected:
            error = f"<Code>InvalidIdentityToken</Code><Message>not {form.get('WebIdentityToken')}</Message>"
            return 400, f"<ErrorResponse><Error>{error}</Error></ErrorResponse>"
        elements = "".join(f"<{name}>{value}</{name}>" for name, value in fields.items())
        root = "AssumeRoleWithWebIdentityResponse"
        return 200, f"<{root}><Credentials>{elements}</Credentials></{root}>"


class _Handler(http.server.BaseHTTPRequestHandler):
    def _answer(self):
        body = self.rfile.read(int(self.headers.get("content-length", 0))).decode()
        status, text = self.server.answer(self.command, urllib.parse.urlsplit(self.path).path, self.headers, body)
        self.send_response_only(status)
        self.send_header("date", self.date_time_string(testclock.date()))
        self.send_header("content-length", len(text))
        self.end_headers()
        self.wfile.write(text.encode())

    do_GET = do_PUT = do_POST = _answer
