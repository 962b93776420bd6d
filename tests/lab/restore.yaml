# Control planes behind a virtual IP, and workers. The test adds encryption of Secrets.
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.34.3
    virtualIP: 192.0.2.100
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - { name: cp, role: control-plane }
    - { name: worker, role: worker }
