# An existing cluster without anonymous access.
apiVersion: muster/v1
kind: Cluster
metadata: { name: old }
spec:
  kubernetes: { version: v1.34.3, endpoint: "192.0.2.11:6443", clusterInfo: closed }
