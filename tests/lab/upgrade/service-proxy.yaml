# kube-proxy under another name, for a cluster that skips kubeadm's add-on.
apiVersion: v1
kind: ServiceAccount
metadata: { name: service-proxy, namespace: kube-system }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: service-proxy }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:node-proxier" }
subjects: [{ kind: ServiceAccount, name: service-proxy, namespace: kube-system }]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: service-proxy, namespace: kube-system }
spec:
  selector: { matchLabels: { app: service-proxy } }
  template:
    metadata: { labels: { app: service-proxy } }
    spec:
      hostNetwork: true
      serviceAccountName: service-proxy
      tolerations: [{ operator: Exists }]
      containers:
        - name: proxy
          image: PROXY_IMAGE
          command: [/kube-proxy, --cluster-cidr=10.244.0.0/16, --conntrack-max-per-core=0]
          env: [{ name: KUBERNETES_SERVICE_HOST, value: 192.0.2.11 }, { name: KUBERNETES_SERVICE_PORT, value: "6443" }]
          securityContext: { privileged: true }
