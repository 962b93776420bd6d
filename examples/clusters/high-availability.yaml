# 3 control planes behind a virtual IP, and workers that reboot at night when updates require it.
apiVersion: muster/v1
kind: Cluster
metadata:
  name: prod
spec:
  kubernetes:
    version: v1.36.3
    # A free address in the control planes' subnet. Install keepalived on them.
    virtualIP: 192.0.2.100
    # Optional: a DNS name of that address. For an external load balancer, set this instead of virtualIP.
    # endpoint: k8s.prod.example.org:6443
  # addons: [{ name: calico, files: [calico.yaml] }]
  maintenance: ["Mon-Fri 22:00-04:00"]
  pools:
    - name: control
      role: control-plane
      count: 3
      # `muster cluster apply` prints a single-use enrolment command for each of these nodes.
      admission: bound
      certificates: direct
      nodes:
        - { name: cp1, address: 192.0.2.11 }
        - { name: cp2, address: 192.0.2.12 }
        - { name: cp3, address: 192.0.2.13 }
    - name: worker
      role: worker
      count: 40
      admission: token
      names: "{hostname:worker-*}"
      maxUnavailable: 10%
      reboot: when-required
