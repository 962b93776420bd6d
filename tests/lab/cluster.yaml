# Four machines, all known by name; each carries a token bound to its node.
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.34.3
    endpoint: "192.0.2.11:6443"
  keyAlgorithm: ECDSA-P256
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - name: cp
      role: control-plane
      count: 2
      nodes:
        - { name: n1, address: 192.0.2.11 }
        - { name: n2, address: 192.0.2.12 }
    - name: worker
      role: worker
      count: 2
      nodes:
        - { name: n3, address: 192.0.2.13 }
        - { name: n4, address: 192.0.2.14 }
  kubeadm:
    kubelet: { serverTLSBootstrap: true }
