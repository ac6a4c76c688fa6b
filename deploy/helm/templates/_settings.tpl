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

{{/* Copies `from` into `to`, with dotted keys. Nested keys win: --set makes those, and values.yaml has dotted ones. */}}
{{- define "distlog.flatten" -}}
{{- range $key, $value := .from }}
{{- if not (kindIs "map" $value) }}{{ $_ := set $.to (print $.prefix $key) $value }}{{ end }}
{{- end }}
{{- range $key, $value := .from }}
{{- if kindIs "map" $value }}{{ include "distlog.flatten" (dict "from" $value "to" $.to "prefix" (print $.prefix $key ".")) }}{{ end }}
{{- end }}
{{- end }}

{{- define "distlog.settings" -}}
{{- if and .Values.bootstrap (gt (int .Values.replicas) 3) }}
{{- fail "more than 3 replicas need bootstrap=false: install 3, and add the others once they run" }}
{{- end }}
{{- $all := include "distlog.defaultSettings" . | fromYaml }}
{{- include "distlog.flatten" (dict "from" .Values.settings "to" $all "prefix" "") }}
{{- toYaml $all }}
{{- end }}
