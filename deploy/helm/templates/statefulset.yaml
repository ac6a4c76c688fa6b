{{- $server := include "distlog.server" . | fromJson -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "distlog.name" . }}
  {{- include "distlog.metadata" . | nindent 2 }}
spec:
  serviceName: {{ include "distlog.name" . }}-peers
  replicas: {{ if (.Values.restore).enabled }}0{{ else }}{{ .Values.replicas }}{{ end }}
  # No server is ready without a majority, so they cannot start one after the other.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "distlog.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{ include "distlog.stringsBeside" (list "podLabels" .Values.podLabels (include "distlog.selector" . | fromYaml)) }}
      # Most settings are read only at the start.
      {{- $checksum := dict "checksum/settings" $server.checksum }}
      annotations: {{ include "distlog.stringsBeside" (list "podAnnotations" .Values.podAnnotations $checksum) }}
    spec:
      {{- include "distlog.pod" . | nindent 6 }}
      # A rollout stops the next pod even if another one is down. Its server goes on until the others have a majority.
      terminationGracePeriodSeconds: {{ include "distlog.seconds" $server.hold | ceil | int | add .Values.terminationGracePeriodSeconds }}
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
          command: [/usr/bin/distlogd, serve, --config, /etc/distlog/config/distlogd.yaml]
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- include "distlog.settingsEnv" $server | nindent 12 }}
            {{- with include "distlog.extraEnv" . }}{{ trim . | nindent 12 }}{{ end }}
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
            terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | int | max 1 }}
          livenessProbe:
            httpGet: {path: /livez, port: health}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | int | max 1 }}
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          {{- include "distlog.container" . | nindent 10 }}
      volumes:
        {{- include "distlog.volumes" . | nindent 8 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "distlog.claim" . | nindent 8 }}
