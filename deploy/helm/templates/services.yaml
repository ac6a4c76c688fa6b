apiVersion: v1
kind: Service
metadata:
  name: {{ include "distlog.name" . }}
  {{- include "distlog.metadata" . | nindent 2 }}
  annotations: {{ include "distlog.strings" (list "service.annotations" .Values.service.annotations) }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "distlog.selector" . | nindent 4 }}
  ports:
    {{- include "distlog.clientPorts" . | nindent 4 }}
---
# Gives each server a name, also before it is ready: the servers must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "distlog.name" . }}-peers
  {{- include "distlog.metadata" . | nindent 2 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "distlog.selector" . | nindent 4 }}
  ports:
    {{- include "distlog.clientPorts" . | nindent 4 }}
    - {name: health, port: {{ (include "distlog.server" . | fromJson).ports.health }}, targetPort: health}
{{- if .Values.podServices.enabled }}
{{- range until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" (include "distlog.name" $) . }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}
  {{- include "distlog.metadata" $ | nindent 2 }}
  annotations: {{ include "distlog.strings" (list "podServices.annotations" $.Values.podServices.annotations) | replace "$(POD)" $pod }}
spec:
  type: {{ $.Values.podServices.type }}
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    {{- include "distlog.clientPorts" $ | nindent 4 }}
{{- end }}
{{- end }}
