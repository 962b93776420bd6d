# The API server's admission configuration for ../hardened.yaml.
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
  # The default for namespaces that have no pod-security.kubernetes.io labels.
  - name: PodSecurity
    configuration:
      apiVersion: pod-security.admission.config.k8s.io/v1
      kind: PodSecurityConfiguration
      defaults: { enforce: restricted, warn: restricted }
      exemptions: { namespaces: [kube-system] }
  - name: EventRateLimit
    configuration:
      apiVersion: eventratelimit.admission.k8s.io/v1alpha1
      kind: Configuration
      limits:
        - { type: Namespace, qps: 50, burst: 100 }
