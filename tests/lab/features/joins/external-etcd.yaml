# Two control planes and a worker with external etcd. The etcd client certificates are preinstalled on the control planes.
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.34.3
    endpoint: "192.0.2.11:6443"
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - name: cp
      role: control-plane
      certificates: direct
      nodes: [{ name: n1, address: 192.0.2.11 }, { name: n2, address: 192.0.2.12 }]
    - name: worker
      role: worker
      nodes: [{ name: n3, address: 192.0.2.13 }]
  kubeadm:
    cluster:
      etcd:
        external:
          endpoints: ["https://192.0.2.1:12379", "https://192.0.2.1:22379", "https://192.0.2.1:32379"]
          caFile: /etc/etcd-client/ca.crt
          certFile: /etc/etcd-client/client.crt
          keyFile: /etc/etcd-client/client.key
    kubelet: { serverTLSBootstrap: true }
