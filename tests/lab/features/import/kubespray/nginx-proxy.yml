apiVersion: v1
kind: Pod
metadata: { name: nginx-proxy, namespace: kube-system, labels: { k8s-app: kube-nginx, addonmanager.kubernetes.io/mode: Reconcile } }
spec:
  hostNetwork: true
  dnsPolicy: ClusterFirstWithHostNet
  priorityClassName: system-node-critical
  volumes: [{ name: etc-nginx, hostPath: { path: /etc/nginx } }]
  containers:
    - name: nginx-proxy
      image: docker.io/library/nginx:1.28.2-alpine
      volumeMounts: [{ name: etc-nginx, mountPath: /etc/nginx, readOnly: true }]
      resources: { requests: { cpu: 25m, memory: 32M } }
      livenessProbe: { httpGet: { port: 8081, path: /healthz } }
      readinessProbe: { httpGet: { port: 8081, path: /healthz } }
