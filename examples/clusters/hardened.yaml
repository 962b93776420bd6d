# A cluster that follows the CIS Kubernetes Benchmark 1.12. The numbers are those of its checks. Requires Kubernetes 1.34 or later.
# Before you apply it, generate files/encryption.yaml and add the account etcd: see docs/security/harden-cluster.md.
apiVersion: muster/v1
kind: Cluster
metadata:
  name: hardened
spec:
  kubernetes:
    version: v1.36.3
    endpoint: k8s.hardened.example.org:6443
    clusterInfo: closed
  # addons: [{ name: calico, files: [calico.yaml] }]
  files:
    - { path: /etc/kubernetes/security/admission.yaml, source: files/admission.yaml }
    - { path: /etc/kubernetes/security/audit-policy.yaml, source: files/audit-policy.yaml }
    - { path: /etc/kubernetes/security/authentication.yaml, source: files/authentication.yaml }
    # This file holds a key. Keep it out of version control.
    - { path: /etc/kubernetes/security/encryption.yaml, source: files/encryption.yaml }
  kubeadm:
    cluster:
      apiServer:
        extraArgs:
          # In place of 1.2.1, which would break kubeadm's probes.
          - { name: authentication-config, value: /etc/kubernetes/security/authentication.yaml }
          # 1.2.3, 1.2.9, 1.2.11 and 1.2.14. Remove AlwaysPullImages if the nodes cannot reach a registry.
          - { name: enable-admission-plugins, value: "NodeRestriction,DenyServiceExternalIPs,EventRateLimit,AlwaysPullImages" }
          - { name: admission-control-config-file, value: /etc/kubernetes/security/admission.yaml }
          # 1.2.5. It needs serverTLSBootstrap, below.
          - { name: kubelet-certificate-authority, value: /etc/kubernetes/pki/ca.crt }
          # 1.2.15
          - { name: profiling, value: "false" }
          # 1.2.16 to 1.2.19, and 3.2.1
          - { name: audit-policy-file, value: /etc/kubernetes/security/audit-policy.yaml }
          - { name: audit-log-path, value: /var/log/kubernetes/audit/audit.log }
          - { name: audit-log-maxage, value: "30" }
          - { name: audit-log-maxbackup, value: "10" }
          - { name: audit-log-maxsize, value: "100" }
          # 1.2.27 and 1.2.28
          - { name: encryption-provider-config, value: /etc/kubernetes/security/encryption.yaml }
          # 1.2.29. The list applies to TLS 1.2.
          - name: tls-cipher-suites
            value: "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,\
              TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"
          # 1.2.30
          - { name: service-account-extend-token-expiration, value: "false" }
        extraVolumes:
          - { name: security, hostPath: /etc/kubernetes/security, mountPath: /etc/kubernetes/security, readOnly: true }
          - { name: audit-log, hostPath: /var/log/kubernetes/audit, mountPath: /var/log/kubernetes/audit, pathType: DirectoryOrCreate }
      controllerManager:
        extraArgs:
          # 1.3.1 and 1.3.2
          - { name: terminated-pod-gc-threshold, value: "1000" }
          - { name: profiling, value: "false" }
      scheduler:
        extraArgs:
          # 1.4.1
          - { name: profiling, value: "false" }
    kubelet:
      # The cluster's CA signs each kubelet's serving certificate, so that the API server can verify it.
      serverTLSBootstrap: true
      # 4.2.12 to 4.2.14
      tlsCipherSuites:
        - TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256
        - TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384
        - TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256
        - TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
      podPidsLimit: 4096
      seccompDefault: true
  pools:
    - name: control
      role: control-plane
      count: 3
    - name: worker
      role: worker
      count: 12
