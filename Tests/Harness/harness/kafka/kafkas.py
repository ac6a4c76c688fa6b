"""Clusters with Kafka ports, and the settings with which stock clients reach them."""

import contextlib
import json
import subprocess
import time

import jwt

from harness import checks, clusters, servers
from harness.clients import web
from harness.kafka import rawkafka


class Cluster(clusters.Cluster):
    """Servers with Kafka and HTTP ports, which they keep when they restart. They accept `token(...)`.

    `root` and `token:root` may do everything. `rules` are further lines of the policy.
    """

    def __init__(self, workspace, count=3, flags=clusters.CALM, rules="", places=()):
        self.policy = workspace.path / "kafka-policy.csv"
        granted = servers.POLICY.read_text()
        self.policy.write_text("\n".join([granted, granted.replace("p, root,", "p, token:root,"), rules, ""]))
        super().__init__(workspace, count, expected=count, places=places, flags=[
            "--acl-policy", str(self.policy), "--auth-jwt-jwks", str(workspace.certificates / "tokens.jwks"),
            "--auth-jwt-issuer", "tests", "--auth-jwt-audience", "distlog", "--tls-client-auth", "optional", *flags])

    def _add(self, *arguments, **options):
        node = super()._add(*arguments, **options)
        node.kafka_port, node.http_port = clusters.free_ports(2)
        node.flags += ["--listen-kafka", f"{node.host}:{node.kafka_port}", "--listen-http", f"{node.host}:{node.http_port}"]
        return node

    def await_brokers(self):
        """Waits until each running server names all the others and a controller, and has caught up."""
        def knows_all(node):
            with contextlib.suppress(OSError), self.raw(node) as connection:
                answer = connection.ask("Metadata", 9, topics=[])  # 1.1 knows this version, too
                return answer.controller_id >= 0 and len(answer.brokers) >= len(self.up())
        checks.within(15, lambda: all(map(knows_all, self.up())), "all servers know all brokers")
        return self.await_followers() if len(self.up()) > 1 else self  # a single server has caught up when it starts

    def bootstrap(self):
        return ",".join(f"{node.host}:{node.kafka_port}" for node in self.nodes)

    def credentials(self, who):
        clusters.issue(self.workspace, who)
        return self.workspace.certificate(who)

    def tls(self, who="root"):
        """An `ssl.SSLContext`. With None, it has no certificate."""
        return web.context(who and self.credentials(who), self.root.ca)

    def token(self, subject="root", seconds=3600):
        folder = self.workspace.certificates
        claims = {"iss": "tests", "aud": "distlog", "sub": subject, "exp": int(time.time()) + seconds}
        name = json.loads((folder / "tokens.jwks").read_text())["keys"][0]["kid"]
        return jwt.encode(claims, (folder / "tokens-key.pem").read_text(), "ES256", {"kid": name})

    def raw(self, node=None, who="root"):
        """A connection to `node`, or else to the leader."""
        node = node or self.leader()
        return rawkafka.Connection(node.host, node.kafka_port, self.tls(who))

    def create(self, topic, partitions=1):
        """Creates a topic, and waits until all running servers know it."""
        with self.raw() as connection:
            checks.equal(connection.create(topic, partitions).error_code, 0, f"error of creating {topic}")
        self.await_topic(topic, partitions)

    def await_topic(self, topic, partitions):
        """Waits until all running servers report that many partitions: 0 for a deleted topic."""
        def knows(node):
            with self.raw(node) as connection:
                answer = connection.ask("Metadata", topics=[{"name": topic}], allow_auto_topic_creation=False)
                return len(answer.topics[0].partitions) == partitions
        checks.within(15, lambda: all(map(knows, self.up())), f"{topic} has {partitions} partitions on all servers")

    def librdkafka(self, who="root", token=None, **more):
        """Settings for confluent-kafka and kcat. In the names of `more`, `_` stands for a dot."""
        if token:
            identity = {"security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN", "sasl.username": who, "sasl.password": token}
        else:
            files = self.credentials(who)
            identity = {"security.protocol": "SSL", "ssl.certificate.location": files.certificate, "ssl.key.location": files.key}
        return {"bootstrap.servers": self.bootstrap(), "ssl.ca.location": self.root.ca, **identity,
                **{name.replace("_", "."): value for name, value in more.items()}}

    def python(self, who="root", token=None, **more):
        """Keyword arguments for kafka-python and aiokafka."""
        if token:
            identity = {"security_protocol": "SASL_SSL", "ssl_context": self.tls(None), "sasl_mechanism": "PLAIN",
                        "sasl_plain_username": who, "sasl_plain_password": token}
        else:
            identity = {"security_protocol": "SSL", "ssl_context": self.tls(who)}
        return {"bootstrap_servers": self.bootstrap().split(","), **identity, **more}

    def kcat(self, *words, text=b"", code=0, **settings):
        """Runs kcat with the `settings` of `librdkafka`. Returns the completed process."""
        flags = [word for name, value in self.librdkafka(**settings).items() for word in ("-X", f"{name}={value}")]
        flags += ["-m", str(int(checks.HANG))]  # by default, it waits 5 s of real time for metadata
        found = subprocess.run(["kcat", *flags, *words], input=text, capture_output=True, timeout=checks.HANG)
        checks.equal(found.returncode, code, f"exit code of kcat {' '.join(words)} ({found.stderr[-400:]})")
        return found


def cluster(workspace, *flags, count=3, rules="", elections=False):
    """A started cluster. Without `elections`, its leader stays however long the machine stalls."""
    made = Cluster(workspace, count, [*clusters.CALM, *flags], rules)
    return (made.start() if elections or count == 1 else made.start_without_timeouts()).await_brokers()
