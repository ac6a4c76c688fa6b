{{/* Takes the values, and returns the files that a pod uses of its folder, by setting. `settings` wins. */}}
{{- define "distlog.folderFiles" -}}
{{- $given := dict "settings" dict }}
{{- include "distlog.flatten" (dict "from" .settings "to" $given "prefix" "") }}
{{- $files := dict "tls.cert" "server.pem" "tls.key" "server-key.pem" "tls.ca" "ca.pem" "tls.crl" "ca.crl" "acl.policy" "policy.csv" }}
{{- range keys $given.settings }}{{ $_ := unset $files . }}{{ end }}
{{- toJson $files }}
{{- end }}

{{/* Pods of a StatefulSet have the same volumes, so this one has all folders, each under the name of its pod. */}}
{{- define "distlog.folderVolume" -}}
projected:
  defaultMode: 0440
  sources:
    {{- range $number, $secret := .Values.folders }}
    - secret:
        name: {{ quote $secret }}
        items:
          {{- range include "distlog.folderFiles" $.Values | fromJson }}
          - {key: {{ . }}, path: {{ include "distlog.name" $ }}-{{ $number }}/{{ . -}} }
          {{- end }}
    {{- end }}
{{- end }}

{{/* Adds what the folders need to `ofPod` and `settings`. */}}
{{- define "distlog.resolveFolders" -}}
{{- $values := .chart.Values }}
{{- if lt (len $values.folders) (int $values.replicas) }}
  {{- fail "folders needs a Secret for each replica: `distlogd init --add` writes further folders" }}
{{- end }}
{{- if or $values.tls.secretName $values.tls.caBundle $values.tls.certManager.issuerRef }}
  {{- fail "set only one of folders and tls" }}
{{- end }}
{{- range $key, $file := include "distlog.folderFiles" $values | fromJson }}
  {{- $_ := set $.ofPod $key (print "/etc/distlog/tls/$(POD)/" $file) }}
{{- end }}
{{- if hasKey .ofPod "acl.policy" }}
  {{- if or (get (default dict $values.files) "policy.csv") (include "distlog.hasOwnPolicy" $values) }}
    {{- fail "set only one of folders and policy: the rules are in the folders" }}
  {{- end }}
{{- end }}
{{- $_ := merge .settings (dict "tls.clientAuth" "optional" "tls.peerNames" "node1,node2,node3,node4,node5,node6,node7,node8,node9") }}
{{- end }}
