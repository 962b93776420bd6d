# The cluster that `muster cluster create prod` creates.
apiVersion: muster/v1
kind: Cluster
metadata: { name: prod }
spec:
  kubernetes:
    version: v1.34.3
    endpoint: k8s.prod:6443
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - { name: control-plane, role: control-plane, names: hostname }
    - { name: worker, role: worker, admission: token, names: hostname }
