# A fleet of 3 servers. Create the fleet with ../first before you apply this. See deploy/README.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: muster
resources: [namespace.yaml, servers.yaml, services.yaml]
configMapGenerator:
  - name: muster-settings
    files: [server.toml]
images:
  # The image from deploy/package.sh, pushed to your registry.
  - name: muster
    newName: registry.example.org/muster
    newTag: latest
