//! States what each kind of problem breaks or endangers.

use muster_model::condition::ClusterCondition as Type;
use strum::VariantArray as _;

use super::{Kind, Problem};

/// Adds the problem's direct effect ahead of the conditions that it causes.
pub fn with_own(mut problem: Problem) -> Problem {
    let condition = Type::VARIANTS.iter().find(|it| problem.condition() == <&str>::from(**it));
    let effect = condition.map_or_else(|| of_kind(problem.kind()), |it| of_condition(*it));
    if !effect.is_empty() {
        problem.effects.insert(0, effect.to_owned());
    }
    problem
}

fn of_condition(condition: Type) -> &'static str {
    match condition {
        Type::CertificatesValid => "components reject each other once a certificate has expired",
        Type::EtcdDataIntact => "no machine joins, and no maintenance runs",
        Type::EtcdQuorum | Type::EtcdWritable => "the Kubernetes API needs a writable etcd for every change",
        Type::EtcdMembersReady => "etcd loses quorum if a majority of its members is down",
        Type::EtcdSpaceAvailable => "etcd refuses writes once it reaches its quota",
        Type::ApiServersReady => "requests that reach a failing API server fail",
        Type::VirtualIpReady | Type::EndpointReady => "kubelets and users need the endpoint to reach the API",
        Type::ApiAccess => "Muster needs the API to join, drain and observe nodes",
        Type::ControllerManagerReady => "without a controller manager, failed Pods are not replaced",
        Type::SchedulerReady => "without a scheduler, new Pods stay Pending",
        Type::NodesReady | Type::NodeResourcesAvailable => "no Pod is scheduled on an affected Node",
        Type::KubeletsReachable => "kubectl logs, exec and port-forward fail for the Pods of an affected Node",
        Type::PodSandboxesReady => "workloads that are scheduled on an affected Node stay down",
        Type::DnsReady => "Pods need it to resolve the names of Services",
        Type::AddonsReady => "workloads that need the add-on may fail",
        Type::RestoreVerified => "a restore from the cluster's snapshots may fail or lose objects",
        Type::SnapshotRecent => "a restore would lose every change since the last snapshot",
        Type::ConfigurationApplied => "nodes may run other settings than the cluster file has",
        Type::Drifted => "rollouts stop at local changes, so that none is lost",
    }
}

fn of_kind(kind: Kind) -> &'static str {
    match kind {
        // A check and a condition have their own effects.
        Kind::Unspecified | Kind::CheckFailing | Kind::ClusterUnhealthy => "",
        Kind::AddonNotReady | Kind::ConfigurationMismatch | Kind::SnapshotOld | Kind::RestoreUnverified => "",
        Kind::NoServer | Kind::Refused | Kind::NoQuorum | Kind::NoLeader => "the fleet's health is unknown",
        Kind::ServerDown => "its agents move to the other servers",
        Kind::DataRolledBack => "revoked users and locked machines may have access again",
        Kind::SafetyPause | Kind::MaintenanceStopped | Kind::MaintenanceWaiting => "nodes wait for their maintenance",
        Kind::PatchFailed | Kind::UpdatesWithheld => "the nodes may lack security updates",
        Kind::ControlPlaneDown => "the cluster has one working control plane less",
        Kind::PoolDisconnected | Kind::Silent | Kind::AgentCrashed | Kind::AgentStopped | Kind::Disconnection => {
            "Muster can neither check nor maintain a disconnected machine"
        }
        Kind::Locked => "Muster gives a locked machine no job and no certificate",
        Kind::SecretsWithheld => "its join, updates and CA rotations wait",
        Kind::Rebooting | Kind::NodeMissing | Kind::KubeletDown | Kind::NotReady | Kind::NoNetworkPlugin => {
            "no Pod is scheduled on an affected Node"
        }
        Kind::Failed | Kind::InstallFailing | Kind::PreflightFailing | Kind::Stuck | Kind::Rejoining => {
            "the cluster lacks a node until it has joined"
        }
        Kind::Approval | Kind::Adoption => "nothing changes until a user decides",
        Kind::BackupOld | Kind::BackupFailed | Kind::BackupSettingsMismatch => {
            "losing the servers would lose every change since the last backup"
        }
        Kind::UserBindingsOutdated => "revoked users may keep kubectl access for up to 1 hour, and new users lack it",
        Kind::EtcdInOneDomain => "etcd loses quorum if that domain fails",
        Kind::RestorePartlyChecked => "nothing shows that a restore brings these resources back",
        Kind::StalePki => "a control plane that joins would get the outdated keys",
        Kind::CertificatesExpiring => "once a CA has expired, the certificates that it signed are rejected",
        Kind::CredentialsExpiring => "after its expiry, no machine can join that cluster",
        Kind::ApprovalQueueFull => "further machines are rejected until some are approved or removed",
        Kind::InProgress => "",
        Kind::Conflict => "nothing changes until that is resolved",
        Kind::VersionUnsupported | Kind::SettingInvalid => "a component may not start",
        Kind::EndOfLife => "vulnerabilities in Kubernetes stay unfixed",
        Kind::SettingOverridden => "the node would keep running with the old value",
        Kind::LocalChanges => "a setting that someone relies on may be lost",
        Kind::ComponentReplaced => "it keeps its version until its own tool upgrades it",
        Kind::SoftwareMissing => "the work would stop at the first node that needs it",
        Kind::NodeUnavailable | Kind::DrainBlocked | Kind::Delayed => "the work waits",
        Kind::NodeUnmanaged => "Muster cannot update such a Node",
        Kind::NotInspected => "the plan may lack problems",
        Kind::Downtime => "requests fail meanwhile",
        Kind::ApiRemoved => "its clients fail after the upgrade",
        Kind::NoRollback => "a failure must be repaired in place",
        Kind::CredentialsRetired => "their holders lose access",
        Kind::KeysKept => "whoever has had that access may keep it",
        Kind::Reverted => "later changes are undone",
        Kind::ReducedRedundancy => "one more failure may stop the cluster",
        // `muster doctor` states the effect of each check.
        Kind::ServerHost | Kind::Client | Kind::VersionSkew | Kind::EndpointUnreachable | Kind::FleetAtRisk => "",
    }
}
