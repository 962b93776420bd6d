# For machines and users.
apiVersion: v1
kind: Service
metadata:
  name: muster
spec:
  type: LoadBalancer
  # Preserve client addresses. By default, traffic may come from a node's address. All clients would then share the
  # per-address limits, and one client could lock out the others.
  externalTrafficPolicy: Local
  selector: {app.kubernetes.io/name: muster}
  ports:
    - {name: enrolment, port: 9443}
    - {name: nodes, port: 9444}
    - {name: users, port: 9445}
    - {name: http, port: 9080}
---
# Stable DNS names for traffic between the servers.
apiVersion: v1
kind: Service
metadata:
  name: muster-servers
spec:
  clusterIP: None
  # The servers must elect a leader before any of them is ready.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: muster}
  ports:
    - {name: peers, port: 9446}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: muster
spec:
  # Quorum is 2 of 3.
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: muster}
