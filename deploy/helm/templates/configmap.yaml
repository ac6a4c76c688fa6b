{{- $server := include "distlog.server" . | fromJson }}
{{- $files := include "distlog.strings" (list "files" .Values.files) | fromJson }}
{{- range $value, $warning := $server.warnings }}
# Warning: {{ $value }}: {{ $warning }}.
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "distlog.name" . }}
  {{- include "distlog.metadata" . | nindent 2 }}
data:
  distlogd.yaml: |
    {{- get $files "distlogd.yaml" | default $server.file | nindent 4 }}
  # A server does not reload rules whose last line has no end.
  policy.csv: {{ printf "%s\n" (get $files "policy.csv" | default .Values.policy | trimSuffix "\n") | quote }}
  {{- range $name, $text := omit $files "distlogd.yaml" "policy.csv" }}
  {{ $name | quote }}: {{ $text | quote }}
  {{- end }}
