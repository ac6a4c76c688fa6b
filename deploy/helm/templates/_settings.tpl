{{/*
What the values mean for a server, as JSON. All objects take ports and addresses from here, so that they agree with `settings`.
  file      the text of distlogd.yaml
  checksum  of the settings whose change needs a restart
  ofPod     the settings that differ between the pods, with $(POD); they become environment variables
  hold      shutdown.hold
  ports     the ports that Services lead to, by name
It fails for a value that would have no effect.
*/}}
{{- define "distlog.server" -}}
{{- if and .Values.bootstrap (gt (int .Values.replicas) 3) }}
  {{- fail "more than 3 replicas need bootstrap=false: install 3, and add the others once they run" }}
{{- end }}
{{- $server := dict "chart" . "settings" dict "ofPod" dict "ports" dict }}
{{- include "distlog.flatten" (dict "from" .Values.settings "to" $server "prefix" "") }}
{{- include "distlog.resolvePorts" $server }}
{{- include "distlog.resolveNames" $server }}
{{- include "distlog.findConflicts" $server }}
{{- if .Values.folders }}{{ include "distlog.resolveFolders" $server }}{{ end }}
{{- include "distlog.checkBucket" $server }}
{{- /* Not in the file, where images before 1.4 would refuse it. A variable wins, so it repeats what `files` says. */}}
{{- $given := dict "settings" dict }}
{{- $text := get (default dict .Values.files) "distlogd.yaml" | toString }}
{{- include "distlog.flatten" (dict "from" (pick (fromYaml $text) "shutdown" "shutdown.hold") "to" $given "prefix" "") }}
{{- $_ := dig "shutdown.hold" (dig "shutdown.hold" "24h" $server.settings) $given.settings | toString | set $server "hold" }}
{{- $_ := unset $server.settings "shutdown.hold" }}
{{- $file := include "distlog.defaultSettings" $server | fromYaml }}
{{- range $key, $value := $server.settings }}{{ $_ := set $file $key $value }}{{ end }}
{{- /* Only an empty server reads join.bootstrapExpect. */}}
{{- $_ := omit $file "join.bootstrapExpect" | toYaml | sha256sum | set $server "checksum" }}
{{- set (pick $server "checksum" "ofPod" "hold" "ports") "file" (toYaml $file) | toJson }}
{{- end }}

{{/* What the chart sets in distlogd.yaml, unless `settings` has the same key. */}}
{{- define "distlog.defaultSettings" -}}
node.dataDir: /var/lib/distlog/data
{{- range $name, $port := .ports }}
listen.{{ $name }}: "[::]:{{ $port }}"
{{- end }}
join.bootstrapExpect: {{ ternary 3 0 .chart.Values.bootstrap }}
join.seeds:
{{- range until 3 }}
  - {{ include "distlog.name" $.chart }}-{{ . }}.{{ include "distlog.peers" $.chart }}:{{ $.ports.rpc }}
{{- end }}
tls.cert: /etc/distlog/tls/tls.crt
tls.key: /etc/distlog/tls/tls.key
tls.ca: /etc/distlog/{{ if .chart.Values.tls.caBundle }}ca-bundle{{ else }}tls{{ end }}/ca.crt
acl.policy: /etc/distlog/config/policy.csv
{{- if and (.chart.Values.bucket).secretName .hasBucket }}
bucket.credentials: /etc/distlog/bucket/credentials
{{- end }}
{{- end }}

{{/* Copies `from` into the settings of `to`, with dotted keys. A nested key, as --set makes it, replaces a dotted default of values.yaml. */}}
{{- define "distlog.flatten" -}}
{{- range $name, $value := .from }}
  {{- if not (kindIs "map" $value) }}
    {{- $key := print $.prefix $name }}
    {{- $earlier := dig $key $value $.to.settings | toJson }}
    {{- $isDefault := has (print $key "=" $earlier) (list "node.eventLoops=1" `shutdown.drain="20s"`) }}
    {{- if and (ne $earlier (toJson $value)) (not $isDefault) }}
      {{- fail (printf "settings.%s is %s as a dotted key, and %s as a nested one: set only one" $key $earlier (toJson $value)) }}
    {{- end }}
    {{- /* A number where the server takes text, such as an audience, must have kept its digits. */}}
    {{- if hasPrefix "auth." $key }}{{ $_ := include "distlog.text" (list (print "settings." $key) $value) }}{{ end }}
    {{- $_ := set $.to.settings $key $value }}
  {{- end }}
{{- end }}
{{- range $name, $value := .from }}
  {{- if kindIs "map" $value }}{{ include "distlog.flatten" (dict "from" $value "to" $.to "prefix" (print $.prefix $name ".")) }}{{ end }}
{{- end }}
{{- end }}

{{/* Fills `ports`. One that is off, or on a loopback address, is left out. */}}
{{- define "distlog.resolvePorts" -}}
{{- range $name, $default := dict "rpc" 8400 "http" 8080 "kafka" 9092 "health" 8081 }}
  {{- $key := print "listen." $name }}
  {{- $values := index $.chart.Values $name }}
  {{- $port := int $values.port }}
  {{- $isNeeded := has $name (list "rpc" "health") }}
  {{- $isOpen := or $isNeeded $values.enabled }}
  {{- if hasKey $.settings $key }}
    {{- $address := get $.settings $key | default "" | toString | trim | lower }}
    {{- $given := regexFind ":[0-9]+$" $address | trimPrefix ":" | atoi }}
    {{- if regexMatch `^(|off|false|no|(localhost|127\.[0-9.]+|\[::1\]):[0-9]+)$` $address }}
      {{- if $isNeeded }}{{ fail (printf "settings.%s must be reachable from outside the pod, as [::]:%d is" $key $port) }}{{ end }}
      {{- $isOpen = false }}
    {{- else if or (lt $given 1) (gt $given 65535) }}
      {{- fail (printf "settings.%s must be host:port, as in [::]:%d, not %q" $key $port $address) }}
    {{- else if not $isOpen }}
      {{- fail (printf "settings.%s needs %s.enabled: no Service would lead to it" $key $name) }}
    {{- else if not (has $port (list $default $given)) }}
      {{- fail (printf "settings.%s has the port %d, but %s.port is %d: set only one" $key $given $name $port) }}
    {{- end }}
    {{- $port = $given }}
  {{- end }}
  {{- if $isOpen }}{{ $_ := set $.ports $name $port }}{{ end }}
{{- end }}
{{- end }}

