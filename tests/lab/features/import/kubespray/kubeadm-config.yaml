# Only the first control plane's copy is used. So it is the cluster's endpoint, and all API servers use its etcd client certificate.
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
bootstrapTokens: [{ token: "@TOKEN@" }]
certificateKey: "@CERTIFICATE_KEY@"
localAPIEndpoint: { advertiseAddress: "@ADDRESS@" }
nodeRegistration: { name: "@NODE@", criSocket: "unix:///var/run/containerd/containerd.sock", imagePullSerial: false }
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
clusterName: cluster.local
kubernetesVersion: "@KUBERNETES@"
controlPlaneEndpoint: "@ADDRESS@:6443"
certificatesDir: /etc/kubernetes/ssl
networking: { podSubnet: 10.233.64.0/18, serviceSubnet: 10.233.0.0/18 }
dns: { disabled: true, imageRepository: registry.k8s.io/coredns, imageTag: "@COREDNS_TAG@" }
etcd:
  external:
    endpoints: [@ETCD_ENDPOINTS@]
    caFile: /etc/ssl/etcd/ssl/ca.pem
    certFile: /etc/ssl/etcd/ssl/node-@NODE@.pem
    keyFile: /etc/ssl/etcd/ssl/node-@NODE@-key.pem
apiServer:
  certSANs: [kubernetes, kubernetes.default, kubernetes.default.svc, kubernetes.default.svc.cluster.local, 10.233.0.1,
    localhost, 127.0.0.1, "::1", @CONTROL_PLANES@]
  extraVolumes:
    - { name: usr-share-ca-certificates, hostPath: /usr/share/ca-certificates, mountPath: /usr/share/ca-certificates, readOnly: true }
  extraArgs:
    - { name: etcd-compaction-interval, value: "5m0s" }
    - { name: default-not-ready-toleration-seconds, value: "300" }
    - { name: default-unreachable-toleration-seconds, value: "300" }
    - { name: anonymous-auth, value: "True" }
    - { name: authorization-mode, value: "Node,RBAC" }
    - { name: bind-address, value: "::" }
    - { name: apiserver-count, value: "@COUNT@" }
    - { name: endpoint-reconciler-type, value: "lease" }
    - { name: service-node-port-range, value: "30000-32767" }
    - { name: service-cluster-ip-range, value: "10.233.0.0/18" }
    - { name: kubelet-preferred-address-types, value: "InternalDNS,InternalIP,Hostname,ExternalDNS,ExternalIP" }
    - { name: profiling, value: "False" }
    - { name: request-timeout, value: "1m0s" }
    - { name: enable-aggregator-routing, value: "False" }
    - { name: service-account-lookup, value: "True" }
    - { name: storage-backend, value: "etcd3" }
    - { name: allow-privileged, value: "true" }
    - { name: event-ttl, value: "1h0m0s" }
controllerManager:
  extraArgs:
    - { name: node-monitor-grace-period, value: "40s" }
    - { name: node-monitor-period, value: "5s" }
    - { name: cluster-cidr, value: "10.233.64.0/18" }
    - { name: service-cluster-ip-range, value: "10.233.0.0/18" }
    - { name: node-cidr-mask-size-ipv4, value: "24" }
    - { name: profiling, value: "False" }
    - { name: terminated-pod-gc-threshold, value: "12500" }
    - { name: bind-address, value: "::" }
    - { name: leader-elect-lease-duration, value: "15s" }
    - { name: leader-elect-renew-deadline, value: "10s" }
    - { name: configure-cloud-routes, value: "false" }
scheduler:
  extraVolumes:
    - name: kubescheduler-config
      hostPath: /etc/kubernetes/kubescheduler-config.yaml
      mountPath: /etc/kubernetes/kubescheduler-config.yaml
      readOnly: true
  extraArgs:
    - { name: bind-address, value: "::" }
    - { name: config, value: "/etc/kubernetes/kubescheduler-config.yaml" }
    - { name: profiling, value: "False" }
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: iptables
hostnameOverride: "@NODE@"
clusterCIDR: 10.233.64.0/18
healthzBindAddress: 0.0.0.0:10256
metricsBindAddress: 127.0.0.1:10249
clientConnection: { burst: 10, qps: 5, contentType: application/vnd.kubernetes.protobuf }
configSyncPeriod: 15m0s
conntrack: { maxPerCore: 32768, min: 131072, tcpCloseWaitTimeout: 1h0m0s, tcpEstablishedTimeout: 24h0m0s }
iptables: { masqueradeBit: 14, syncPeriod: 30s }
ipvs: { excludeCIDRs: [], scheduler: rr, syncPeriod: 30s }
nodePortAddresses: []
oomScoreAdj: -999
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
clusterDNS: [10.233.0.3]
