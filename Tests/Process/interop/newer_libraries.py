"""The newest nghttp2 and OpenSSL of conda-forge: servers run with them, and the sources compile with OpenSSL 4.

    newer_libraries.py [CHECK ...]
"""

# more:

import pathlib
import re
import subprocess
import sys

from harness import REPOSITORY, checks, servers
from harness.checks import HANG, equal, true
from harness.clients import rawgrpc
from harness.clients.logclient import request

check = checks.Checks()


def installed(package, folder):
    """Both packages bring the program `openssl`."""
    script = REPOSITORY / "scripts/test/conda-program.sh"
    return pathlib.Path(subprocess.check_output([script, "openssl", package, folder], text=True).strip()).parents[1]


def newer_server(workspace):
    """conda-forge builds nghttp2 with OpenSSL 3.5 or later, whose libraries can replace those of 3.0."""
    prefix, server = installed("libnghttp2>=1.67", "nghttp2"), workspace.server()
    libraries = ":".join(str(prefix / "lib" / name) for name in ("libnghttp2.so.14", "libssl.so.3", "libcrypto.so.3"))
    server.wrapper = ["sh", "-c", f'LD_PRELOAD="{libraries}:$LD_PRELOAD" exec "$@"', "sh"]
    return prefix, server.start()


@check
def records_under_way_for_a_refused_stream_do_not_end_the_connection(workspace):
    _, server = newer_server(workspace)
    write = request("", b"x").SerializeToString()
    with rawgrpc.Connection(server.address, workspace.certificate("root")) as connection:
        stream = connection.start("/log.v1.Log/ProduceStream", request("absent", b"x").SerializeToString(), False)
        equal(connection.reply(stream).status, 5, "the status of the stream")
        connection.write(rawgrpc.frame(rawgrpc.DATA, 0, stream, rawgrpc.message(write)) * 2000)
        equal(connection.reply(connection.start("/log.v1.Log/Produce", write)).status, 0, "the status of the next call")


@check
def the_key_exchange_is_post_quantum_if_the_peer_can(workspace):
    (prefix, server), root = newer_server(workspace), workspace.certificate("root")
    for groups, expected in ([], "X25519MLKEM768"), (["-groups", "X25519"], "X25519"), (["-groups", "P-256"], "prime256v1"):
        done = subprocess.run([prefix / "bin/openssl", "s_client", "-brief", "-connect", server.address, "-alpn", "h2", "-CAfile",
                               root.ca, "-cert", root.certificate, "-key", root.key, *groups],
                              stdin=subprocess.DEVNULL, capture_output=True, errors="replace", timeout=HANG)
        true(re.search(rf"(group|Key):.* {expected}\b", done.stderr), f"no {expected} in {done.stderr}")


@check
def the_modules_that_use_openssl_compile_with_version_4(workspace):
    headers, build = installed("openssl>=4", "openssl-4") / "include", pathlib.Path(servers.program("distlogd")).resolve().parent
    maps = [*REPOSITORY.glob("Sources/**/module.modulemap"), *build.glob("C*.build/module.modulemap")]
    flags = [word for each in maps for word in ("-Xcc", f"-fmodule-map-file={each}")]
    users = {path.parents[len(path.relative_to(REPOSITORY).parts) - 4] for path in REPOSITORY.glob("Sources/**/*.swift")
             if "import COpenSSL" in path.read_text()}
    true({"TLS", "AccessTokens"} <= {each.name for each in users}, f"the modules are {users}")
    for module in sorted(users):
        done = subprocess.run(
            ["swiftc", "-typecheck", "-wmo", "-swift-version", "6", "-package-name", REPOSITORY.name.lower().replace("-", "_"),
             "-module-name", module.name, "-module-cache-path", workspace.path / "cache", "-I", build / "Modules",
             "-Xcc", f"-I{headers}", *flags, *module.glob("**/*.swift")], capture_output=True, text=True)
        equal((done.returncode, re.findall(r"(?m)^/.*(?:error|warning): .*", done.stderr)), (0, []), module.name)


if __name__ == "__main__":
    checks.give_up_after(900)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
