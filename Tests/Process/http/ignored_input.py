"""A response names the parts of its request that had no effect, and only those.

    ignored_input.py [CHECK ...]
"""

import sys

from harness import checks, servers
from harness.checks import equal, true
from harness.clients import web
from harness.kafka import kafkas

check = checks.Checks()
TEXT = {"Content-Type": "text/plain"}
PRODUCER = {"Producer-Id": "p", "Producer-Epoch": "0", "Producer-Seq": "0"}


def warning(cluster: kafkas.Cluster, line: str, body: str | None = None, headers: dict[str, str] | None = None) -> str:
    answer = web.ask(cluster.nodes[0].http_port, *line.split(), body, headers, cluster.tls(), timeout=checks.HANG)
    true(answer.status < 300, f"{line}: {answer.status} {answer.body}")
    return answer.headers.get("distlog-warning", "")


@check
def input_with_an_effect_gets_no_warning(cluster: kafkas.Cluster) -> None:
    for request in [
        ("PUT /v1/stream/a", None, {**TEXT, "Stream-TTL": "9999"}),
        ("PUT /v1/stream/t", None, {"Distlog-Partitions": "2", "Distlog-Compact": "true", "Distlog-Compact-After": "1m"}),
        ("POST /v1/records/a?expectedOffset=0", '{"key":"k","value":"v"}'),
        ("POST /v1/stream/a", "x", {**TEXT, **PRODUCER, "Stream-Seq": "1", "Stream-Closed": "true"}),
        ("GET /v1/stream/a?offset=-1&live=long-poll&cursor=1&timeout=1&limit=1&",),
        ("GET /v1/stream/a?tail=1&encoding=text", None,
         {"Accept": "application/vnd.distlog.records+json", "If-None-Match": '"x"'}),
        ("GET /v1/stream/a?live=sse&view=records", None, {"Last-Event-ID": "0"}),
        ("GET /v1/stream/t?partitions=all&view=ndjson&key=k&onLost=skip&cursor=c",),
        ("GET /v1/keys/a?key=k&encoding=text&timeout=1",), ("GET /v1/cursors/*?afterLog=a&after=b&prefix=c",),
        ("GET /v1/logs?prefix=a&sort=name&skip=0&limit=1&partitions=all",), ("GET /v1/logs?after=a",),
        ("GET /v1/consumers?prefix=a&skip=0&limit=1&partitions=all",), ("GET /readyz?verbose",), ("GET /ui?log=a",),
        ("POST /", '{"record":{"value":"eA==","offset":0}}'), ("GET /?offset=0&log=default",),
    ]:
        equal(warning(cluster, *request), "", request[0])


@check
def input_without_effect_is_named_and_the_request_succeeds(cluster: kafkas.Cluster) -> None:
    for expected, *request in [
        ("header producer-id has no effect", "PUT /v1/stream/b", "x", {**TEXT, **PRODUCER}),
        ("did you mean distlog-partitions?", "PUT /v1/stream/c", None, {"Distlog-Partition": "2"}),
        ("parameter expectedOffset has no effect", "POST /v1/stream/b?expectedOffset=9", "x", TEXT),
        ("header stream-ttl has no effect", "POST /v1/stream/b", "x", {**TEXT, "Stream-TTL": "1"}),
        ("unless it is true", "POST /v1/stream/b", "x", {**TEXT, "Stream-Closed": "yes"}),
        ("header if-match has no effect", "DELETE /v1/stream/c", None, {"If-Match": '"x"'}),
        ("did you mean offset?", "GET /v1/stream/b?ofset=1"),
        ("key has no effect without partitions=all", "GET /v1/stream/b?key=k"),
        ("encoding has no effect without view=", "GET /v1/stream/b?encoding=base64"),
        ("tail has no effect with offset=", "GET /v1/stream/b?offset=0&tail=1"),
        ("cursor has no effect", "GET /v1/stream/b?cursor=1"),
        ("offset has no effect", "HEAD /v1/stream/b?offset=1"),
        ("member partition has no effect", "POST /v1/records/b", '{"value":"v","partition":1}'),
        ("member hasNullValue has no effect", "POST /v1/records/b", '{"value":"v","hasNullValue":true}'),
        ("the first counts", "POST /v1/stream/b", None, {"Stream-Closed": "true", "stream-closed": "false"}),
        ("timeout has no effect with live=sse", "GET /v1/stream/b?offset=-1&live=sse&timeout=9"),
        ("afterLog has no effect", "GET /v1/cursors/b?afterLog=a"),
        ("prefix is repeated", "GET /v1/logs?prefix=a&prefix=b"),
        ("sort has no effect", "GET /v1/consumers?sort=name"),
        ("member offset has no effect", "POST /", '{"record":{"value":"eA==","offset":7}}'),
        ("value is repeated", "POST /", '{"record":{"value":"eA==","value":"eQ=="}}'),
        ("the body has no effect", "GET /?offset=0", '{"offset":1}'),
        *(("parameter x has no effect", f"GET {path}?x=1")
          for path in ("/v1/cluster", "/v1/whoami", "/metrics", "/livez", "/ui")),
    ]:
        found = warning(cluster, *request)
        true(expected in found, f"{request[0]}: {found!r} lacks {expected!r}")


@check
def names_stay_text_and_the_header_stays_short(cluster: kafkas.Cluster) -> None:
    equal(warning(cluster, "GET /livez?a%0D%0Ab%22%5C=secret"), '"the parameter a%0D%0Ab%22%5C has no effect on this request"')
    found = warning(cluster, "GET /livez?" + "&".join(f"{number}{'x' * 80}" for number in range(30)))
    true(len(found) < 1000 and found.endswith('"and 22 more"'), found)


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.cluster(workspace, count=1), only=sys.argv[1:]))
