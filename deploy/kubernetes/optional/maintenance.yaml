# Runs one command on the volume of a stopped server: see docs/deployment.md. Choose the claim and the command.
apiVersion: v1
kind: Pod
metadata:
  name: distlog-maintenance
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: distlogd
      image: registry.example/distlog:2.1.0
      # To restore a backup: [restore, "-", --data-dir, /var/lib/distlog/data], and tty: false.
      args: [recover, /var/lib/distlog/data]
      tty: true
      stdin: true
      stdinOnce: true
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: data, mountPath: /var/lib/distlog}
  volumes:
    - name: data
      persistentVolumeClaim: {claimName: data-distlog-0}
