apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "distlog.name" . }}
  {{- include "distlog.metadata" . | nindent 2 }}
spec:
  serviceName: {{ include "distlog.name" . }}-peers
  replicas: {{ .Values.replicas }}
  # No server is ready without a majority, so they cannot start one after the other.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "distlog.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "distlog.selector" . | nindent 8 }}
      annotations:
        # Most settings are read only at the start.
        checksum/settings: {{ include "distlog.settings" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      # The Service would add variables such as DISTLOG_PORT, which look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      {{- if .Values.oneServerPerNode }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "distlog.selector" . | nindent 18 }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "distlog.selector" . | nindent 14 }}
      containers:
        - name: distlogd
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/usr/bin/distlogd, serve, --config, /etc/distlog/config/distlogd.yaml]
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: DISTLOG_NODE_ID
              value: $(POD)
            {{- $host := printf "$(POD).%s" (include "distlog.peers" .) }}
            - name: DISTLOG_ADVERTISE_RPC
              value: {{ .Values.rpc.advertise | default (printf "%s:%v" $host .Values.rpc.port) | quote }}
            {{- if .Values.kafka.enabled }}
            - name: DISTLOG_ADVERTISE_KAFKA
              value: {{ .Values.kafka.advertise | default (printf "%s:%v" $host .Values.kafka.port) | quote }}
            {{- end }}
          ports:
            {{- range include "distlog.clientPorts" . | fromYamlArray }}
            - {name: {{ .targetPort }}, containerPort: {{ .port -}} }
            {{- end }}
            - {name: health, containerPort: {{ .Values.health.port -}} }
          # /livez answers also while a server waits for the others, repairs its log or catches up.
          startupProbe:
            httpGet: {path: /livez, port: health}
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /livez, port: health}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources: {{ toJson .Values.resources }}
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
          configMap:
            name: {{ include "distlog.name" . }}
        # The server refuses a key that everybody may read.
        - name: tls
          secret: {secretName: {{ include "distlog.secret" . }}, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: {{ .Values.storage.size }}
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
