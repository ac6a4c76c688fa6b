"""Lists the commands, flags, settings, gRPC API, HTTP routes, Kafka APIs and metrics of the programs that are built."""

import json
import pathlib
import re
import subprocess
from collections.abc import Iterator
from typing import Any

from google.protobuf.descriptor_pb2 import FileDescriptorSet

from harness import checks, servers
from harness.clients import streams, web
from harness.kafka import rawkafka
from harness.operations import collector


def commands(program: str) -> Iterator[str]:
    dump = subprocess.check_output([servers.program(program), "--experimental-dump-help"], text=True)
    yield from _command(json.loads(dump)["command"], "command")
    for variable in re.findall(r"DISTLOG_[A-Z_]*[A-Z]\b", dump):
        yield f"variable {program} {variable}"


def _command(command: Any, parent: str) -> Iterator[str]:
    subcommands = [each for each in command.get("subcommands", []) if each["commandName"] != "help"]
    default = [each for each in subcommands if each["commandName"] == command.get("defaultSubcommand")]
    words = sorted({word for each in [command, *default] for word in _flags(each)})
    for name in command["commandName"], *command.get("aliases", []):
        yield f"{parent} {name}: {' '.join(words)}"
        for each in subcommands:
            yield from _command(each, f"{parent} {name}")


def _flags(command: Any) -> Iterator[str]:
    place = 0
    for argument in command.get("arguments", []):
        place += argument["kind"] == "positional"
        names = [("--" if name["kind"] == "long" else "-") + name["name"] for name in argument.get("names", [])] or [f"<{place}>"]
        if not argument["isOptional"]:
            yield f"!{names[0]}"
        for name in names:
            yield name + "=" * (argument["kind"] == "option")
            yield from (f"{name}={value}" for value in argument.get("allValues", []))


def settings() -> Iterator[str]:
    # It prints them all before it fails for lack of certificates.
    printed = subprocess.run([servers.program("distlogd"), "check"], capture_output=True, text=True).stdout
    return (f"setting {key}" for key in re.findall(r"^(\w+\.[\w.]+)  ", printed, re.MULTILINE))


def api(tree: pathlib.Path) -> Iterator[str]:
    descriptors = subprocess.check_output(["protoc", f"-I{tree}/Protos", "-o/dev/stdout", "log.proto"])
    [file] = FileDescriptorSet.FromString(descriptors).file
    for service in file.service:
        yield f"grpc service {service.name}: {' '.join(method.name for method in service.method)}"
    messages = [(each.name, each.field) for each in file.message_type]
    for name, parts in messages + [(each.name, each.value) for each in file.enum_type]:
        yield f"grpc {name}: {' '.join(f'{part.name}={part.number}' for part in parts)}".removesuffix(": ")


def served(tree: pathlib.Path, has_kafka: bool) -> Iterator[str]:
    """The routes, Kafka APIs and metrics of a real cluster's leader. Tries each text in the sources that looks like a path."""
    files = [path for folder in ("Node", "Features", "Server") for path in tree.glob(f"Sources/{folder}/**/*.swift")]
    sources = "".join(path.read_text() for path in files)
    paths = sorted({"/", "/v1/stream/log", *re.findall(r'"(/[a-z0-9]+(?:/[a-z0-9]+)*)"', sources)})
    with servers.Workspace() as workspace, collector.Collector() as traces:
        # Some metrics exist only with a tracer, a cursor, a group, a Kafka request, or an alarm.
        cluster = streams.cluster(workspace, "--listen-health", "127.0.0.1:0", "--storage-low", "1000TiB",
                                  "--trace-otlp", traces.url, *["--listen-kafka", "127.0.0.1:0"] * has_kafka)
        cluster.client("log", "create", "named")
        cluster.client("cursor", "set", "reader", "--to", "0", "--log", "named")
        leader = cluster.leader()
        if has_kafka:  # groups came with the same release
            cluster.client("group", "create", "workers", "named")
            yield from _kafka(web.port(leader, "kafka"), web.context(cluster.root))
        for port, tls in ("http", web.context(cluster.root)), ("health", None):
            for path in paths:
                if methods := _methods(web.port(leader, port), path, tls):
                    yield f"route {port} {path}: {' '.join(methods)}"

        def scraped() -> str:
            text = web.ask(web.port(cluster.leader(), "health"), path="/metrics").body.decode()
            awaited = ["DISK_LOW", "distlog_raft_is_leader 1", *['group="workers"'] * has_kafka]
            return text if all(each in text for each in awaited) else ""
        text = checks.within(20, scraped, "the metrics show a leader with its groups and the alarm DISK_LOW")
    for name, kind in re.findall(r"^# TYPE (\w+) (\w+)", text, re.MULTILINE):
        samples = " ".join(re.findall(rf"^{name}(?:_bucket)?\{{.*", text, re.MULTILINE))
        yield " ".join([f"metric {name}:", kind, *sorted(set(re.findall(r'(\w+=)"', samples)))])


def _kafka(port: int, tls: Any) -> Iterator[str]:
    """Each API by its key, with all its versions."""
    with rawkafka.Connection("127.0.0.1", port, tls) as connection:
        for each in connection.ask("ApiVersions", 0).api_keys:
            yield f"kafka api {each.api_key}: {' '.join(f'v{n}' for n in range(each.min_version, each.max_version + 1))}"
        yield f"kafka sasl: {' '.join(sorted(connection.ask('SaslHandshake', mechanism='').mechanisms))}"


def _methods(port: int, path: str, tls: Any) -> list[str]:
    answers = {method: web.ask(port, method, path, tls=tls) for method in ("PUT", "POST", "GET", "HEAD", "DELETE")}
    # A response to HEAD has no body to say that there is no such page.
    return [method for method, answer in answers.items()
            if answer.status != 405 and b"NO_PAGE" not in answers["GET" if method == "HEAD" else method].body]
