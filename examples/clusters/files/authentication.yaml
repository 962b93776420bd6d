# The API server's authentication configuration for ../hardened.yaml. Only the health checks are open to anonymous clients.
apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
anonymous:
  enabled: true
  conditions:
    - path: /healthz
    - path: /livez
    - path: /readyz
