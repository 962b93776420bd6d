# A cluster with everything that an upgrade undoes. n3 has the next version from the start, and waits for it.
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.33.4
    endpoint: "192.0.2.11:6443"
    podSubnet: 198.19.0.0/16
    serviceSubnet: 198.18.0.0/20
    access: linked
    csrApproval: muster
    clusterInfo: closed
  keyAlgorithm: ECDSA-P256
  admission: bound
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
      skipPhases: [addon]
      patches: { directory: /etc/patches }
      nodeRegistration: { imagePullPolicy: Never, ignorePreflightErrors: [SystemVerification] }
    join:
      patches: { directory: /etc/patches }
      nodeRegistration: { imagePullPolicy: Never, ignorePreflightErrors: [SystemVerification] }
    cluster:
      etcd: { local: { extraArgs: [{ name: unsafe-no-fsync, value: "true" }] } }
    kubelet: { cgroupDriver: cgroupfs, failCgroupV1: false, failSwapOn: false }
