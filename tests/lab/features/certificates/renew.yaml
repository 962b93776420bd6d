# Three control planes behind a load balancer, with short-lived certificates. renew.sh sets their lifetime.
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.34.3
    endpoint: "192.0.2.1:6443"
  keyAlgorithm: ECDSA-P256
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
  kubeadm:
    cluster:
      certificateValidityPeriod: 30m
