# The values that kubeadm stores in its ConfigMaps if the user sets nothing. Source: `kubeadm config print init-defaults
# --component-configs KubeletConfiguration,KubeProxyConfiguration` of 1.33 and 1.34, and the fields that only older versions store.
# A duration of 0s selects the component's own default.
cluster:
  apiServer: { timeoutForControlPlane: 4m0s }
  caCertificateValidityPeriod: 87600h0m0s
  certificateValidityPeriod: 8760h0m0s
  dns: { type: CoreDNS }
  etcd: { local: { dataDir: /var/lib/etcd } }
  imageRepository: registry.k8s.io
kubelet:
  authentication:
    anonymous: { enabled: false }
    webhook: { cacheTTL: "0s", enabled: true }
  authorization:
    mode: Webhook
    webhook: { cacheAuthorizedTTL: "0s", cacheUnauthorizedTTL: "0s" }
  cgroupDriver: systemd
  containerRuntimeEndpoint: ""
  cpuManagerReconcilePeriod: "0s"
  evictionPressureTransitionPeriod: "0s"
  fileCheckFrequency: "0s"
  healthzBindAddress: "127.0.0.1"
  healthzPort: 10248
  httpCheckFrequency: "0s"
  imageMaximumGCAge: "0s"
  imageMinimumGCAge: "0s"
  logging:
    flushFrequency: 0
    options: { json: { infoBufferSize: "0" }, text: { infoBufferSize: "0" } }
    verbosity: 0
  nodeStatusReportFrequency: "0s"
  nodeStatusUpdateFrequency: "0s"
  resolvConf: /etc/resolv.conf
  rotateCertificates: true
  runtimeRequestTimeout: "0s"
  shutdownGracePeriod: "0s"
  shutdownGracePeriodCriticalPods: "0s"
  staticPodPath: /etc/kubernetes/manifests
  streamingConnectionIdleTimeout: "0s"
  syncFrequency: "0s"
  volumeStatsAggPeriod: "0s"
proxy:
  bindAddress: "0.0.0.0"
  bindAddressHardFail: false
  clientConnection: { acceptContentTypes: "", burst: 0, contentType: "", kubeconfig: /var/lib/kube-proxy/kubeconfig.conf, qps: 0 }
  configSyncPeriod: "0s"
  conntrack: { tcpBeLiberal: false, udpStreamTimeout: "0s", udpTimeout: "0s" }
  detectLocal: { bridgeInterface: "", interfaceNamePrefix: "" }
  detectLocalMode: ""
  enableProfiling: false
  healthzBindAddress: ""
  hostnameOverride: ""
  iptables: { masqueradeAll: false, minSyncPeriod: "0s", syncPeriod: "0s" }
  ipvs: { minSyncPeriod: "0s", scheduler: "", strictARP: false, syncPeriod: "0s", tcpFinTimeout: "0s", tcpTimeout: "0s", udpTimeout: "0s" }
  logging:
    flushFrequency: 0
    options: { json: { infoBufferSize: "0" }, text: { infoBufferSize: "0" } }
    verbosity: 0
  metricsBindAddress: ""
  mode: ""
  nftables: { masqueradeAll: false, minSyncPeriod: "0s", syncPeriod: "0s" }
  portRange: ""
  showHiddenMetricsForVersion: ""
  udpIdleTimeout: "0s"
  winkernel: { enableDSR: false, forwardHealthCheckVip: false, networkName: "", rootHnsEndpointName: "", sourceVip: "" }
