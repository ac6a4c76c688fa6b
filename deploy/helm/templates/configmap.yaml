apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "distlog.name" . }}
  {{- include "distlog.metadata" . | nindent 2 }}
data:
  {{- include "distlog.files" . | nindent 2 }}
