"""The Debian package's dependencies, with small programs in the place of a release build."""

import shutil
import subprocess
import sys

from harness import checks, servers
from harness.checks import equal, true

check = checks.Checks()


def link(target, *flags):
    subprocess.run(["cc", "-x", "c", "-", "-o", target, "-Wl,--no-as-needed", *flags],
                   input=b"int main(void) { return 0; }", check=True)


def build(workspace, *server_flags):
    prefix = workspace.path / "prefix"
    for folder in "bin", "share/zsh/site-functions", "share/doc/distlog":
        (prefix / folder).mkdir(parents=True)
    (prefix / "share/doc/distlog/LICENSE").touch()
    link(prefix / "bin/distlogd", *server_flags)
    link(prefix / "bin/distlog-client", "-lz")
    return subprocess.run([servers.REPOSITORY / "scripts/package/deb.sh", prefix, "1.0.0", workspace.path / "distlog.deb"],
                          capture_output=True, text=True, check=False)


@check
def the_package_depends_on_what_its_programs_load(workspace):
    done = build(workspace, "-lre2")
    equal(done.returncode, 0, f"the exit code ({done.stderr})")
    field = subprocess.check_output(["dpkg-deb", "--field", workspace.path / "distlog.deb", "Depends"], text=True)
    names = [each.split()[0] for each in field.split(",")]
    equal(sorted("libre2" if name.startswith("libre2-") else name for name in names),
          ["libc6", "libre2", "passwd", "tzdata", "zlib1g"])


@check
def a_library_that_no_package_has_stops_the_build(workspace):
    link(workspace.path / "libown.so.1", "-shared", "-Wl,-soname,libown.so.1")
    done = build(workspace, f"-L{workspace.path}", "-l:libown.so.1", f"-Wl,-rpath,{workspace.path}")
    true(done.returncode != 0 and "libown.so.1" in done.stderr, f"it ends with {done.returncode}: {done.stderr}")


if __name__ == "__main__":
    checks.give_up_after(120)
    if not shutil.which("dpkg-deb"):
        print("NOT TRIED: there is no dpkg-deb")
        sys.exit(0)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
