{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "distlog.name" . }}
  {{- include "distlog.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "distlog.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # TLS and the access rules protect these ports.
    - ports:
        {{- range include "distlog.clientPorts" . | fromYamlArray }}
        - port: {{ .targetPort }}
        {{- end }}
    - ports: [{port: health}]
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ .Values.networkPolicy.monitoringNamespace | quote }}
{{- end }}
