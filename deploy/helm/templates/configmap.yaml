apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "distlog.name" . }}
  {{- include "distlog.metadata" . | nindent 2 }}
data:
  distlogd.yaml: |
    {{- include "distlog.settings" . | nindent 4 }}
  # A server does not reload rules whose last line has no end.
  policy.csv: {{ printf "%s\n" (trimSuffix "\n" .Values.policy) | quote }}
  {{- range $name, $text := .Values.files }}
  {{ $name | quote }}: {{ $text | quote }}
  {{- end }}
