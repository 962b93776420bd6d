# A CoreDNS that kubeadm did not install. Its Service has another name and address than kubeadm's.
apiVersion: v1
kind: ServiceAccount
metadata: { name: coredns, namespace: kube-system }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: "system:coredns" }
rules:
  - { apiGroups: [""], resources: [endpoints, namespaces, pods, services], verbs: [list, watch] }
  - { apiGroups: [""], resources: [nodes], verbs: [get] }
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: "system:coredns" }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:coredns" }
subjects: [{ kind: ServiceAccount, name: coredns, namespace: kube-system }]
---
apiVersion: v1
kind: ConfigMap
metadata: { name: coredns, namespace: kube-system, labels: { addonmanager.kubernetes.io/mode: EnsureExists } }
data:
  Corefile: |
    .:53 {
        kubernetes cluster.local in-addr.arpa ip6.arpa
        forward . /etc/resolv.conf
        cache 30
        errors
        ready
        health {
            lameduck 5s
        }
    }
---
apiVersion: v1
kind: Service
metadata: { name: coredns, namespace: kube-system, labels: { k8s-app: kube-dns }, annotations: { createdby: kubespray } }
spec:
  clusterIP: 10.233.0.3
  selector: { k8s-app: kube-dns }
  ports: [{ name: dns, port: 53, protocol: UDP }, { name: dns-tcp, port: 53 }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: coredns, namespace: kube-system, labels: { k8s-app: kube-dns, addonmanager.kubernetes.io/mode: Reconcile } }
spec:
  replicas: 2
  selector: { matchLabels: { k8s-app: kube-dns } }
  template:
    metadata: { labels: { k8s-app: kube-dns }, annotations: { createdby: kubespray } }
    spec:
      serviceAccountName: coredns
      priorityClassName: system-cluster-critical
      dnsPolicy: Default
      tolerations: [{ key: node-role.kubernetes.io/control-plane, effect: NoSchedule }]
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - { weight: 100, podAffinityTerm: { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { k8s-app: kube-dns } } } }
      volumes: [{ name: config-volume, configMap: { name: coredns } }]
      containers:
        - name: coredns
          image: "@COREDNS_IMAGE@"
          args: [-conf, /etc/coredns/Corefile]
          volumeMounts: [{ name: config-volume, mountPath: /etc/coredns }]
          resources: { requests: { cpu: 100m, memory: 70Mi }, limits: { memory: 300Mi } }
          livenessProbe: { httpGet: { port: 8080, path: /health }, timeoutSeconds: 5, failureThreshold: 10 }
          readinessProbe: { httpGet: { port: 8181, path: /ready }, timeoutSeconds: 5, failureThreshold: 10 }
