# Audit logging, and a pool with its own kubelet settings, drain options and health gate.
# You can add all of these to a running cluster.
apiVersion: muster/v1
kind: Cluster
metadata:
  name: audited
spec:
  kubernetes:
    version: v1.36.3
    endpoint: k8s.audited.example.org:6443
  files:
    # Muster delivers this file to every control plane. `source` is relative to the cluster file.
    - path: /etc/kubernetes/audit/policy.yaml
      source: files/audit-policy.yaml
  kubeadm:
    cluster:
      apiServer:
        extraArgs:
          - { name: audit-policy-file, value: /etc/kubernetes/audit/policy.yaml }
          - { name: audit-log-path, value: /var/log/kubernetes/audit/audit.log }
          - { name: audit-log-maxsize, value: "100" }
          - { name: audit-log-maxbackup, value: "10" }
        extraVolumes:
          - { name: audit-policy, hostPath: /etc/kubernetes/audit, mountPath: /etc/kubernetes/audit, readOnly: true }
          - { name: audit-log, hostPath: /var/log/kubernetes/audit, mountPath: /var/log/kubernetes/audit, pathType: DirectoryOrCreate }
  pools:
    - name: control
      role: control-plane
      count: 3
    - name: worker
      role: worker
      count: 12
      maxUnavailable: 2
      # Overrides the cluster's kubelet configuration on this pool's nodes.
      kubelet:
        maxPods: 200
      # A drain that takes longer stops the rollout.
      drain:
        timeout: 15m
      # After a node's update or reboot, the next node waits until these Pods are Ready, and then for the delay.
      healthGate:
        delay: 30s
        pods:
          - { namespace: ingress, selector: app.kubernetes.io/name=ingress }
