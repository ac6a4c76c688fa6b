# For gRPC clients outside Kubernetes. Needs a Gateway with a TLS listener in the mode Passthrough, because the servers verify
# the clients' certificates themselves. The servers' certificate must have this host name, too.
apiVersion: gateway.networking.k8s.io/v1
kind: TLSRoute
metadata:
  name: distlog
  labels: {app.kubernetes.io/name: distlog}
spec:
  parentRefs:
    - name: gateway
  hostnames: [distlog.example.com]
  rules:
    - backendRefs:
        - {name: distlog, port: 8400}
