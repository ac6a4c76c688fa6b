{{- $server := include "distlog.server" . | fromJson }}
{{- range $value, $warning := $server.warnings }}
# Warning: {{ $value }}: {{ $warning }}.
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "distlog.name" . }}
  {{- include "distlog.metadata" . | nindent 2 }}
data:
  {{- include "distlog.files" . | nindent 2 }}
