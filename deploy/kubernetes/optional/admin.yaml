# A pod for `kubectl exec distlog-admin -- distlog-client ...`. Whoever may do that has the rights of the Secret distlog-admin,
# so delete the pod when you are done.
apiVersion: v1
kind: Pod
metadata:
  name: distlog-admin
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  terminationGracePeriodSeconds: 1
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    fsGroup: 65532
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: client
      image: registry.example/distlog:2.1.0
      # The image has no shell and no sleep. This logs changes of the servers, and waits long for those that are down.
      command: [/usr/bin/distlog-client, servers, --watch, --timeout, 24h]
      env:
        - name: NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        # Not the Service for clients, which has no servers while there is no leader.
        - name: PEERS
          value: distlog-peers.$(NAMESPACE).svc:8400
        - name: DISTLOG_SERVERS
          value: distlog-0.$(PEERS),distlog-1.$(PEERS),distlog-2.$(PEERS)
        - {name: DISTLOG_CA, value: /tls/ca.crt}
        - {name: DISTLOG_CERT, value: /tls/tls.crt}
        - {name: DISTLOG_KEY, value: /tls/tls.key}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: tls, mountPath: /tls, readOnly: true}
  volumes:
    - name: tls
      secret: {secretName: distlog-admin, defaultMode: 0440}
