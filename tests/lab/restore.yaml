# One control plane whose API server encrypts Secrets, and two workers, under the names that docs/clusters/restore-etcd.md uses.
apiVersion: muster/v1
kind: Cluster
metadata: { name: prod }
spec:
  kubernetes:
    version: v1.34.3
    endpoint: "192.0.2.11:6443"
  admission: bound
  manifests: [network-plugin.yaml]
  pools:
    - name: control
      role: control-plane
      nodes:
        - { name: cp1, address: 192.0.2.11 }
    - name: worker
      role: worker
      nodes:
        - { name: n3, address: 192.0.2.13 }
        - { name: n4, address: 192.0.2.14 }
  kubeadm:
    cluster:
      apiServer:
        extraArgs: [{ name: encryption-provider-config, value: /mounted/providers.yaml }]
        extraVolumes: [{ name: providers, hostPath: /etc/kubernetes/providers, mountPath: /mounted, readOnly: true }]
