# A cluster with everything that an upgrade undoes. parts.sh fills the machines in.
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.33.4
    endpoint: "ENDPOINT:6443"
    csrApproval: muster
    clusterInfo: closed
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - name: cp
      role: control-plane
      count: COUNT
      nodes: [CONTROL_PLANES]
    - name: worker
      role: worker
      maxUnavailable: 3
      labels: { rack: r7 }
      nodes: [WORKERS]
  kubeadm:
    init:
      patches: { directory: /etc/patches }
    join:
      patches: { directory: /etc/patches }
