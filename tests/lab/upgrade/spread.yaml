# A patch that makes the observer's Deployment a well-behaved workload: one replica per worker, with a readiness probe.
spec:
  # A rolling update would find no free worker for a new Pod.
  strategy: { type: Recreate, rollingUpdate: null }
  template:
    spec:
      tolerations: null
      terminationGracePeriodSeconds: 5
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { app: web } } }
      containers:
        - name: web
          readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 1, timeoutSeconds: 5 }
          # kube-proxy removes an endpoint up to a second after the eviction, and the server exits at once on SIGTERM.
          lifecycle: { preStop: { exec: { command: [sh, -c, sleep 2] } } }
