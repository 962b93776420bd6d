# A small test cluster: 1 control plane and 1 worker, matched by host name and approved by a user.
apiVersion: muster/v1
kind: Cluster
metadata:
  name: test
spec:
  kubernetes:
    version: v1.36.3
    # A DNS name for cp1. Point it at a load balancer later to add control planes.
    endpoint: k8s.test.example.org:6443
  # Nodes stay NotReady without a CNI plugin. Save its manifest next to this file, and uncomment:
  # addons: [{ name: flannel, files: [kube-flannel.yml] }]
  pools:
    - name: control
      role: control-plane
      count: 1
      nodes:
        - name: cp1
          match: { hostname: cp1 }
    - name: worker
      role: worker
      count: 1
      nodes:
        - name: w1
          match: { hostname: w1 }
