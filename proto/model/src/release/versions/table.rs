//! The data of each Kubernetes minor version. docs/development/kubernetes-versions.md names the
//! source of each column, and says how to add a row.

use super::{Changes, Etcd, MinorVersion, Series, Source};
use crate::configuration::difference::Component::{ApiServer, ControllerManager, Kubelet, Scheduler};

/// The release that the README, the manual and the examples use.
pub const EXAMPLE_RELEASE: &str = "v1.36.3";

const ETCD_3_4: Etcd = Etcd { installs: Series(3, 4), upgrades_from: None };
const ETCD_3_5: Etcd = Etcd { installs: Series(3, 5), upgrades_from: None };
/// From older releases, removed members can reappear (`etcd.io/blog/2025/zombie_members_upgrade`).
const ETCD_3_6: Etcd = Etcd { installs: Series(3, 6), upgrades_from: Some("3.5.26") };
/// See `etcd.io/docs/v3.7/upgrades/upgrade_3_7`.
const ETCD_3_7: Etcd = Etcd { installs: Series(3, 7), upgrades_from: Some("3.6.11") };

/// The minor versions that Muster knows, oldest first and without gaps.
#[rustfmt::skip]
pub const MINOR_VERSIONS: &[MinorVersion] = &[
    MinorVersion {
        minor: 20, source: Source::Changelog, has_run: false, end_of_life: "2022-02-28",
        etcd: ETCD_3_4, oldest_etcd: None, oldest_containerd: None,
        changes: Changes {
            removed_flags: &[
                (&[Kubelet], &["allow-privileged", "cadvisor-port"]),
            ],
            ..Changes::NONE
        },
    },
    MinorVersion {
        minor: 21, source: Source::Changelog, has_run: false, end_of_life: "2022-06-28",
        etcd: ETCD_3_4, oldest_etcd: None, oldest_containerd: None,
        changes: Changes::NONE,
    },
    MinorVersion {
        minor: 22, source: Source::Changelog, has_run: false, end_of_life: "2022-12-08",
        etcd: ETCD_3_5, oldest_etcd: None, oldest_containerd: None,
        changes: Changes::NONE,
    },
    MinorVersion {
        minor: 23, source: Source::Changelog, has_run: false, end_of_life: "2023-02-28",
        etcd: ETCD_3_5, oldest_etcd: None, oldest_containerd: None,
        changes: Changes::NONE,
    },
    MinorVersion {
        minor: 24, source: Source::Changelog, has_run: false, end_of_life: "2023-07-28",
        etcd: ETCD_3_5, oldest_etcd: None, oldest_containerd: None,
        changes: Changes {
            removed_flags: &[
                (&[ApiServer], &["address", "insecure-bind-address", "insecure-port", "port"]),
                (&[ControllerManager, Scheduler], &["address", "port", "policy-config-file"]),
                (&[Kubelet], &[
                    "cni-bin-dir", "cni-conf-dir", "docker-endpoint", "dynamic-config-dir",
                    "image-pull-progress-deadline", "network-plugin",
                ]),
            ],
            ..Changes::NONE
        },
    },
    MinorVersion {
        minor: 25, source: Source::Changelog, has_run: false, end_of_life: "2023-10-28",
        etcd: ETCD_3_5, oldest_etcd: None, oldest_containerd: None,
        changes: Changes {
            removed_flags: &[
                (&[ApiServer], &["basic-auth-file", "kubelet-https", "service-account-api-audiences"]),
            ],
            removed_admission_plugins: &["PodSecurityPolicy"],
            ..Changes::NONE
        },
    },
    MinorVersion {
        minor: 26, source: Source::Changelog, has_run: false, end_of_life: "2024-02-28",
        // The kubelet needs version 1 of the CRI.
        etcd: ETCD_3_5, oldest_etcd: None, oldest_containerd: Some(Series(1, 6)),
        changes: Changes {
            removed_flags: &[
                (&[ApiServer, ControllerManager, Scheduler, Kubelet], &["log-dir", "log-file", "logtostderr"]),
            ],
            ..Changes::NONE
        },
    },
    MinorVersion {
        minor: 27, source: Source::Changelog, has_run: false, end_of_life: "2024-07-16",
        etcd: ETCD_3_5, oldest_etcd: None, oldest_containerd: Some(Series(1, 6)),
        changes: Changes {
            removed_flags: &[
                (&[ControllerManager], &["experimental-cluster-signing-duration", "pod-eviction-timeout"]),
                (&[Kubelet], &["container-runtime"]),
            ],
            ..Changes::NONE
        },
    },
    MinorVersion {
        minor: 28, source: Source::Changelog, has_run: false, end_of_life: "2024-10-22",
        etcd: ETCD_3_5, oldest_etcd: None, oldest_containerd: Some(Series(1, 6)),
        changes: Changes::NONE,
    },
    MinorVersion {
        minor: 29, source: Source::Changelog, has_run: true, end_of_life: "2025-02-28",
        etcd: ETCD_3_5, oldest_etcd: None, oldest_containerd: Some(Series(1, 6)),
        changes: Changes::NONE,
    },
    MinorVersion {
        minor: 30, source: Source::Changelog, has_run: true, end_of_life: "2025-07-15",
        etcd: ETCD_3_5, oldest_etcd: None, oldest_containerd: Some(Series(1, 6)),
        changes: Changes {
            removed_admission_plugins: &["SecurityContextDeny"],
            ..Changes::NONE
        },
    },
    MinorVersion {
        minor: 31, source: Source::Code, has_run: true, end_of_life: "2025-11-11",
        etcd: ETCD_3_5, oldest_etcd: None, oldest_containerd: Some(Series(1, 6)),
        changes: Changes {
            removed_admission_plugins: &["PersistentVolumeLabel"],
            added_kubeadm_gates: &[
                "ControlPlaneKubeletLocalMode", "EtcdLearnerMode", "PublicKeysECDSA", "RootlessControlPlane",
                "WaitForAllControlPlaneComponents",
            ],
            ..Changes::NONE
        },
    },
    MinorVersion {
        minor: 32, source: Source::Code, has_run: true, end_of_life: "2026-02-28",
        etcd: ETCD_3_5, oldest_etcd: None, oldest_containerd: Some(Series(1, 6)),
        changes: Changes {
            removed_gates: &[
                "CloudDualStackNodeIPs", "DRAControlPlaneController", "HPAContainerMetrics", "KMSv2", "KMSv2KDF",
                "LegacyServiceAccountTokenCleanUp", "MinDomainsInPodTopologySpread", "NewVolumeManagerReconstruction",
                "NodeOutOfServiceVolumeDetach", "PodHostIPs", "ServerSideApply", "ServerSideFieldValidation",
                "StableLoadBalancerNodeSet", "ValidatingAdmissionPolicy", "ZeroLimitedNominalConcurrencyShares",
            ],
            added_kubeadm_gates: &["NodeLocalCRISocket"],
            ..Changes::NONE
        },
    },
    MinorVersion {
        minor: 33, source: Source::Code, has_run: true, end_of_life: "2026-06-28",
        etcd: ETCD_3_5, oldest_etcd: None, oldest_containerd: Some(Series(1, 6)),
        changes: Changes {
            removed_flags: &[
                (&[ApiServer], &["cloud-config", "cloud-provider", "experimental-encryption-provider-config"]),
            ],
            removed_gates: &[
                "APIListChunking", "AdmissionWebhookMatchConditions", "AggregatedDiscoveryEndpoint", "AppArmor",
                "AppArmorFields", "CPUManager", "DisableCloudProviders", "DisableKubeletCloudCredentialProviders",
                "EfficientWatchResumption", "JobPodFailurePolicy", "KubeProxyDrainingTerminatingNodes",
                "PDBUnhealthyPodEvictionPolicy", "PersistentVolumeLastPhaseTransitionTime", "RemainingItemCount",
                "VolumeCapacityPriority", "WatchBookmark",
            ],
            removed_kubeadm_gates: &["EtcdLearnerMode"],
            ..Changes::NONE
        },
    },
    MinorVersion {
        minor: 34, source: Source::Code, has_run: true, end_of_life: "2026-10-27",
        etcd: ETCD_3_6, oldest_etcd: None, oldest_containerd: Some(Series(1, 6)),
        changes: Changes {
            removed_gates: &[
                "DevicePluginCDIDevices", "ElasticIndexedJob", "LegacySidecarContainers", "PodDisruptionConditions",
                "StatefulSetStartOrdinal",
            ],
            ..Changes::NONE
        },
    },
    MinorVersion {
        minor: 35, source: Source::Code, has_run: true, end_of_life: "2027-02-28",
        etcd: ETCD_3_6, oldest_etcd: None, oldest_containerd: Some(Series(1, 6)),
        changes: Changes {
            removed_flags: &[
                (&[Kubelet], &["pod-infra-container-image"]),
            ],
            removed_gates: &[
                "AllowServiceLBStatusOnNonLB", "ComponentSLIs", "CronJobsScheduledAnnotation", "LoadBalancerIPMode",
                "PodIndexLabel", "ProbeHostPodSecurityStandards", "SizeMemoryBackedVolumes", "StatefulSetAutoDeletePVC",
                "StrictCostEnforcementForVAP", "StrictCostEnforcementForWebhooks", "UserNamespacesPodSecurityStandards",
            ],
            removed_kubeadm_gates: &["WaitForAllControlPlaneComponents"],
            ..Changes::NONE
        },
    },
    MinorVersion {
        minor: 36, source: Source::Code, has_run: true, end_of_life: "2027-06-28",
        // kubeadm writes flags that etcd 3.5 rejects, whatever the image tag.
        etcd: ETCD_3_6, oldest_etcd: Some(Series(3, 6)), oldest_containerd: Some(Series(1, 6)),
        changes: Changes {
            removed_gates: &[
                "CSIMigrationPortworx", "HonorPVReclaimPolicy", "InPlacePodVerticalScalingAllocatedStatus",
                "InTreePluginPortworxUnregister", "MemoryManager", "ServiceTrafficDistribution",
                "StructuredAuthorizationConfiguration", "TopologyAwareHints", "WatchFromStorageWithoutResourceVersion",
            ],
            removed_kubeadm_gates: &["ControlPlaneKubeletLocalMode"],
            ..Changes::NONE
        },
    },
    MinorVersion {
        minor: 37, source: Source::Changelog, has_run: true, end_of_life: "2027-10-28",
        etcd: ETCD_3_7, oldest_etcd: Some(Series(3, 6)), oldest_containerd: Some(Series(1, 6)),
        changes: Changes {
            removed_flags: &[
                (&[ControllerManager], &["concurrent-service-syncs"]),
                (&[Kubelet], &[
                    "application-metrics-count-limit", "boot-id-file", "container-hints", "containerd",
                    "containerd-namespace", "enable-load-reader", "event-storage-age-limit",
                    "event-storage-event-limit", "global-housekeeping-interval", "log-cadvisor-usage",
                    "machine-id-file", "storage-driver-buffer-duration", "storage-driver-db", "storage-driver-host",
                    "storage-driver-password", "storage-driver-secure", "storage-driver-table", "storage-driver-user",
                ]),
            ],
            removed_gates: &[
                "APIServerTracing", "AnonymousAuthConfigurableEndpoints", "AnyVolumeDataSource",
                "AuthorizeNodeWithSelectors", "AuthorizeWithSelectors", "BtreeWatchCache", "ConsistentListFromCache",
                "GangScheduling", "JobBackoffLimitPerIndex", "JobPodReplacementPolicy", "JobSuccessPolicy",
                "LogarithmicScaleDown", "OrderedNamespaceDeletion", "PodLifecycleSleepAction",
                "PodLifecycleSleepActionAllowZero", "PreventStaticPodAPIReferences", "RelaxedDNSSearchValidation",
                "ResilientWatchCacheInitialization", "RetryGenerateName", "SchedulerQueueingHints", "SidecarContainers",
                "StreamingCollectionEncodingToJSON", "StreamingCollectionEncodingToProtobuf",
                "StructuredAuthenticationConfiguration", "WorkloadAwarePreemption",
            ],
            removed_kubeadm_gates: &["NodeLocalCRISocket", "PublicKeysECDSA"],
            ..Changes::NONE
        },
    },
    MinorVersion {
        minor: 38, source: Source::PreRelease("alpha.2"), has_run: false, end_of_life: "2028-02-28",
        // Not confirmed: KEP-4033 schedules the end of containerd 1.x for this version, but it is not in alpha.2.
        etcd: ETCD_3_7, oldest_etcd: Some(Series(3, 6)), oldest_containerd: Some(Series(2, 0)),
        changes: Changes {
            removed_gates: &[
                "AggregatedDiscoveryRemoveBetaType", "CRDValidationRatcheting", "CustomResourceFieldSelectors",
                "DynamicResourceAllocation", "KubeletTracing", "MatchLabelKeysInPodAffinity", "PodSchedulingReadiness",
                "SeparateTaintEvictionController", "ServiceAccountTokenPodNodeInfo", "WindowsHostNetwork",
            ],
            ..Changes::NONE
        },
    },
];
