# A cluster without internet access, which pulls the Kubernetes images from a local registry.
apiVersion: muster/v1
kind: Cluster
metadata:
  name: offline
spec:
  kubernetes:
    version: v1.36.3
    endpoint: k8s.offline.example.org:6443
  # Change the image names in the manifest to the local registry.
  # addons: [{ name: flannel, files: [kube-flannel.yml] }]
  pools:
    - name: control
      role: control-plane
      count: 3
    - name: worker
      role: worker
      names: hostname
  kubeadm:
    cluster:
      imageRepository: registry.example.org/kubernetes
