# JSON schemas for `spec` of the custom kinds, written from their API references. They have only the fields that our manifests
# use; manifests.py refuses all others.
monitoring.coreos.com/v1 ServiceMonitor:
  required: [selector, endpoints]
  properties:
    jobLabel: &text {type: string, minLength: 1}
    selector:
      properties:
        matchLabels: &texts {type: object, additionalProperties: *text}
    endpoints:
      items:
        properties:
          port: *text
          interval: &duration {type: string, pattern: '^([0-9]+(ms|s|m|h|d))+$'}
          relabelings:
            items:
              properties: {sourceLabels: {items: *text}, targetLabel: *text, replacement: *text}
monitoring.coreos.com/v1 PrometheusRule:
  properties:
    groups:
      items:
        required: [name]
        properties:
          name: *text
          rules:
            items:
              required: [expr]
              properties: {alert: *text, record: *text, expr: *text, for: *duration, labels: *texts, annotations: *texts}
cert-manager.io/v1 Certificate:
  required: [secretName, issuerRef]
  properties:
    secretName: *text
    issuerRef: {required: [name], properties: {name: *text, kind: *text, group: *text}}
    commonName: {type: string, maxLength: 64}
    dnsNames: {items: *text}
    usages: {items: {enum: [digital signature, server auth, client auth]}}
    privateKey:
      properties: {algorithm: {enum: [RSA, ECDSA, Ed25519]}, size: {type: integer}, rotationPolicy: {enum: [Never, Always]}}
gateway.networking.k8s.io/v1 TLSRoute:
  required: [hostnames, rules]
  properties:
    parentRefs:
      items: {required: [name], properties: {name: *text}}
    hostnames: {minItems: 1, items: *text}
    rules:
      items:
        properties:
          backendRefs:
            items:
              required: [name, port]
              properties: {name: *text, port: {type: integer, minimum: 1, maximum: 65535}}
