apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: distlog
  labels: {app.kubernetes.io/name: distlog}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: distlog}
