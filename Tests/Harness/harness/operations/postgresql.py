"""A real PostgreSQL, which is installed from conda-forge unless `initdb` is found, and its driver."""

import contextlib
import glob
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator

from harness import loading, servers
from harness.checks import within

DRIVER = "psycopg[binary]>=3.2,<4"


def add_driver(workspace: servers.Workspace) -> pathlib.Path:
    """Makes psycopg importable. Returns its folder."""
    packages = workspace.path / "packages"
    subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--target", packages, DRIVER], check=True)
    loading.add(packages)
    return packages


def programs() -> pathlib.Path:
    """Debian keeps them out of the PATH."""
    path = os.pathsep.join([os.environ["PATH"], *glob.glob("/usr/lib/postgresql/*/bin")])
    found = subprocess.run([servers.REPOSITORY / "scripts/test/conda-program.sh", "initdb", "postgresql=17"], check=True,
                           env=os.environ | {"PATH": path}, stdout=subprocess.PIPE, text=True)
    return pathlib.Path(found.stdout.strip()).resolve().parent


@contextlib.contextmanager
def server() -> Iterator[str]:
    """A server that listens only on a socket in its folder. Returns its connection string."""
    folder = programs()
    # It refuses to run as root. With this capability, `nobody` can reach the programs in a checkout under /root.
    user = ["setpriv", "--reuid", "nobody", "--regid", "nogroup", "--clear-groups", "--inh-caps", "+dac_read_search",
            "--ambient-caps", "+dac_read_search"] if os.geteuid() == 0 else []
    with tempfile.TemporaryDirectory(prefix="distlog-") as data:
        if user:
            shutil.chown(data, "nobody")
        subprocess.run([*user, folder / "initdb", "--no-sync", "--auth", "trust", "--username", "tests", "--encoding", "UTF8",
                        data], cwd=data, env={"PATH": os.environ["PATH"]}, check=True, stdout=subprocess.DEVNULL)
        with subprocess.Popen([*user, folder / "postgres", "-D", data, "-k", data, "-h", ""], cwd=data,
                              env={"PATH": os.environ["PATH"]}) as process:
            try:
                within(20, lambda: subprocess.run([folder / "pg_isready", "-q", "-h", data, "-U", "tests", "-d", "postgres"])
                       .returncode == 0, "PostgreSQL is ready")
                yield f"host={data} user=tests dbname=postgres"
            finally:
                process.send_signal(signal.SIGINT)
