"""Runs the Java programs of Tests/Long/Kafka."""

import pathlib


def java(jars):
    path = [f"{jars}/*"]
    # Some bundles of Connect 3 mix versions of Jetty that do not work together.
    if len({jar.stem.rpartition("-")[2] for jar in jars.glob("jetty-*-9.*.jar")}) > 1:
        path[:0] = [f"/usr/share/java/jetty9-{part}.jar" for part in ("security", "servlet", "util-ajax")]
    return ["setpriv", "--pdeathsig", "KILL", "java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-cp", ":".join(path)]


def connection(cluster, token=None, user="root", mechanism="PLAIN"):
    """`token` may also be the password of `user`."""
    settings = {"bootstrap.servers": cluster.bootstrap(), "ssl.truststore.type": "PEM",
                "ssl.truststore.location": cluster.root.ca}
    if token:
        module = "plain.Plain" if mechanism == "PLAIN" else "scram.Scram"
        login = f'org.apache.kafka.common.security.{module}LoginModule required username="{user}" password="{token}";'
        return {**settings, "security.protocol": "SASL_SSL", "sasl.mechanism": mechanism, "sasl.jaas.config": login}
    both = cluster.workspace.path / "keystore.pem"
    both.write_text("".join(pathlib.Path(path).read_text() for path in (cluster.root.key, cluster.root.certificate)))
    return {**settings, "security.protocol": "SSL", "ssl.keystore.type": "PEM", "ssl.keystore.location": both}


def properties(cluster, settings, name="java"):
    path = cluster.workspace.path / f"{name}.properties"
    path.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    return path
