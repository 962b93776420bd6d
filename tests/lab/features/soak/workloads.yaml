# The Pods of the soak test. soak.sh fills in the image.
apiVersion: v1
kind: Namespace
metadata: { name: soak }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web, namespace: soak }
spec:
  replicas: 2
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - { name: web, image: TOOLS_IMAGE, command: [sh, -c, "hostname >/tmp/index.html; httpd -f -h /tmp"], resources: { requests: { cpu: 50m } } }
---
apiVersion: v1
kind: Service
metadata: { name: web, namespace: soak }
spec: { selector: { app: web }, clusterIP: 10.96.0.80, ports: [{ port: 80 }] }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: single, namespace: soak }
spec:
  selector: { matchLabels: { app: single } }
  template:
    metadata: { labels: { app: single } }
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{ name: single, image: TOOLS_IMAGE, command: [sh, -c, "sleep 86400"] }]
---
# The test finds a replica's process by its last two arguments.
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db, namespace: soak }
spec:
  replicas: 3
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: db
          image: TOOLS_IMAGE
          env: [{ name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }]
          command: [sh, -c, "while sleep 3600; do :; done", soak-replica, $(POD)]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: db, namespace: soak }
spec: { maxUnavailable: 1, selector: { matchLabels: { app: db } } }
---
# Each Pod touches a file on its machine after a failed request.
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: probe, namespace: soak }
spec:
  selector: { matchLabels: { app: probe } }
  template:
    metadata: { labels: { app: probe } }
    spec:
      terminationGracePeriodSeconds: 1
      tolerations: [{ key: node-role.kubernetes.io/control-plane, operator: Exists }]
      volumes: [{ name: failures, hostPath: { path: /run/soak, type: DirectoryOrCreate } }]
      containers:
        - name: probe
          image: TOOLS_IMAGE
          resources: { requests: { cpu: 50m } }
          volumeMounts: [{ name: failures, mountPath: /failures }]
          command:
            - sh
            - -c
            - |
              while sleep 1; do
                timeout 2 nslookup -type=a web.soak.svc.cluster.local. >/dev/null 2>&1 || touch /failures/dns
                timeout 2 wget -q -O /dev/null http://10.96.0.80 2>/dev/null || touch /failures/service
              done
