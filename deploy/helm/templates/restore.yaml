{{- if (.Values.restore).enabled }}
{{- $name := include "distlog.name" . }}
# The StatefulSet gives this claim to its first pod.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $name }}-0
  {{- include "distlog.metadata" . | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  {{- include "distlog.claim" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore
  {{- include "distlog.metadata" . | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{ include "distlog.strings" (list "podLabels" .Values.podLabels) }}
      annotations: {{ include "distlog.strings" (list "podAnnotations" .Values.podAnnotations) }}
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- include "distlog.pod" . | nindent 6 }}
      containers:
        - name: distlogd
          command: [/usr/bin/distlogd, restore, --config, /etc/distlog/config/distlogd.yaml]
          args:
            - --from-bucket
            {{- with .Values.restore.at }}
            - --at
            - {{ quote . }}
            {{- end }}
            {{- with .Values.restore.point }}
            - --point
            - {{ quote . }}
            {{- end }}
            {{- if .Values.restore.allowLostObjects }}
            - --allow-lost-objects
            {{- end }}
          {{- with include "distlog.extraEnv" . }}
          env:
            {{- trim . | nindent 12 }}
          {{- end }}
          {{- include "distlog.container" . | nindent 10 }}
      volumes:
        {{- include "distlog.volumes" . | nindent 8 }}
        - name: data
          persistentVolumeClaim: {claimName: data-{{ $name }}-0}
{{- end }}
