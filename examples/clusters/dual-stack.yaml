# IPv4 and IPv6. The CNI plugin must be configured for both Pod subnets.
apiVersion: muster/v1
kind: Cluster
metadata:
  name: dual
spec:
  kubernetes:
    version: v1.36.3
    endpoint: k8s.dual.example.org:6443
    podSubnet: 10.244.0.0/16,fd00:10:244::/56
    serviceSubnet: 10.96.0.0/16,fd00:10:96::/112
  # addons: [{ name: calico, files: [calico.yaml] }]
  pools:
    - name: control
      role: control-plane
      nodes:
        - { name: cp1, address: "192.0.2.21,2001:db8::21", match: { mac: "52:54:00:12:35:21" } }
    - name: worker
      role: worker
      nodes:
        - { name: w1, address: "192.0.2.22,2001:db8::22", match: { mac: "52:54:00:12:35:22" } }
