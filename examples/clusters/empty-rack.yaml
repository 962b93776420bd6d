# Machines with empty disks and no registry. They boot from the network, and the agent installs the
# operating system, containerd and Kubernetes from an uploaded OS image and bundle.
apiVersion: muster/v1
kind: Cluster
metadata:
  name: rack
spec:
  kubernetes:
    # Needs a bundle of exactly this version: muster fleet bundle create v1.36.3 -f empty-rack.yaml --file bundle.tar
    version: v1.36.3
    # A free address in the control planes' subnet.
    virtualIP: 192.0.2.200
    podSubnet: 10.244.0.0/16
  # addons: [{ name: flannel, files: [kube-flannel.yml] }]
  pools:
    - name: control-plane
      role: control-plane
      count: 3
      install:
        software: bundle
        osImage: debian
    - name: worker
      role: worker
      count: 20
      install:
        software: bundle
        osImage: debian
        # These machines also have larger data disks. Exactly one disk must match, or 2 with `mirror: true`.
        disk: { maxSize: 1T }
