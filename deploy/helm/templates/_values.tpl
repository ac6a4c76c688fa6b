{{/* Takes a name and a value, and returns the value as text. --set and YAML make numbers and booleans of what looks like one. */}}
{{- define "distlog.text" -}}
{{- $value := last . }}
{{- if kindIs "float64" $value }}
  {{- if not (regexMatch "^-?[0-9]{1,15}$" (toJson $value)) }}
    {{- fail (printf "%s: put the value in quotes: as the number %v it may have lost digits" (first .) $value) }}
  {{- end }}
{{- end }}
{{- if kindIs "string" $value }}{{ $value }}{{ else }}{{ toJson $value }}{{ end }}
{{- end }}

{{/* Takes a duration, such as 1min 30s, and returns its seconds. */}}
{{- define "distlog.seconds" -}}
{{- $sum := 0.0 }}
{{- range regexFindAll "[0-9.]+[a-z]+" (toString . | lower | nospace) -1 }}
  {{- $seconds := regexFind "ms|mic|mil|[a-z]" . | get (dict "ms" 0.001 "mil" 0.001 "s" 1 "m" 60 "h" 3600 "d" 86400 "w" 604800) }}
  {{- $sum = regexFind "[0-9.]+" . | mulf (default 0 $seconds) | addf $sum }}
{{- end }}
{{- $sum }}
{{- end }}

{{/* Takes a name and a map, and returns the map as JSON with only strings, as Kubernetes wants labels and annotations. */}}
{{- define "distlog.strings" -}}
{{- $strings := dict }}
{{- range $key, $value := last . }}
  {{- if not (kindIs "invalid" $value) }}
    {{- $_ := set $strings $key (include "distlog.text" (list (print (first $) "." $key) $value)) }}
  {{- end }}
{{- end }}
{{- toJson $strings }}
{{- end }}

{{/* Like distlog.strings, with a third item: the chart's own entries, which the map must not change. */}}
{{- define "distlog.stringsBeside" -}}
{{- $strings := include "distlog.strings" (initial .) | fromJson }}
{{- range $key, $value := last . }}
  {{- if ne (dig $key $value $strings) $value }}
    {{- fail (printf "%s: the chart needs its own value of %s" (first $) $key) }}
  {{- end }}
  {{- $_ := set $strings $key $value }}
{{- end }}
{{- toJson $strings }}
{{- end }}

{{/*
Takes the values and a name, and returns that security context: the defaults, with the given fields replaced or, by null, removed.
The defaults are not in values.yaml, because `helm upgrade --reuse-values` keeps that file of the earlier chart.
*/}}
{{- define "distlog.securityContext" -}}
{{- $context := get (include "distlog.securityDefaults" . | fromYaml) (last .) }}
{{- $given := index (first .) (last .) }}
{{- if and (hasKey (first .) (last .)) (kindIs "invalid" $given) }}{{ $context = dict }}{{ end }}
{{- range $key, $value := $given }}
  {{- if kindIs "invalid" $value }}{{ $_ := unset $context $key }}{{ else }}{{ $_ := set $context $key $value }}{{ end }}
{{- end }}
{{- toJson $context }}
{{- end }}

{{- define "distlog.securityDefaults" -}}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The volume with tls.caBundle as ca.crt; empty without a bundle. */}}
{{- define "distlog.caVolume" -}}
{{- with .Values.tls.caBundle }}
  {{- $items := list (dict "key" (.key | default "ca.crt") "path" "ca.crt") }}
  {{- if eq (empty .configMapName) (empty .secretName) }}
    {{- fail "tls.caBundle needs either configMapName or secretName" }}
  {{- else if .configMapName }}
    {{- dict "name" "ca-bundle" "configMap" (dict "name" .configMapName "items" $items) | toJson }}
  {{- else }}
    {{- dict "name" "ca-bundle" "secret" (dict "secretName" .secretName "items" $items) | toJson }}
  {{- end }}
{{- end }}
{{- end }}
