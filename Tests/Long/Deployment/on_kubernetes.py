"""Runs the commands of docs/deployment.md, and rollouts under faults, on a real Kubernetes with one node. Needs root."""

import argparse
import contextlib
import functools
import os
import pathlib
import re
import shlex
import subprocess
import sys

import yaml

import kube
from kube_site import IMAGE, VERSION, Site, block, inline, replace
from harness.bucket import buckets
from harness.checks import Checks, equal, true, within
from harness.servers import REPOSITORY

checks = Checks()
HELD = "this server waits to stop"


def check(installed=None, restarts=()):
    """A check that begins with an installation of this kind. Only the containers of `restarts` may restart."""
    def declare(function):
        @functools.wraps(function)
        def run(site):
            try:
                with kube.Logs(site.node) as logs:
                    site.need(installed) if installed else site.clear()
                    function(site, site.node)
                equal(logs.restarted(), list(restarts), "the pods whose containers have restarted")
            except BaseException:
                site.forget()
                print(site.node.attempt("kubectl -n distlog get pods")[1], *sorted(logs.text(".*").splitlines())[-60:],
                      sep="\n", file=sys.stderr)
                raise
        return checks(run)
    return declare


def roles(site):
    return sorted(re.findall(r"voter|learner", site.client("servers").replace("leader", "voter")))


def uids(node):
    return node.kubectl("get pod distlog-0 distlog-1 distlog-2 -o jsonpath={..metadata.uid}")


@check("manifests")
def the_manifests_run_and_each_name_of_the_service_is_in_the_certificate(site, _):
    equal(site.client("consume"), "hello\n", "the records")
    for name in "distlog", "distlog.distlog", "distlog.distlog.svc", "distlog.distlog.svc.cluster.local":
        true("leader" in site.client(f"--servers {name}:8400 servers"), f"the servers at {name}")


@check("manifests")
def a_rollout_that_is_undone_halfway_keeps_the_majority_and_gives_no_false_advice(site, node):
    node.run(f"ctr images tag --force {IMAGE}:{VERSION} {IMAGE}:next")
    with site.writing() as logs:
        site.run(inline("set image").replace("IMAGE", f"{IMAGE}:next"))
        within(120, lambda: "draining" in logs.text("distlog-1"), "the second server stops")
        node.kubectl("rollout undo statefulset distlog")
    equal(re.findall(".*(?:the cluster refuses this server|check the network|spelled right).*", logs.text()), [], "advice")


