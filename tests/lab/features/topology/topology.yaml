# A dual-stack cluster in two racks. No node has an address in this file.
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.34.3
    endpoint: "198.51.100.11:6443"
    podSubnet: "10.244.0.0/16,fd00:244::/56"
    serviceSubnet: "10.96.0.0/16,fd00:96::/112"
  keyAlgorithm: ECDSA-P256
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  maintenanceDomain: rack
  pools:
    - name: cp
      role: control-plane
      nodeSubnets: [198.51.100.0/24]
      nodes: [{ name: n1, labels: { rack: a } }, { name: n2, labels: { rack: b } }]
    - name: worker
      role: worker
      maxUnavailable: 2
      labels: { team: pool }
      nodes:
        - { name: n3, labels: { rack: b, team: own, topology.kubernetes.io/zone: one } }
        - { name: n4, labels: { rack: a } }
    - name: storage
      role: worker
      labels: { rack: a }
      nodeSubnets: [203.0.113.0/24]
      nodes: [{ name: n5 }]
