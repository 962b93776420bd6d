# Initial installation only: 1 server, which creates the fleet. Applying this to a fleet of 3 would scale it down to 1.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../fleet]
patches:
  - target: {kind: StatefulSet, name: muster}
    patch: |
      - {op: replace, path: /spec/replicas, value: 1}
      - {op: remove, path: /spec/template/spec/initContainers}
