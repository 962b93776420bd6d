//! The top-level fields of `KubeletConfiguration` (`kubelet.config.k8s.io/v1beta1`). Nested values
//! are left to the kubelet to validate.
//!
//! Source: `k8s.io/kubelet/config/v1beta1/types.go` of Kubernetes 1.36. Earlier kubelets support
//! fewer fields and warn about the rest.

use super::{
    API_VERSION, Field, KIND,
    Shape::{Duration, Flag, Gates, Number, Open, Owned, Text, TextMap, Texts},
    f,
};

/// The fields of `KubeletConfiguration`.
#[rustfmt::skip]
pub(in crate::config) const KUBELET: &[Field] = &[
    API_VERSION,
    KIND,
    f("providerID", Owned("it differs from node to node: set it per node, or to none for the pool (providerID in spec.pools)")),
    f("address", Text), f("allowedUnsafeSysctls", Texts), f("authentication", Open), f("authorization", Open),
    f("cgroupDriver", Text), f("cgroupRoot", Text), f("cgroupsPerQOS", Flag), f("clusterDNS", Texts),
    f("clusterDomain", Text), f("configMapAndSecretChangeDetectionStrategy", Text), f("containerLogMaxFiles", Number),
    f("containerLogMaxSize", Text), f("containerLogMaxWorkers", Number), f("containerLogMonitorInterval", Duration),
    f("containerRuntimeEndpoint", Text), f("contentType", Text), f("cpuCFSQuota", Flag),
    f("cpuCFSQuotaPeriod", Duration), f("cpuManagerPolicy", Text), f("cpuManagerPolicyOptions", TextMap),
    f("cpuManagerReconcilePeriod", Duration), f("crashLoopBackOff", Open), f("enableContentionProfiling", Flag),
    f("enableControllerAttachDetach", Flag), f("enableDebugFlagsHandler", Flag), f("enableDebuggingHandlers", Flag),
    f("enableProfilingHandler", Flag), f("enableServer", Flag), f("enableSystemLogHandler", Flag),
    f("enableSystemLogQuery", Flag), f("enforceNodeAllocatable", Texts), f("eventBurst", Number),
    f("eventRecordQPS", Number), f("evictionHard", TextMap), f("evictionMaxPodGracePeriod", Number),
    f("evictionMinimumReclaim", TextMap), f("evictionPressureTransitionPeriod", Duration), f("evictionSoft", TextMap),
    f("evictionSoftGracePeriod", TextMap), f("failCgroupV1", Flag), f("failSwapOn", Flag), f("featureGates", Gates),
    f("fileCheckFrequency", Duration), f("hairpinMode", Text), f("healthzBindAddress", Text),
    f("healthzPort", Number), f("httpCheckFrequency", Duration), f("imageGCHighThresholdPercent", Number),
    f("imageGCLowThresholdPercent", Number), f("imageMaximumGCAge", Duration), f("imageMinimumGCAge", Duration),
    f("imagePullCredentialsVerificationPolicy", Text), f("imageServiceEndpoint", Text), f("iptablesDropBit", Number),
    f("iptablesMasqueradeBit", Number), f("kernelMemcgNotification", Flag), f("kubeAPIBurst", Number),
    f("kubeAPIQPS", Number), f("kubeReserved", TextMap), f("kubeReservedCgroup", Text), f("kubeletCgroups", Text),
    f("localStorageCapacityIsolation", Flag), f("logging", Open), f("makeIPTablesUtilChains", Flag),
    f("maxOpenFiles", Number), f("maxParallelImagePulls", Number), f("maxPods", Number),
    f("memoryManagerPolicy", Text), f("memoryReservationPolicy", Text), f("memorySwap", Open),
    f("memoryThrottlingFactor", Number), f("mergeDefaultEvictionSettings", Flag),
    f("nodeLeaseDurationSeconds", Number), f("nodeStatusMaxImages", Number), f("nodeStatusReportFrequency", Duration),
    f("nodeStatusUpdateFrequency", Duration), f("oomScoreAdj", Number), f("podCIDR", Text), f("podLogsDir", Text),
    f("podPidsLimit", Number), f("podsPerCore", Number), f("port", Number),
    f("preloadedImagesVerificationAllowlist", Texts), f("protectKernelDefaults", Flag), f("qosReserved", TextMap),
    f("readOnlyPort", Number), f("registerNode", Flag), f("registerWithTaints", Open), f("registryBurst", Number),
    f("registryPullQPS", Number), f("reservedMemory", Open), f("reservedSystemCPUs", Text), f("resolvConf", Text),
    f("rotateCertificates", Flag), f("runOnce", Flag), f("runtimeRequestTimeout", Duration),
    f("seccompDefault", Flag), f("serializeImagePulls", Flag), f("serverTLSBootstrap", Flag),
    f("showHiddenMetricsForVersion", Text), f("shutdownGracePeriod", Duration),
    f("shutdownGracePeriodByPodPriority", Open), f("shutdownGracePeriodCriticalPods", Duration),
    f("singleProcessOOMKill", Flag), f("staticPodPath", Text), f("staticPodURL", Text), f("staticPodURLHeader", Open),
    f("streamingConnectionIdleTimeout", Duration), f("syncFrequency", Duration), f("systemCgroups", Text),
    f("systemReserved", TextMap), f("systemReservedCgroup", Text), f("tlsCertFile", Text),
    f("tlsCipherSuites", Texts), f("tlsCurvePreferences", Open), f("tlsMinVersion", Text),
    f("tlsPrivateKeyFile", Text), f("topologyManagerPolicy", Text), f("topologyManagerPolicyOptions", TextMap),
    f("topologyManagerScope", Text), f("tracing", Open), f("userNamespaces", Open), f("volumePluginDir", Text),
    f("volumeStatsAggPeriod", Duration),
];
