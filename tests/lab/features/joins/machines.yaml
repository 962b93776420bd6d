# Three dual-stack machines. A static Pod preinstalled on n1 holds the endpoint. n2 and n3 share an SMBIOS UUID.
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.34.3
    endpoint: "192.0.2.10:6443"
    podSubnet: 198.19.0.0/16,2001:db8:2::/56
    serviceSubnet: 198.18.0.0/20,2001:db8:1::/112
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - name: cp
      role: control-plane
      nodes:
        - { name: n1, address: "192.0.2.11,2001:db8::11" }
    - name: worker
      role: worker
      nodes:
        - { name: n2, address: "192.0.2.12,2001:db8::12" }
        - { name: n3, address: "192.0.2.13,2001:db8::13" }
  kubeadm:
    kubelet: { serverTLSBootstrap: true }
    proxy: { iptables: { syncPeriod: 31s } }