@check("manifests")
def a_drain_waits_until_the_server_with_a_new_volume_votes(site, node):
    with site.writing():
        node.kubectl("delete pvc/data-distlog-0 pod/distlog-0")
        with kube.Logs(node) as logs:
            within(120, lambda: "is a member with another data folder" in logs.text("distlog-0"), "it says why it waits")
        site.run(inline("cluster remove distlog-0"))
        drain = node.start("kubectl drain node --pod-selector statefulset.kubernetes.io/pod-name=distlog-1 --timeout=10m",
                           stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        old = node.pod("distlog-1")["metadata"]["uid"]
        within(120, lambda: not (pod := node.pod("distlog-1")) or pod["metadata"]["uid"] != old
               or "deletionTimestamp" in pod["metadata"], "the pod is evicted")
        equal(roles(site), ["voter"] * 3, "the servers at the eviction")
        said = drain.communicate(timeout=kube.LONG)[0]
        true(drain.returncode == 0 and "disruption budget" in said, said)
        node.run("kubectl uncordon node")


@check("manifests")
def servers_are_added_and_removed(site, node):
    replace(site.work / "deploy/kubernetes/configmap.yaml", "bootstrapExpect: 3", "bootstrapExpect: 0")
    with site.writing():
        node.kubectl("apply -f deploy/kubernetes/configmap.yaml")
        site.run(inline("--replicas 5"))
        within(120, lambda: roles(site) == ["voter"] * 5, "five servers vote")
        for name in "distlog-4", "distlog-3":
            site.run(inline("cluster remove distlog-4").replace("distlog-4", name))
        node.kubectl("scale statefulset distlog --replicas 3")
        node.kubectl("delete pvc data-distlog-3 data-distlog-4")
    site.copy_files()


@check("manifests")
def all_pods_are_deleted_at_once(site, node):
    with site.writing(keeps_majority=False):
        node.kubectl("delete pod -l app.kubernetes.io/name=distlog --timeout=5m")


@check("manifests", restarts=["distlog-admin"])
def the_maintenance_pod_recovers_and_restores_and_the_watch_notices(site, node):
    records = site.client("consume")
    site.run(inline("backup - >"))
    commands = block("logs distlog-maintenance")
    question, answer = commands.split("kubectl -n distlog attach")
    restore = re.sub(r"attach -it.*# to restore: ", "", commands)

    def start_again():
        old = node.pod("distlog-admin")["status"]["containerStatuses"][0]["restartCount"]
        node.kubectl("delete pvc data-distlog-1 data-distlog-2")
        node.kubectl("scale statefulset distlog --replicas 3")
        within(120, lambda: (status := node.pod("distlog-admin")["status"]["containerStatuses"][0])["ready"]
               and status["restartCount"] > old, "the watch ends, and begins again")
        true("but this client uses cluster" in node.kubectl("logs distlog-admin --previous"), "the watch says why")
        site.await_health()
        equal((roles(site), site.client("consume")), (["voter"] * 3, records), "servers and records")

    site.run(question)
    asked = within(60, lambda: re.search(r"cluster  (\S+).*last entry", node.kubectl("logs distlog-maintenance"), re.DOTALL),
                   "it asks for the cluster id")
    terminal, _, rest = f"kubectl -n distlog attach{answer}".partition("\n")
    # `script` supplies the terminal.
    site.run(f"script -qec {shlex.quote(terminal)} /dev/null\n{rest}", asked[1] + "\n")
    start_again()

    path = site.work / "deploy/kubernetes/optional/maintenance.yaml"
    replace(path, "args: [recover, /var/lib/distlog/data]", "args: " + re.search(r"\[restore.*\]", path.read_text())[0])
    replace(path, "tty: true", "tty: false")
    claim = yaml.safe_load(node.kubectl("get statefulset distlog -o yaml"))["spec"]["volumeClaimTemplates"][0]
    (site.work / "claim.yaml").write_text(yaml.safe_dump({**claim, "metadata": {"name": "data-distlog-0"}}))
    new_claim = "kubectl -n distlog delete pvc data-distlog-0\nkubectl -n distlog create -f claim.yaml\n"
    site.run(restore.replace("kubectl -n distlog apply", new_claim + "kubectl -n distlog apply"))
    start_again()
    site.copy_files()


@check("chart")
def the_chart_serves_kafka_and_http_and_the_end_of_the_bootstrap_restarts_no_pod(site, node):
    equal(node.kubectl("get controllerrevisions -o name").count("\n"), 1, "the revisions of the pods")
    kcat = ("kcat -b distlog.distlog.svc:9092 -t default -Xsecurity.protocol=ssl -Xssl.ca.location=ca.pem "
            "-Xssl.certificate.location=root.pem -Xssl.key.location=root-key.pem")
    equal(site.run(f"cd prod/admin; {kcat} -P -Xenable.idempotence=true; {kcat} -C -e", "kafka\n"), "hello\nkafka\n", "records")
    true("hello" in site.run("cd prod/admin; curl -fsS --cacert ca.pem --cert root.pem --key root-key.pem "
                             "https://distlog.distlog.svc:8080/v1/stream/default"), "a read over HTTP")


@check("chart")
def while_a_pod_is_down_a_bad_setting_is_refused_and_a_good_one_waits(site, node):
    with site.writing() as logs, node.without_volume("distlog-0"):
        node.kubectl("delete pod distlog-0")
        node.await_pending("distlog-0")
        before = uids(node), node.kubectl("get configmap distlog -o jsonpath={.data}")
        code, _, errors = site.upgrade("settings.log.levle=debug")
        true(code != 0 and "pre-upgrade" in errors, f"helm has not refused it: {errors}")
        true("log.levle" in site.run(inline("logs job/distlog-check")), "the Job names the setting")
        equal((uids(node), node.kubectl("get configmap distlog -o jsonpath={.data}")), before, "pods and settings")
        equal(site.upgrade("settings.log.slowRequest=2s")[0], 0, "exit code of helm")
        within(60, lambda: HELD in logs.text("distlog-2"), "the third server waits")
        true("STOP_HELD" in site.attempt("cluster health")[1], "health says so")


@check("chart")
def a_second_upgrade_during_a_rollout_waits(site, node):
    with site.writing() as logs, node.without_volume("distlog-1"):
        equal(site.upgrade("settings.log.slowRequest=3s")[0], 0, "exit code of helm")
        node.await_pending("distlog-1")
        equal(site.upgrade("settings.log.slowRequest=4s")[0], 0, "exit code of helm")
        within(60, lambda: HELD in logs.text("distlog-2"), "the third server waits")


@check("chart")
def the_wait_ends_when_the_other_pod_is_deleted_too(site, node):
    with site.writing(keeps_majority=False) as logs, node.without_volume("distlog-0"):
        node.kubectl("delete pod distlog-0")
        node.kubectl("delete pod distlog-2 --wait=false")
        within(60, lambda: HELD in logs.text("distlog-2"), "the third server waits")
        node.kubectl("delete pod distlog-1 distlog-2 --timeout=5m")


@check("chart")
def changed_rules_reach_the_pods_without_a_restart_or_an_alarm(site, node):
    before = uids(node)
    for policy in site.work.glob("prod/node*/policy.csv"):
        policy.write_text(policy.read_text() + f"p, user-{policy.stat().st_size}, *, consume\n")
    subject = policy.read_text().split()[-3].rstrip(",")
    with site.writing() as logs:
        site.run(block("for name in node1").partition("helm install")[0])

        def apply_everywhere():
            site.client("cluster health")
            pods = (f"distlog-{number}.distlog-peers.distlog.svc:8400" for number in range(3))
            return all(site.attempt(f"--servers {pod} acl check {subject} consume")[0] == 0 for pod in pods)
        within(60, apply_everywhere, "all servers have the rule")
    true("RULES_DIFFER" not in logs.text() and uids(node) == before, "no alarm, and the same pods")


@contextlib.contextmanager
def store(site):
    """MinIO on the node. Yields the URL of a bucket."""
    url = f"http://{kube.ADDRESS}:9000"
    (site.work / "credentials").write_text(buckets.credentials_text())
    site.run(f"rm -rf minio; mkdir -p minio/logs; PATH=$PATH:{REPOSITORY}/.tools/minio/bin MINIO_ROOT_USER={buckets.KEY} "
             f"MINIO_ROOT_PASSWORD={buckets.SECRET} MINIO_UPDATE=off MINIO_BROWSER=off MINIO_CI_CD=on HOME=$PWD "
             f"minio server --address {kube.ADDRESS}:9000 minio >minio.log 2>&1 & echo $! >minio.pid")
    try:
        within(30, lambda: site.node.attempt(f"curl -fs {url}/minio/health/cluster")[0] == 0, "MinIO runs")
        yield url
    finally:
        site.run('kill -KILL "$(cat minio.pid)"')


@check("chart")
def a_release_uploads_to_a_bucket_and_another_restores_it(site, node):
    with store(site) as url:
        with site.writing():
            site.run(block("generic distlog-bucket").replace("https://s3.example.com", url))
        site.forget()
        site.client("produce last")
        records = site.client("consume")
        # The default interval would leave the last record out for minutes.
        equal(site.upgrade("settings.bucket.interval=5s", "--wait", "--timeout=10m")[0], 0, "exit code of helm")
        within(60, lambda: "current" in site.client("bucket status"), "the bucket has all records")
        site.run("helm get values distlog -n distlog -o yaml >values.yaml; kubectl -n distlog delete pod distlog-admin\n"
                 "helm uninstall distlog -n distlog --wait; kubectl -n distlog delete pvc --all --timeout=5m")
        restore, take_over = block("restore.enabled=true").split("distlog-client")
        site.run(restore)
        site.run("\n".join(block("optional/admin.yaml").splitlines()[2:4]))
        site.client(take_over)
        site.await_health()
        equal(site.client("consume"), records, "the restored records")


@check()
def the_previous_chart_is_upgraded_with_the_names_that_it_asks_of_cert_manager(site, node):
    commit = dict(line.split()[:2] for line in (REPOSITORY / "scripts/versions.txt").read_text().splitlines())[options.previous]
    site.load(options.old, options.previous, "old/image")
    subprocess.run(f"git archive {commit} deploy/helm | tar -x -C {site.work}/old", shell=True, cwd=REPOSITORY, check=True)
    wanted = yaml.safe_load(site.run("helm template distlog deploy/helm -n distlog --set tls.certManager.issuerRef.name=a "
                                     "-s templates/certificate.yaml"))["spec"]
    site.run(shlex.join(["dist/image/usr/bin/distlog-client", "cert", "create", wanted["commonName"], "--ca", "prod/ca/ca.pem",
                         *(f"--host={name}" for name in wanted["dnsNames"])]))
    secret = block("generic distlog-tls").partition("kubectl -n distlog apply")[0]
    site.run(secret.replace("prod/node1/server", f"prod/ca/{wanted['commonName']}"))
    site.run("helm install distlog old/deploy/helm -n distlog --set oneServerPerNode=false,resources.requests.cpu=250m --wait")
    site.start_admin()
    with site.writing():
        # First only the chart, as for a release that names its image.
        for tag in options.previous, "":
            code, _, errors = site.upgrade(f"image.tag={tag}", "--wait", "--timeout=10m")
            equal(code, 0, f"exit code of helm ({errors})")
            site.await_health()
    true(f"version {VERSION}" in site.client("cluster status"), "the new version runs")
    equal(site.client("consume"), "hello\n", "the first record")


def arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    folder = functools.partial(parser.add_argument, type=lambda text: pathlib.Path(text).resolve(), metavar="FOLDER")
    folder("--programs", required=True, help="has distlogd and distlog-client for the image")
    folder("--old", required=True, help="the same of the previous release")
    folder("--work", default=REPOSITORY / ".tools/kubernetes", help="for the node's programs and state; its path must be short")
    parser.add_argument("--previous", required=True, metavar="VERSION", help="the previous release")
    parser.add_argument("--keep", action="store_true", help="leave the node up, and go on with one that is up, and its image")
    parser.add_argument("checks", nargs="*", help="the names of the checks to run; default: all")
    return parser.parse_args()


if __name__ == "__main__":
    options = arguments()
    if os.geteuid() != 0:
        sys.exit("this test needs root")
    site = Site(kube.Node(options.work))
    try:
        if not (options.keep and site.node.is_up()):
            site.node.up()
            site.load(options.programs, VERSION, "dist/image")
        site.copy_files()
        sys.exit(checks.run(site, only=options.checks))
    finally:
        if not options.keep:
            site.node.down()
