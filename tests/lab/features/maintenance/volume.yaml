# A volume with the names and the status fields of Longhorn's. volume.py updates it.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: volumes.longhorn.io }
spec:
  group: longhorn.io
  scope: Namespaced
  names: { plural: volumes, kind: Volume }
  versions: [{ name: v1beta2, served: true, storage: true, schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } } }]
---
apiVersion: v1
kind: Namespace
metadata: { name: longhorn-system }
---
apiVersion: longhorn.io/v1beta2
kind: Volume
metadata: { name: pvc-1, namespace: longhorn-system }
status: { state: attached, robustness: healthy, degradedReplicas: [] }
