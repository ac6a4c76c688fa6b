{{- /* Before an upgrade changes anything, a Job runs `distlogd check` with the new image, settings and files. */}}
{{- $isIssued := not (empty .Values.tls.certManager.issuerRef) }}
{{- /* The upgrade itself may have cert-manager make the Secret. */}}
{{- if and .Release.IsUpgrade (or (not $isIssued) (lookup "v1" "Secret" .Release.Namespace (include "distlog.secret" . | trimAll `"`))) }}
{{- $name := include "distlog.name" . }}
{{- $server := include "distlog.server" . | fromJson }}
{{- if $isIssued }}
  {{- /* A new host comes into the certificate only with the upgrade. */}}
  {{- $_ := printf "$(POD).%s:%v" (include "distlog.peers" .) $server.ports.rpc | set $server.ofPod "advertise.rpc" }}
{{- end }}
{{- $pod := include "distlog.pod" . | fromYaml }}
{{- with .Values.serviceAccount }}
  {{- if and (or .create .annotations) (not (lookup "v1" "ServiceAccount" $.Release.Namespace $pod.serviceAccountName)) }}
    {{- $_ := unset $pod "serviceAccountName" }}
  {{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-check
  {{- include "distlog.metadata" . | nindent 2 }}
  annotations: {helm.sh/hook: pre-upgrade, helm.sh/hook-weight: "-1", helm.sh/hook-delete-policy: "before-hook-creation,hook-succeeded"}
data:
  {{- include "distlog.files" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-check
  {{- include "distlog.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # A missing image or Secret keeps the pod from starting.
  activeDeadlineSeconds: 600
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      {{- /* The sidecar of a service mesh would keep the Job from completing. */}}
      labels: {{ include "distlog.strings" (list "podLabels" .Values.podLabels) | fromJson | merge (dict "sidecar.istio.io/inject" "false") | toJson }}
      annotations: {{ include "distlog.strings" (list "podAnnotations" .Values.podAnnotations) | fromJson | merge (dict "linkerd.io/inject" "disabled") | toJson }}
    spec:
      restartPolicy: Never
      {{- toYaml $pod | nindent 6 }}
      containers:
        {{- /* Each folder has a certificate and rules of its own. */}}
        {{- range until (empty .Values.folders | ternary 1 (int .Values.replicas)) }}
        - name: {{ $name }}-{{ . }}
          command: [/usr/bin/distlogd, check, --config, /etc/distlog/config/distlogd.yaml]
          env:
            - {name: POD, value: {{ $name }}-{{ . -}} }
            # A store that is down keeps no server from starting.
            - {name: DISTLOG_CHECK_SKIP_BUCKET, value: "1"}
            {{- include "distlog.settingsEnv" $server | nindent 12 }}
            {{- with include "distlog.extraEnv" $ }}{{ trim . | nindent 12 }}{{ end }}
          # Small, so that it fits beside the servers.
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {{ ($.Values.resources).limits | default dict | toJson -}} }
          {{- omit (include "distlog.container" $ | fromYaml) "resources" | toYaml | nindent 10 }}
        {{- end }}
      volumes:
        - {name: config, configMap: {name: {{ $name }}-check}}
        - {name: data, emptyDir: {}}
        {{- include "distlog.volumes" . | fromYamlArray | rest | toYaml | nindent 8 }}
{{- end }}
