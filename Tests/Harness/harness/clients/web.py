"""HTTP requests to a server's HTTP ports."""

import http.client
import json
import re
import ssl


def port(server, name="http"):
    """The port that the server has named in its line `ready`."""
    return int(re.search(rf"\b{name}=\S+:(\d+)", server.ready_line)[1])


def context(credentials=None, ca=None):
    """TLS settings of a client; without credentials, it has no certificate."""
    made = ssl.create_default_context(cafile=credentials.ca if credentials else ca)
    if credentials:
        made.load_cert_chain(credentials.certificate, credentials.key)
    return made


class Answer:
    def __init__(self, response):
        self.status, self.headers, self.body = response.status, response.headers, response.read()

    def json(self):
        return json.loads(self.body)

    def reason(self):
        return self.json()["reason"]


def ask(port, method="GET", path="/", body=None, headers=None, tls=None, host="localhost", timeout=30):
    """Sends one request on a connection of its own."""
    made = (http.client.HTTPSConnection(host, port, context=tls, timeout=timeout) if tls
            else http.client.HTTPConnection(host, port, timeout=timeout))
    try:
        made.request(method, path, body=body, headers=headers or {})
        return Answer(made.getresponse())
    finally:
        made.close()
