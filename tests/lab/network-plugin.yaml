# The smallest network plugin that works on the lab's machines: on each one it writes the configuration for a bridge, with a range of
# addresses that follows from the machine's own. Pods reach their machine and each other there, but not those of other machines.
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: network-plugin, namespace: kube-system }
spec:
  selector: { matchLabels: { app: network-plugin } }
  template:
    metadata: { labels: { app: network-plugin } }
    spec:
      hostNetwork: true
      tolerations: [{ operator: Exists }]
      containers:
        - name: write
          image: registry.k8s.io/pause:3.10.1 # the lab's has a shell
          env: [{ name: ADDRESS, valueFrom: { fieldRef: { fieldPath: status.hostIP } } }]
          command:
            - /bin/sh
            - -c
            - |
              echo '{ "cniVersion": "1.0.0", "name": "pods", "plugins": [{ "type": "bridge", "isGateway": true,
                "ipam": { "type": "host-local", "subnet": "10.244.'"${ADDRESS##*.}"'.0/24" } }] }' >/net.d/10-pods.conflist
              exec /pause
          volumeMounts: [{ name: configuration, mountPath: /net.d }]
      volumes: [{ name: configuration, hostPath: { path: /etc/cni/net.d } }]
