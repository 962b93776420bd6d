# What is added to a cluster that exists: one control plane and one worker, known by name. Version and endpoint are the cluster's
# own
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
