# What real manifests have and network-plugin.yaml lacks: a custom resource before its definition, a Secret, and a file mode in octal.
apiVersion: lab.example/v1
kind: Network
metadata: { name: pods, namespace: plugin }
---
apiVersion: v1
kind: Secret
metadata: { name: configuration, namespace: plugin }
stringData:
  setting: value
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: plugin, namespace: plugin }
spec:
  selector: { matchLabels: { app: plugin } }
  template:
    metadata: { labels: { app: plugin } }
    spec:
      nodeSelector: { lab.example/unused: "true" }
      containers:
        - name: plugin
          image: PAUSE_IMAGE
          volumeMounts: [{ name: given, mountPath: /given }]
      volumes:
        - { name: given, secret: { secretName: configuration, defaultMode: 0400 } }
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
