# The observer's identity, and the Service that it calls.
apiVersion: v1
kind: Namespace
metadata: { name: observer }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: observer, namespace: observer }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: observer }
rules:
  - { apiGroups: [""], resources: [configmaps], verbs: [create, list] }
  - { apiGroups: [""], resources: [nodes, services], verbs: [get, list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: observer }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: observer }
subjects: [{ kind: ServiceAccount, name: observer, namespace: observer }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web, namespace: observer }
spec:
  replicas: 2
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      automountServiceAccountToken: false
      serviceAccountName: observer
      terminationGracePeriodSeconds: 1
      tolerations: [{ key: node-role.kubernetes.io/control-plane, operator: Exists }]
      containers:
        - name: web
          image: TOOLS_IMAGE
          command: [sh, -c, "trap 'exit 0' TERM; hostname >/tmp/index.html; httpd -f -h /tmp & wait"]
          # As for CoreDNS. A BestEffort Pod gets almost no CPU while a control plane starts, which would count as an outage.
          resources: { requests: { cpu: 100m } }
---
apiVersion: v1
kind: Service
metadata: { name: web, namespace: observer }
spec: { selector: { app: web }, ports: [{ port: 80 }] }
