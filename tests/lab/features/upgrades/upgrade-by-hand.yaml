# A cluster with everything that an upgrade undoes. n3 has the next version from the start, and waits for it.
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.33.4
    endpoint: "192.0.2.11:6443"
    csrApproval: muster
    clusterInfo: closed
  admission: bound
  addons: [{ name: service-proxy, files: [service-proxy.yaml] }, { name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - name: cp
      role: control-plane
      nodes:
        - { name: n1, address: 192.0.2.11 }
    - name: worker
      role: worker
      labels: { rack: r7 }
      taints: ["muster.example/lab=yes:PreferNoSchedule", "muster.example/agent-not-ready:PreferNoSchedule"]
      nodes:
        - { name: n2, address: 192.0.2.12 }
        - { name: n3, address: 192.0.2.13 }
  kubeadm:
    init:
      skipPhases: [addon/kube-proxy]
      patches: { directory: /etc/patches }
    join:
      patches: { directory: /etc/patches }
