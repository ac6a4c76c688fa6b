# Needs the Prometheus Operator. Add the labels that its serviceMonitorSelector asks for.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: distlog
  labels: {app.kubernetes.io/name: distlog}
spec:
  # The rules and the dashboard look for jobs whose name starts with distlog.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {app.kubernetes.io/name: distlog, app.kubernetes.io/component: peers}
  endpoints:
    - port: health
      interval: 15s
      relabelings:
        # A pod keeps its name, but not its address.
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
