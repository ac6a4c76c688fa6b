apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "distlog.name" . }}
  {{- include "distlog.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "distlog.selector" . | nindent 6 }}
