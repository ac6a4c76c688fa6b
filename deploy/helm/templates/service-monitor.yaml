{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "distlog.name" . }}
  {{- $labels := include "distlog.strings" (list "serviceMonitor.labels" .Values.serviceMonitor.labels) | fromJson }}
  {{- mergeOverwrite (include "distlog.metadata" . | fromYaml) (dict "labels" $labels) | toYaml | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "distlog.selector" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: health
      interval: 15s
      relabelings:
        # A pod keeps its name, but not its address.
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
        # The rules and the dashboard look for jobs whose name starts with distlog.
        - {replacement: distlog-{{ .Release.Name }}, targetLabel: job}
{{- end }}
