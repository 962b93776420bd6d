# Pods with a budget. parts.sh replaces the upper-case placeholders.
apiVersion: apps/v1
kind: Deployment
metadata: { name: NAME }
spec:
  replicas: REPLICAS
  selector: { matchLabels: { app: NAME } }
  template:
    metadata: { labels: { app: NAME } }
    spec:
      nodeSelector: { PLACE }
      automountServiceAccountToken: false
      containers: [{ name: pause, image: "IMAGE" }]
      volumes: [{ name: scratch, emptyDir: {} }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: NAME }
spec:
  maxUnavailable: ALLOWED
  selector: { matchLabels: { app: NAME } }
