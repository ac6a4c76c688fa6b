{{/* What the chart sets in distlogd.yaml, unless `settings` has the same key. */}}
{{- define "distlog.defaultSettings" -}}
node.dataDir: /var/lib/distlog/data
{{- range include "distlog.clientPorts" . | fromYamlArray }}
listen.{{ .targetPort }}: "[::]:{{ .port }}"
{{- end }}
listen.health: "[::]:{{ .Values.health.port }}"
join.bootstrapExpect: {{ ternary 3 0 .Values.bootstrap }}
join.seeds:
{{- range until 3 }}
  - {{ include "distlog.name" $ }}-{{ . }}.{{ include "distlog.peers" $ }}:{{ $.Values.rpc.port }}
{{- end }}
tls.cert: /etc/distlog/tls/tls.crt
tls.key: /etc/distlog/tls/tls.key
tls.ca: /etc/distlog/tls/ca.crt
acl.policy: /etc/distlog/config/policy.csv
{{- end }}

{{- define "distlog.settings" -}}
{{- if and .Values.bootstrap (gt (int .Values.replicas) 3) }}
{{- fail "more than 3 replicas need bootstrap=false: install 3, and add the others once they run" }}
{{- end }}
{{- mergeOverwrite (include "distlog.defaultSettings" . | fromYaml) .Values.settings | toYaml }}
{{- end }}
