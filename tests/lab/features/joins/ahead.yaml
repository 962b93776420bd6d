# One machine has an agent. The others use join commands issued before it boots.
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
  kubeadm:
    kubelet: { serverTLSBootstrap: true }
