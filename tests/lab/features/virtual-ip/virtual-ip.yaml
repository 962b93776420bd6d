# Three control planes behind a virtual IP, without anonymous access to the API.
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.34.3
    virtualIP: 192.0.2.100
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  files:
    # kubeadm's HTTP probes send no credentials.
    - { path: /etc/kubernetes/patches/kube-apiserver.yaml, source: tcp-probes.yaml }
  pools:
    - name: cp
      role: control-plane
      count: 3
      nodes: [{ name: n1 }, { name: n2 }, { name: n3 }]
  kubeadm:
    init: { patches: { directory: /etc/kubernetes/patches } }
    join: { patches: { directory: /etc/kubernetes/patches } }
    cluster:
      apiServer:
        extraArgs: [{ name: anonymous-auth, value: "false" }]
