apiVersion: v1
kind: ConfigMap
metadata:
  name: distlog
  labels: {app.kubernetes.io/name: distlog}
data:
  # Read at the start: `kubectl rollout restart statefulset distlog` after a change.
  distlogd.yaml: |
    node.dataDir: /var/lib/distlog/data
    node.eventLoops: 1
    # All addresses of the pod: IPv4, IPv6 or both.
    listen.rpc: "[::]:8400"
    listen.health: "[::]:8081"
    # The first three pods form a cluster if all of them are empty. Set this to 0 once it runs, at the latest before you add
    # replicas: then no loss of volumes leads to a new, empty cluster.
    join.bootstrapExpect: 3
    tls.cert: /etc/distlog/tls/tls.crt
    tls.key: /etc/distlog/tls/tls.key
    tls.ca: /etc/distlog/tls/ca.crt
    acl.policy: /etc/distlog/config/policy.csv
    shutdown.drain: 20s
  # Changes take effect without a restart. The subject is the common name of a client's certificate.
  policy.csv: |
    p, root, *, produce
    p, root, *, consume
    p, root, *, describe
    p, root, *, create
    p, root, *, configure
    p, root, *, truncate
    p, root, *, delete
    p, root, *, cursor
    # Version 1.0 does not start with the next rule: in an upgrade, add it last.
    p, root, *, group
    p, root, *, cluster.read
    p, root, *, cluster.admin
    p, root, *, backup
    p, root, *, metrics
    # Versions before 1.3 do not start with both of the next rules: in an upgrade, add them last.
    p, root, *, transaction
    p, root, *, access
    # Nor do versions before 1.4 with this one.
    p, root, *, work
