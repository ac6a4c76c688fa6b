{{- if .Values.tls.certManager.issuerRef }}
{{- $name := include "distlog.name" . }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "distlog.name" . }}
  {{- include "distlog.metadata" . | nindent 2 }}
spec:
  secretName: {{ include "distlog.secret" . }}
  issuerRef: {{ include "distlog.strings" (list "tls.certManager.issuerRef" .Values.tls.certManager.issuerRef) }}
  # Whoever has a certificate with this name counts as a server.
  commonName: {{ $name }}-server
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  dnsNames:
    - {{ $name }}
    - {{ $name }}.{{ .Release.Namespace }}
    - {{ $name }}.{{ .Release.Namespace }}.svc
    - {{ $name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
    - "*.{{ include "distlog.peers" . }}"
    - "*.{{ include "distlog.peers" . }}.{{ .Values.clusterDomain }}"
    {{- $hosts := .Values.tls.certManager.extraDnsNames }}
    {{- range $address := omit (include "distlog.server" . | fromJson).ofPod "node.id" }}
    {{- if not (hasPrefix (printf "$(POD).%s:" (include "distlog.peers" $)) $address) }}
    {{- range until (int $.Values.replicas) }}
    {{- $hosts = splitList ":" $address | first | replace "$(POD)" (printf "%s-%d" $name .) | append $hosts }}
    {{- end }}
    {{- end }}
    {{- end }}
    {{- range uniq $hosts }}
    - {{ quote . }}
    {{- end }}
{{- end }}
