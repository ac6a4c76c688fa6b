# For clients: the servers that are ready. Each of them takes every call.
apiVersion: v1
kind: Service
metadata:
  name: distlog
  labels: {app.kubernetes.io/name: distlog}
spec:
  selector: {app.kubernetes.io/name: distlog}
  ports:
    - {name: rpc, port: 8400, targetPort: rpc}
---
# Gives each server a name, also before it is ready: the servers must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: distlog-peers
  labels: {app.kubernetes.io/name: distlog, app.kubernetes.io/component: peers}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: distlog}
  ports:
    - {name: rpc, port: 8400, targetPort: rpc}
    - {name: health, port: 8081, targetPort: health}
