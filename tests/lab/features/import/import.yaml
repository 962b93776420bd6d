# Adds a named control plane and worker to an existing cluster. The version and endpoint come from that cluster.
apiVersion: muster/v1
kind: Cluster
metadata: { name: old }
spec:
  kubernetes: { version: v1.34.3, endpoint: "192.0.2.11:6443" }
  admission: bound
  pools:
    - name: control-plane
      role: control-plane
      nodes: [{ name: n2, address: 192.0.2.12 }]
    - name: worker
      role: worker
      nodes: [{ name: n3 }]
