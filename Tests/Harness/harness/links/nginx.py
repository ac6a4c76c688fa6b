"""A real nginx on loopback, with the configuration of docs/networks.md."""

import contextlib
import re
import shutil
import subprocess
import urllib.parse

from harness import clusters, servers
from harness.checks import HANG, true, within
from harness.clients import web

# Browsers and curl resolve it to loopback themselves, but to a server it is a name like any other.
HOST = "logs.example.localhost"
_MANUAL = (servers.REPOSITORY / "docs" / "networks.md").read_text().split("## Behind a proxy")[1]
_TEMPORARY = "client_body", "proxy", "fastcgi", "uwsgi", "scgi"


def settings():
    """The manual's settings for the server, as flags."""
    pairs = re.findall(r"(?m)^(\S+): (\S+)", _MANUAL.split("```yaml")[1].split("```")[0])
    return [word for key, value in pairs for word in ("--" + re.sub(r"\.|(?=[A-Z])", "-", key).lower(), value)]


@contextlib.contextmanager
def running(server, has_tls):
    """Yields the proxy's URL. Only its addresses and files differ from the manual's."""
    folder, port = server.workspace.path / f"nginx-{web.port(server)}", clusters.first_port()
    own, site = server.workspace.certificate("node1"), _MANUAL.split("```nginx")[1].split("```")[0]
    for old, new in {
        "listen 443": f"listen 127.0.0.1:{port}", "logs.example.com": HOST, "/etc/nginx/fullchain.pem": own.certificate,
        "/etc/nginx/privkey.pem": own.key, "/etc/nginx/distlog-ca.pem": own.ca,
        "https://node1.example.com:8080": f"{'https://localhost' if has_tls else 'http://127.0.0.1'}:{web.port(server)}",
    }.items():
        true(old in site, f"the manual has {old}")
        site = site.replace(old, str(new))
    with serving(folder, site):
        yield f"https://{HOST}:{port}"


@contextlib.contextmanager
def serving(folder, site):
    """Runs nginx in a new folder, with `site` in its block `http`."""
    folder.mkdir()
    paths = " ".join(f"{name}_temp_path {folder / name};" for name in _TEMPORARY)
    (folder / "nginx.conf").write_text(
        f"daemon off; master_process off; pid {folder / 'pid'}; events {{}} http {{ access_log off; {paths} {site} }}")
    program = shutil.which("nginx", path=f"{servers.REPOSITORY}/.tools/nginx/usr/sbin:/usr/sbin:/usr/local/sbin:/usr/bin")
    true(program, "nginx is missing: run `make deps`")
    with subprocess.Popen([program, "-p", folder, "-e", "stderr", "-c", folder / "nginx.conf"]) as process:
        try:
            # It writes this file after it has opened its port.
            within(HANG, lambda: (folder / "pid").exists() or process.poll() is not None, "nginx starts")
            true(process.poll() is None, "nginx runs")
            yield
        finally:
            process.kill()


def call(link, method, login, origin):
    """The HTTP status of a method that a page of `origin` calls through the proxy."""
    address = urllib.parse.urlsplit(link).netloc
    return int(subprocess.check_output(
        ["curl", "-sk", "--noproxy", "*", "--resolve", f"{address}:127.0.0.1", "-u", login, "-H", f"origin: {origin}",
         "--json", "{}", "-o", "/dev/null", "-w", "%{http_code}", f"{link}/log.v1.{method}"], timeout=HANG))