{{/* Fills `ofPod`, and takes its keys out of `settings`. */}}
{{- define "distlog.resolveNames" -}}
{{- $own := dict "advertise.rpc" .chart.Values.rpc.advertise "advertise.kafka" .chart.Values.kafka.advertise }}
{{- $_ := set .ofPod "node.id" "$(POD)" }}
{{- range $name, $port := pick .ports "rpc" "kafka" }}
  {{- $_ := set $.ofPod (print "advertise." $name) (printf "$(POD).%s:%d" (include "distlog.peers" $.chart) $port) }}
{{- end }}
{{- range $key := list "node.id" "advertise.rpc" "advertise.kafka" }}
  {{- $given := get $.settings $key | default "" | toString }}
  {{- $value := get $own $key | default $given }}
  {{- if and $given (ne $given $value) }}
    {{- fail (printf "set only one of settings.%s and %s.advertise" $key (trimPrefix "advertise." $key)) }}
  {{- end }}
  {{- if $value }}
    {{- if not (contains "$(POD)" $value) }}
      {{- fail (printf "settings.%s must differ between the servers: put $(POD), the pod's name, into %q" $key $value) }}
    {{- end }}
    {{- $_ := set $.ofPod $key $value }}
  {{- end }}
  {{- $_ := unset $.settings $key }}
{{- end }}
{{- end }}

{{/* Fills `hasBucket`. */}}
{{- define "distlog.checkBucket" -}}
{{- $values := .chart.Values }}
{{- $url := get .settings "bucket.url" | default "" | toString | trim | lower }}
{{- $_ := set . "hasBucket" (not (has $url (list "" "off" "false" "no"))) }}
{{- if not .hasBucket }}
  {{- $isIdle := and ($values.bucket).secretName (not (hasKey .settings "bucket.url")) }}
  {{- if and $isIdle (not ($values.restore).enabled) }}{{ fail "bucket.secretName needs settings.bucket.url; to run without a bucket, set that to off" }}{{ end }}
{{- else if and ($values.bucket).secretName (get .settings "bucket.credentials") }}
  {{- fail "set only one of bucket.secretName and settings.bucket.credentials" }}
{{- else if not (or ($values.bucket).secretName (get .settings "bucket.credentials")) }}
  {{- $usesInstance := has (get .settings "bucket.instanceRole" | toString | trim | lower) (list "on" "true" "yes" "1") }}
  {{- if not (or $usesInstance (include "distlog.serviceAccount" .chart) $values.extraEnv) }}
    {{- fail "settings.bucket.url needs a key: set bucket.secretName, serviceAccount, extraEnv, settings.bucket.credentials or settings.bucket.instanceRole" }}
  {{- end }}
{{- end }}
{{- if ($values.restore).enabled }}
  {{- if not .hasBucket }}{{ fail "restore.enabled needs settings.bucket.url" }}{{ end }}
  {{- if $values.bootstrap }}{{ fail "restore.enabled needs bootstrap=false: after a failed restore, empty servers would form a cluster" }}{{ end }}
{{- end }}
{{- end }}

{{- define "distlog.findConflicts" -}}
{{- $values := .chart.Values }}
{{- if and $values.tls.caBundle (hasKey .settings "tls.ca") }}{{ fail "set only one of tls.caBundle and settings.tls.ca" }}{{ end }}
{{- if and (not $values.bootstrap) (get .settings "join.bootstrapExpect" | int) }}
  {{- fail "with bootstrap=false, remove settings.join.bootstrapExpect: it lets empty servers form a cluster" }}
{{- end }}
{{- if and (get (default dict $values.files) "policy.csv") (include "distlog.hasOwnPolicy" $values) }}
  {{- fail "set only one of policy and the file policy.csv in files" }}
{{- end }}
{{- with get (default dict $values.files) "distlogd.yaml" }}
  {{- $file := dict "settings" dict }}
  {{- include "distlog.flatten" (dict "from" (fromYaml .) "to" $file "prefix" "") }}
  {{- range keys (omit $.settings "node.eventLoops" "shutdown.drain" "shutdown.hold") }}
    {{- if not (hasKey $file.settings .) }}{{ fail (printf "settings.%s must also be in the file distlogd.yaml in files, which replaces settings" .) }}{{ end }}
  {{- end }}
{{- end }}
{{- $drain := include "distlog.seconds" (get .settings "shutdown.drain" | default "20s") }}
{{- if gt (addf $drain 10) (float64 $values.terminationGracePeriodSeconds) }}
  {{- fail "terminationGracePeriodSeconds must be 10 s above settings.shutdown.drain, or Kubernetes kills the server earlier" }}
{{- end }}
{{- end }}

{{/* Takes the values. Empty if `policy` is like its default, which only has comments and grants to root. */}}
{{- define "distlog.hasOwnPolicy" -}}
{{- if not (regexMatch `^((p, root, \*, [a-z.]+|#.*)\n)*$` .policy) }}true{{ end }}
{{- end }}
