# Control planes with disks, and network-booted workers that rejoin automatically after a reboot.
apiVersion: muster/v1
kind: Cluster
metadata:
  name: batch
spec:
  kubernetes:
    version: v1.36.3
    endpoint: k8s.batch.example.org:6443
    # Each node gets a /24, so a /14 is enough for 1,024 nodes.
    podSubnet: 10.244.0.0/14
  # addons: [{ name: calico, files: [calico.yaml] }]
  pools:
    - name: control
      role: control-plane
      count: 3
    - name: worker
      role: worker
      count: 500
      # The rack comes from the kernel argument muster.labels=rack=7.
      names: "r{rack}-{serial}"
      # Workers without a TPM store their device key in UEFI, where root can copy it.
      firmwareKeys: true
      taints: ["dedicated=batch:NoSchedule"]
