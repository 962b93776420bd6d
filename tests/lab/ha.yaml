# Three control planes and two workers, with a closed cluster-info, labels and a taint.
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.34.3
    endpoint: "192.0.2.11:6443"
    csrApproval: muster
    clusterInfo: closed
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - name: cp
      role: control-plane
      count: 3
      nodes:
        - { name: n1, address: 192.0.2.11 }
        - { name: n2, address: 192.0.2.12 }
        - { name: n3, address: 192.0.2.13 }
    - name: worker
      role: worker
      count: 2
      labels: { node-role.kubernetes.io/worker: "", topology.kubernetes.io/zone: lab }
      taints: ["muster.example/lab=yes:PreferNoSchedule"]
      nodes:
        - { name: n4, address: 192.0.2.14 }
        - { name: n5, address: 192.0.2.15 }
  kubeadm:
    kubelet: { serverTLSBootstrap: true }
