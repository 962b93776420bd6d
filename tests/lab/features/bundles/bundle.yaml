# A cluster whose machines get all their software from Muster. bundle.sh fills the nodes in.
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.33.4
    endpoint: "ENDPOINT:6443"
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - name: cp
      role: control-plane
      count: COUNT
      install: { software: bundle }
      nodes: [CONTROL_PLANES]
    - name: worker
      role: worker
      install: { software: bundle }
      nodes: [WORKERS]
    - name: configured
      role: worker
      install: { software: bundle, replaceRuntimeConfig: false }
      nodes: [{ name: n6, address: 192.0.2.16 }]
    - name: packages
      role: worker
      install: { software: packages }
      nodes: [{ name: n7, address: 192.0.2.17 }]
  kubeadm:
    # By default, garbage collection spares images for 2 minutes.
    kubelet: { imageMinimumGCAge: 1s }
