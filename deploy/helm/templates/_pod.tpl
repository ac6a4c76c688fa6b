{{/* What the pods of the servers, of a restore and of the check before an upgrade have in common. */}}

{{- define "distlog.pod" -}}
{{- with include "distlog.serviceAccount" . -}}
serviceAccountName: {{ quote . }}
{{ end -}}
automountServiceAccountToken: false
# The Service would add variables such as DISTLOG_PORT, which look like settings.
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - {{ include "distlog.strings" (list "image.pullSecrets" (kindIs "map" . | ternary . (dict "name" .))) }}
  {{- end }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
nodeSelector: {{ include "distlog.strings" (list "nodeSelector" .Values.nodeSelector) }}
{{- with .Values.tolerations }}
tolerations:
  {{- range . }}
  {{- $strings := include "distlog.strings" (list "tolerations" (omit . "tolerationSeconds")) | fromJson }}
  - {{ merge (pick . "tolerationSeconds") $strings | toJson }}
  {{- end }}
{{- end }}
securityContext: {{ include "distlog.securityContext" (list .Values "podSecurityContext") }}
{{- end }}

{{- define "distlog.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
resources: {{ toJson .Values.resources }}
securityContext: {{ include "distlog.securityContext" (list .Values "securityContext") }}
volumeMounts:
  - {name: data, mountPath: /var/lib/distlog}
  - {name: config, mountPath: /etc/distlog/config, readOnly: true}
  - {name: tls, mountPath: /etc/distlog/tls, readOnly: true}
  {{- if .Values.tls.caBundle }}
  - {name: ca-bundle, mountPath: /etc/distlog/ca-bundle, readOnly: true}
  {{- end }}
  {{- if (.Values.bucket).secretName }}
  - {name: bucket-key, mountPath: /etc/distlog/bucket, readOnly: true}
  {{- end }}
  {{- range .Values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{/* Takes the result of distlog.server. The variable POD must come before these. */}}
{{- define "distlog.settingsEnv" -}}
- {name: DISTLOG_SHUTDOWN_HOLD, value: {{ quote .hold -}} }
{{- range $key, $value := .ofPod }}
- name: DISTLOG_{{ upper $key | replace "." "_" }}
  value: {{ quote $value }}
{{- end }}
{{- end }}

{{- define "distlog.extraEnv" -}}
{{- range .Values.extraEnv }}
- {{ merge (pick . "valueFrom") (include "distlog.strings" (list "extraEnv" (omit . "valueFrom")) | fromJson) | toJson }}
{{- end }}
{{- end }}

{{/* The data of the ConfigMap. */}}
{{- define "distlog.files" -}}
{{- $files := include "distlog.strings" (list "files" .Values.files) | fromJson -}}
distlogd.yaml: |
  {{- get $files "distlogd.yaml" | default (include "distlog.server" . | fromJson).file | nindent 2 }}
# A server does not reload rules whose last line has no end.
policy.csv: {{ printf "%s\n" (get $files "policy.csv" | default .Values.policy | trimSuffix "\n") | quote }}
{{- range $name, $text := omit $files "distlogd.yaml" "policy.csv" }}
{{ $name | quote }}: {{ $text | quote }}
{{- end }}
{{- end }}

{{/* The first one is that of the ConfigMap. */}}
{{- define "distlog.volumes" -}}
- name: config
  configMap:
    name: {{ include "distlog.name" . }}
# The server refuses a key that everybody may read.
- name: tls
  {{- if .Values.folders }}
  {{- include "distlog.folderVolume" . | nindent 2 }}
  {{- else }}
  secret: {secretName: {{ include "distlog.secret" . }}, defaultMode: 0440}
  {{- end }}
{{- with include "distlog.caVolume" . }}
- {{ . }}
{{- end }}
{{- with (.Values.bucket).secretName }}
- name: bucket-key
  secret:
    secretName: {{ quote . }}
    defaultMode: 0440
    items: [{key: {{ $.Values.bucket.key | default "credentials" | quote }}, path: credentials}]
{{- end }}
{{- range .Values.extraVolumes }}
{{- if or (has .name (list "data" "config" "tls" "ca-bundle")) (and ($.Values.bucket).secretName (eq .name "bucket-key")) }}
{{- fail (printf "extraVolumes: the name %s is that of a volume of the chart" .name) }}
{{- end }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "distlog.claim" -}}
accessModes: [ReadWriteOnce]
resources:
  requests:
    storage: {{ quote .Values.storage.size }}
{{- with .Values.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}
