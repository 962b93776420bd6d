# The configuration of the container image.
{
  architecture: $architecture, os: "linux", created: $created,
  config: {
    User: "65532:65532", Entrypoint: ["/usr/bin/muster"], Cmd: ["server", "run"], WorkingDir: "/run/muster-user",
    Env: ["PATH=/usr/bin", "HOME=/run/muster-user"], Volumes: {"/var/lib/muster": {}, "/var/lib/muster-seal": {}},
    ExposedPorts: {"9080/tcp": {}, "9443/tcp": {}, "9444/tcp": {}, "9445/tcp": {}, "9446/tcp": {}}, StopSignal: "SIGTERM",
    Labels: {
      "org.opencontainers.image.title": "muster", "org.opencontainers.image.licenses": "Apache-2.0",
      "org.opencontainers.image.version": $version, "org.opencontainers.image.revision": $revision
    }
  },
  rootfs: {type: "layers", diff_ids: [$layer]},
  history: [{created: $created, created_by: "deploy/package.sh"}]
}
