//! Detects feature gates that a Kubernetes version does not have. kubeadm rejects unknown kubeadm
//! gates, and other components fail to start with an unknown gate.
//!
//! The data comes from the Kubernetes 1.31 to 1.36 sources (`pkg/features`,
//! `k8s.io/apiserver/pkg/features` and others; `cmd/kubeadm/app/features`). The entries for 1.37 come
//! from its release notes and are incomplete.

use std::ops::RangeInclusive;

/// The Kubernetes minor versions that the tables below cover completely.
const COVERED_MINORS: RangeInclusive<u32> = 31..=36;

/// kubeadm's feature gates, each with the range of Kubernetes minor versions that support it. The
/// ranges start no earlier than `COVERED_MINORS`.
const KUBEADM_GATES: [(&str, RangeInclusive<u32>); 6] = [
    ("ControlPlaneKubeletLocalMode", 31..=35),
    ("EtcdLearnerMode", 31..=32),
    ("NodeLocalCRISocket", 32..=36),
    ("PublicKeysECDSA", 31..=36),
    ("RootlessControlPlane", 31..=u32::MAX),
    ("WaitForAllControlPlaneComponents", 31..=34),
];

/// The feature gates that were removed from Kubernetes components other than kubeadm, grouped by
/// the minor version that removed them.
const REMOVED: [(u32, &[&str]); 6] = [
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
    (37, &["AnyVolumeDataSource", "GangScheduling", "WorkloadAwarePreemption"]),
];

/// Returns an error message if the given kubeadm minor version is known to reject the feature gate.
pub(super) fn unknown_kubeadm_gate_error(name: &str, minor: u32) -> Option<String> {
    if !COVERED_MINORS.contains(&minor) {
        let (_, versions) = KUBEADM_GATES.iter().find(|(gate, versions)| *gate == name && *versions.end() < minor)?;
        return Some(format!("kubeadm removed this feature gate after 1.{}: remove it", versions.end()));
    }
    let has = |(_, versions): &&(&str, RangeInclusive<u32>)| versions.contains(&minor);
    let known: Vec<&str> = KUBEADM_GATES.iter().filter(has).map(|(name, _)| *name).collect();
    (!known.contains(&name))
        .then(|| format!("kubeadm 1.{minor} has no such feature gate (it has {})", known.join(", ")))
}

/// Returns an error message if the feature gate was removed in or before the given minor version.
#[must_use]
pub fn removed_gate_error(name: &str, minor: u32) -> Option<String> {
    let (since, _) = REMOVED.iter().find(|(since, names)| *since <= minor && names.contains(&name))?;
    Some(format!(
        "this feature gate was removed in Kubernetes 1.{since}, and components fail to start with it: remove it"
    ))
}
