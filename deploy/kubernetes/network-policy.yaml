apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: distlog
  labels: {app.kubernetes.io/name: distlog}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: distlog}
  policyTypes: [Ingress]
  ingress:
    # Mutual TLS and the access rules protect this port.
    - ports: [{port: rpc}]
    # Metrics have no access control. Name the namespace of your Prometheus. Probes of the kubelet always pass.
    - ports: [{port: health}]
      from:
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: monitoring}
