{{- $server := include "distlog.server" . | fromJson -}}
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
      labels: {{ include "distlog.stringsBeside" (list "podLabels" .Values.podLabels (include "distlog.selector" . | fromYaml)) }}
      # Most settings are read only at the start.
      {{- $checksum := dict "checksum/settings" (sha256sum $server.file) }}
      annotations: {{ include "distlog.stringsBeside" (list "podAnnotations" .Values.podAnnotations $checksum) }}
    spec:
      automountServiceAccountToken: false
      # The Service would add variables such as DISTLOG_PORT, which look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - {{ include "distlog.strings" (list "image.pullSecrets" (kindIs "map" . | ternary . (dict "name" .))) }}
        {{- end }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      nodeSelector: {{ include "distlog.strings" (list "nodeSelector" .Values.nodeSelector) }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- range . }}
        {{- $strings := include "distlog.strings" (list "tolerations" (omit . "tolerationSeconds")) | fromJson }}
        - {{ merge (pick . "tolerationSeconds") $strings | toJson }}
        {{- end }}
      {{- end }}
      securityContext: {{ include "distlog.securityContext" (list .Values "podSecurityContext") }}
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
            {{- range $key, $value := $server.ofPod }}
            - name: DISTLOG_{{ upper $key | replace "." "_" }}
              value: {{ quote $value }}
            {{- end }}
          ports:
            {{- range include "distlog.clientPorts" . | fromYamlArray }}
            - {name: {{ .targetPort }}, containerPort: {{ .port -}} }
            {{- end }}
            - {name: health, containerPort: {{ $server.ports.health -}} }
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
          securityContext: {{ include "distlog.securityContext" (list .Values "securityContext") }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/distlog}
            - {name: config, mountPath: /etc/distlog/config, readOnly: true}
            - {name: tls, mountPath: /etc/distlog/tls, readOnly: true}
            {{- if .Values.tls.caBundle }}
            - {name: ca-bundle, mountPath: /etc/distlog/ca-bundle, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ include "distlog.name" . }}
        # The server refuses a key that everybody may read.
        - name: tls
          secret: {secretName: {{ include "distlog.secret" . }}, defaultMode: 0440}
        {{- with include "distlog.caVolume" . }}
        - {{ . }}
        {{- end }}
        {{- range .Values.extraVolumes }}
        {{- if has .name (list "data" "config" "tls" "ca-bundle") }}
        {{- fail (printf "extraVolumes: the name %s is that of a volume of the chart" .name) }}
        {{- end }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: {{ quote .Values.storage.size }}
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
