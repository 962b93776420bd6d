# What `muster cluster create prod` has made, and under `kubeadm` what this lab's machines need: images are there already, and the first control
# plane has cgroup v1 only.
apiVersion: muster/v1
kind: Cluster
metadata: { name: prod }
spec:
  kubernetes:
    version: v1.34.3
    endpoint: k8s.prod:6443
  pools:
    - { name: control-plane, role: control-plane, names: hostname }
    - { name: worker, role: worker, admission: token, names: hostname }
  kubeadm:
    init:
      nodeRegistration: { imagePullPolicy: Never, ignorePreflightErrors: [SystemVerification] }
      skipPhases: [addon]
    join:
      nodeRegistration: { imagePullPolicy: Never, ignorePreflightErrors: [SystemVerification] }
    kubelet: { failCgroupV1: false, failSwapOn: false }
