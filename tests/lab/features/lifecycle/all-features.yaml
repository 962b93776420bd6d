# Each feature adds its settings.
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.33.4
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - { name: cp, role: control-plane, count: 3, nodes: [{ name: n1 }, { name: n2 }, { name: n3 }] }
    - { name: worker, role: worker, count: 2, nodes: [{ name: n4 }, { name: n5 }] }
