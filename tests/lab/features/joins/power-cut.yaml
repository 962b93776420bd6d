# One control plane, and three workers without a disk.
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.34.3
    endpoint: "192.0.2.11:6443"
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - name: cp
      role: control-plane
      nodes:
        - { name: n1, address: 192.0.2.11 }
    - name: worker
      role: worker
      labels: { node-role.kubernetes.io/worker: "", rack: r7 }
      taints: ["muster.example/lab=yes:PreferNoSchedule"]
      nodes:
        - { name: n2, address: 192.0.2.12 }
        - { name: n3, address: 192.0.2.13 }
        - { name: n4, address: 192.0.2.14 }
