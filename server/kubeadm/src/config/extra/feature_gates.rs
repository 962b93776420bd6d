//! Feature gates that a Kubernetes version does not know. kubeadm refuses an unknown gate of its
//! own, and other components do not start with one.
//!
//! Read off the sources of 1.31 to 1.36 (`pkg/features`, `k8s.io/apiserver/pkg/features` and
//! others; `cmd/kubeadm/app/features`).

use std::ops::RangeInclusive;

/// The minor versions whose sources were read.
const KNOWN: RangeInclusive<u32> = 31..=36;

/// kubeadm's own, and the minor versions among those that have them.
const OF_KUBEADM: [(&str, RangeInclusive<u32>); 6] = [
    ("ControlPlaneKubeletLocalMode", 31..=35),
    ("EtcdLearnerMode", 31..=32),
    ("NodeLocalCRISocket", 32..=36),
    ("PublicKeysECDSA", 31..=36),
    ("RootlessControlPlane", 31..=36),
    ("WaitForAllControlPlaneComponents", 31..=34),
];

/// Those of the other components by the first minor version without them.
const REMOVED: [(u32, &[&str]); 5] = [
    (
        32,
        &[
            "CloudDualStackNodeIPs",
            "DRAControlPlaneController",
            "HPAContainerMetrics",
            "KMSv2",
            "KMSv2KDF",
            "LegacyServiceAccountTokenCleanUp",
            "MinDomainsInPodTopologySpread",
            "NewVolumeManagerReconstruction",
            "NodeOutOfServiceVolumeDetach",
            "PodHostIPs",
            "ServerSideApply",
            "ServerSideFieldValidation",
            "StableLoadBalancerNodeSet",
            "ValidatingAdmissionPolicy",
            "ZeroLimitedNominalConcurrencyShares",
        ],
    ),
    (
        33,
        &[
            "APIListChunking",
            "AdmissionWebhookMatchConditions",
            "AggregatedDiscoveryEndpoint",
            "AppArmor",
            "AppArmorFields",
            "CPUManager",
            "DisableCloudProviders",
            "DisableKubeletCloudCredentialProviders",
            "EfficientWatchResumption",
            "JobPodFailurePolicy",
            "KubeProxyDrainingTerminatingNodes",
            "PDBUnhealthyPodEvictionPolicy",
            "PersistentVolumeLastPhaseTransitionTime",
            "RemainingItemCount",
            "VolumeCapacityPriority",
            "WatchBookmark",
        ],
    ),
    (
        34,
        &[
            "DevicePluginCDIDevices",
            "ElasticIndexedJob",
            "LegacySidecarContainers",
            "PodDisruptionConditions",
            "StatefulSetStartOrdinal",
        ],
    ),
    (
        35,
        &[
            "AllowServiceLBStatusOnNonLB",
            "ComponentSLIs",
            "CronJobsScheduledAnnotation",
            "LoadBalancerIPMode",
            "PodIndexLabel",
            "ProbeHostPodSecurityStandards",
            "SizeMemoryBackedVolumes",
            "StatefulSetAutoDeletePVC",
            "StrictCostEnforcementForVAP",
            "StrictCostEnforcementForWebhooks",
            "UserNamespacesPodSecurityStandards",
        ],
    ),
    (
        36,
        &[
            "CSIMigrationPortworx",
            "HonorPVReclaimPolicy",
            "InPlacePodVerticalScalingAllocatedStatus",
            "InTreePluginPortworxUnregister",
            "MemoryManager",
            "ServiceTrafficDistribution",
            "StructuredAuthorizationConfiguration",
            "TopologyAwareHints",
            "WatchFromStorageWithoutResourceVersion",
        ],
    ),
];

/// Why kubeadm of that minor version refuses a gate, if it is known to.
pub(super) fn why_not_kubeadms(name: &str, minor: u32) -> Option<String> {
    if !KNOWN.contains(&minor) {
        return None;
    }
    let has = |(_, versions): &&(&str, RangeInclusive<u32>)| versions.contains(&minor);
    let known: Vec<&str> = OF_KUBEADM.iter().filter(has).map(|(name, _)| *name).collect();
    (!known.contains(&name))
        .then(|| format!("kubeadm 1.{minor} has no such feature gate (it has {})", known.join(", ")))
}

/// Why a component of that minor version would not start with a gate, if it is known not to.
pub(super) fn why_not(name: &str, minor: u32) -> Option<String> {
    let (since, _) = REMOVED.iter().find(|(since, names)| *since <= minor && names.contains(&name))?;
    Some(format!(
        "this feature gate is gone since Kubernetes 1.{since}, and nothing starts that is told of it: leave it out"
    ))
}
