# The kubelet reads this file, and neither /var/lib/kubelet/config.yaml nor the ConfigMap kubelet-config.
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: "@ADDRESS@"
authentication:
  anonymous: { enabled: false }
  webhook: { enabled: true }
  x509: { clientCAFile: /etc/kubernetes/ssl/ca.crt }
authorization: { mode: Webhook }
cgroupDriver: systemd
clusterDNS: [10.233.0.3]
clusterDomain: cluster.local
containerLogMaxFiles: 5
containerLogMaxSize: 10Mi
containerRuntimeEndpoint: unix:///var/run/containerd/containerd.sock
eventRecordQPS: 50
failSwapOn: true
healthzBindAddress: 127.0.0.1
healthzPort: 10248
kubeReserved: { cpu: 100m, memory: 256Mi, ephemeral-storage: 500Mi, pid: "1000" }
kubeletCgroups: /system.slice/kubelet.service
maxParallelImagePulls: 1
maxPods: 110
nodeStatusUpdateFrequency: 10s
podPidsLimit: -1
protectKernelDefaults: true
readOnlyPort: 0
resolvConf: /etc/resolv.conf
rotateCertificates: true
shutdownGracePeriod: 60s
shutdownGracePeriodCriticalPods: 20s
staticPodPath: /etc/kubernetes/manifests
systemReserved: { cpu: 500m, memory: 512Mi, ephemeral-storage: 500Mi, pid: "1000" }
