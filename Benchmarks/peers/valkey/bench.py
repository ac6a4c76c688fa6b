"""Valkey streams with mutual TLS, also for replication. A record counts when the primary and one replica have synced it."""

import contextlib
import os
import subprocess
import sys
import time

import peerlib as pl

SIZES = [int(each) for each in os.environ.get("SIZES", "128,1024").split(",")]
CONC = [int(each) for each in os.environ.get("CONC", "1,16,64,256").split(",")]


def server(folder: str, certs: str, port: int, primary: int) -> pl.Proc:
    os.mkdir(data := f"{folder}/{port}")
    return pl.Proc(str(port), [
        "valkey-server", "--bind", "127.0.0.1", "--port", "0", "--tls-port", str(port), "--tls-replication", "yes",
        "--tls-cert-file", f"{certs}/server.crt", "--tls-key-file", f"{certs}/server.key",
        "--tls-ca-cert-file", f"{certs}/ca.crt", "--dir", data, "--save", "", "--appendonly", "yes", "--appendfsync", "always",
        "--auto-aof-rewrite-percentage", "0", "--repl-diskless-sync-delay", "0",
        *([] if port == primary else ["--replicaof", "127.0.0.1", str(primary)])], f"{data}.log")


def ask(certs: str, port: int, commands: str) -> list[str]:
    return subprocess.run(
        ["valkey-cli", "-h", "127.0.0.1", "-p", str(port), "--tls", "--cacert", f"{certs}/ca.crt",
         "--cert", f"{certs}/client.crt", "--key", f"{certs}/client.key"],
        input=commands, capture_output=True, text=True, timeout=30).stdout.split()


def empty_stream(certs: str, port: int) -> None:
    end = time.monotonic() + 60
    while ask(certs, port, "DEL log\nINCR runs\nWAITAOF 1 2 1000\n")[2:] != ["1", "2"]:
        if time.monotonic() > end:
            raise SystemExit("the three servers have not synced a write within 60 s")
        time.sleep(0.2)


def main() -> None:
    pl.emit(pl.HEADER)
    with pl.workdir() as folder, contextlib.ExitStack() as stack:
        certs, ports = pl.make_certs(f"{folder}/certs"), pl.free_ports(3)
        nodes = [server(folder, certs, port, ports[0]) for port in ports]
        for node in nodes:
            stack.callback(node.start().kill9)
        for size in SIZES:
            for connections, window in [(each, 1) for each in CONC] + [(1, 1000), (8, 1000)]:
                empty_stream(certs, ports[0])
                workload = "stream publish " + ("sync" if window == 1 else f"async w{window}")
                command = [sys.argv[1], ports[0], certs, connections, window, size, pl.SECS]
                total = pl.timed("valkey", workload, size, connections, nodes, command)["total"]
                if (stored := ask(certs, ports[0], "XLEN log\n")) != [str(total)]:
                    raise SystemExit(f"{total} records were acknowledged, but the stream has {stored}")


if __name__ == "__main__":
    main()
