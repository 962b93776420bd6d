# A host-gateway network plugin. Like Flannel it is a DaemonSet that reaches the API server by its Service address, so it depends on
# kube-proxy. It installs a binary into /opt/cni/bin, which configures the CNI bridge plugin with the Node's podCIDR. It also adds routes
# to the other Nodes.
apiVersion: v1
kind: Namespace
metadata: { name: host-routes }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: host-routes, namespace: host-routes }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: host-routes }
rules: [{ apiGroups: [""], resources: [nodes], verbs: [watch] }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: host-routes }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: host-routes }
subjects: [{ kind: ServiceAccount, name: host-routes, namespace: host-routes }]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: host-routes, namespace: host-routes }
spec:
  selector: { matchLabels: { app: host-routes } }
  template:
    metadata: { labels: { app: host-routes } }
    spec:
      hostNetwork: true
      priorityClassName: system-node-critical
      serviceAccountName: host-routes
      terminationGracePeriodSeconds: 1
      tolerations: [{ operator: Exists, effect: NoSchedule }]
      volumes: [{ name: cni, hostPath: { path: /etc/cni/net.d } }, { name: bin, hostPath: { path: /opt/cni/bin } }]
      containers:
        - name: routes
          image: TOOLS_IMAGE
          securityContext: { capabilities: { add: [NET_ADMIN] } }
          env: [{ name: NODE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }]
          volumeMounts: [{ name: cni, mountPath: /cni }, { name: bin, mountPath: /cni-bin }]
          command:
            - sh
            - -c
            - |
              # PID 1 ignores SIGTERM without a handler, which delays a reboot by 90 s.
              trap 'exit 0' TERM
              printf '#!/bin/sh\nexec "${0%%/*}/bridge"\n' >/cni-bin/.host-routes
              chmod +x /cni-bin/.host-routes && sync /cni-bin/.host-routes && mv /cni-bin/.host-routes /cni-bin/host-routes
              cd /var/run/secrets/kubernetes.io/serviceaccount
              while :; do
                echo "Authorization: Bearer $(cat token)" |
                  curl -sSfN -m 20 --connect-timeout 1 --cacert ca.crt -H @- "https://$KUBERNETES_SERVICE_HOST/api/v1/nodes?watch=1&resourceVersion=0" |
                  jq -r --unbuffered 'select(.type != "DELETED") | .object | select(.spec.podCIDR and .status.addresses) |
                    "\(.metadata.name) \(.spec.podCIDR) \(.status.addresses[0].address)"' |
                  while read -r name subnet address; do
                    if [ "$name" != "$NODE" ]; then ip route replace "$subnet" via "$address"; continue; fi
                    # The subnet may have belonged to a Node that was deleted.
                    ip route del "$subnet" scope global 2>/dev/null
                    grep -qs "$subnet" /cni/10-lab.conflist && continue
                    jq -n --arg subnet "$subnet" '{cniVersion: "1.0.0", name: "lab", plugins: [{type: "host-routes", bridge: "cni0",
                      isDefaultGateway: true, hairpinMode: true, ipam: {type: "host-local", subnet: $subnet}}]}' >/cni/new
                    mv /cni/new /cni/10-lab.conflist
                  done
                sleep 0.5
              done &
              wait
