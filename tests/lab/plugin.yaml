# The least that is a network plugin: a DaemonSet that writes the CNI configuration. Like real ones, it has a custom resource
# (which stands before its definition on purpose), a Secret, and a file mode in octal. access.sh fills the image in.
apiVersion: lab.example/v1
kind: Network
metadata: { name: pods, namespace: plugin }
---
apiVersion: v1
kind: Secret
metadata: { name: configuration, namespace: plugin }
stringData:
  conflist: '{"cniVersion":"1.0.0","name":"of-the-manifests","plugins":[{"type":"bridge","bridge":"cni0","ipam":{"type":"host-local","subnet":"198.19.0.0/24"}}]}'
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: plugin, namespace: plugin }
spec:
  selector: { matchLabels: { app: plugin } }
  template:
    metadata: { labels: { app: plugin } }
    spec:
      hostNetwork: true
      automountServiceAccountToken: false
      tolerations: [{ operator: Exists }]
      containers:
        - name: plugin
          image: PAUSE_IMAGE
          imagePullPolicy: Never
          command: [/bin/sh, -c, 'read -r text </given/conflist; echo "$text" >/net.d/20-plugin.conflist; exec /pause']
          volumeMounts: [{ name: given, mountPath: /given }, { name: net, mountPath: /net.d }]
      volumes:
        - { name: given, secret: { secretName: configuration, defaultMode: 0400 } }
        - { name: net, hostPath: { path: /etc/cni/net.d } }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: networks.lab.example }
spec:
  group: lab.example
  scope: Namespaced
  names: { kind: Network, plural: networks }
  versions: [{ name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object } } }]
---
apiVersion: v1
kind: Namespace
metadata: { name: plugin }
