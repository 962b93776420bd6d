# A cluster with everything that an upgrade undoes. parts.sh fills the machines in.
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.33.4
    endpoint: "ENDPOINT:6443"
    podSubnet: 198.19.0.0/16
    serviceSubnet: 198.18.0.0/20
    access: ACCESS
    csrApproval: muster
    clusterInfo: closed
  keyAlgorithm: ECDSA-P256
  admission: bound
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
      skipPhases: [addon]
      patches: { directory: /etc/patches }
      nodeRegistration: { imagePullPolicy: Never, ignorePreflightErrors: [SystemVerification] }
    join:
      patches: { directory: /etc/patches }
      nodeRegistration: { imagePullPolicy: Never, ignorePreflightErrors: [SystemVerification] }
    cluster:
      etcd: { local: { extraArgs: [{ name: unsafe-no-fsync, value: "true" }] } }
    kubelet: { cgroupDriver: cgroupfs, failCgroupV1: false, failSwapOn: false }
