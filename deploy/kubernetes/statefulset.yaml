apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: distlog
  labels: {app.kubernetes.io/name: distlog}
spec:
  serviceName: distlog-peers
  replicas: 3
  # No server is ready without a majority, so they cannot start one after the other.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: distlog}
  template:
    metadata:
      labels: {app.kubernetes.io/name: distlog}
    spec:
      automountServiceAccountToken: false
      # The Service would add variables such as DISTLOG_PORT, which look like settings.
      enableServiceLinks: false
      # Longer than shutdown.hold, shutdown.drain and 10 s together, after which the server ends by itself.
      terminationGracePeriodSeconds: 86440
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # Two servers on one machine would fail together. To try distlog on a single machine, remove `affinity`.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: distlog}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: distlog}
      containers:
        - name: distlogd
          # Replace it with the image that you have built from deploy/Dockerfile.
          image: registry.example/distlog:2.1.0
          command: [/usr/bin/distlogd, serve, --config, /etc/distlog/config/distlogd.yaml]
          env:
            - name: DISTLOG_NODE_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: PEERS
              value: distlog-peers.$(NAMESPACE).svc:8400
            - name: DISTLOG_ADVERTISE_RPC
              value: $(DISTLOG_NODE_ID).$(PEERS)
            - name: DISTLOG_JOIN_SEEDS
              value: distlog-0.$(PEERS),distlog-1.$(PEERS),distlog-2.$(PEERS)
            # A rollout stops the next pod even if another one is down. Its server goes on until the others have a majority.
            - {name: DISTLOG_SHUTDOWN_HOLD, value: 24h}
          ports:
            - {name: rpc, containerPort: 8400}
            - {name: health, containerPort: 8081}
          # /livez answers also while a server waits for the others, repairs its log or catches up.
          startupProbe:
            httpGet: {path: /livez, port: health}
            periodSeconds: 1
            failureThreshold: 60
            terminationGracePeriodSeconds: 40
          livenessProbe:
            httpGet: {path: /livez, port: health}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 40
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # Request a whole CPU or more for a busy cluster. No limit on CPU: a throttled leader misses its heartbeats.
          resources:
            requests: {cpu: 250m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/distlog}
            - {name: config, mountPath: /etc/distlog/config, readOnly: true}
            - {name: tls, mountPath: /etc/distlog/tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: distlog}
        # docs/deployment.md says how to make it. The server refuses a key that everybody may read.
        - name: tls
          secret: {secretName: distlog-tls, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
