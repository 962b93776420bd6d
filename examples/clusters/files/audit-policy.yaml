# The API server's audit policy for ../audit-logging.yaml and ../hardened.yaml. The first matching rule applies.
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
  - level: None
    nonResourceURLs: ["/healthz*", "/livez*", "/readyz*"]
  - level: None
    resources:
      - { group: coordination.k8s.io, resources: [leases] }
  # Request and response bodies are not logged, because they can contain secrets.
  - level: Metadata
