//! Samples of every `Refusal` variant.

use muster_state::{Message, Phase, Refusal, version::Version};

use crate::world::name;

/// Number of `Refusal` variants; must equal the number of arms in [`variant`].
pub(in crate::golden) const REFUSALS: usize = 40;

/// Returns the stored variant name. The exhaustive match forces an update when a variant is added.
pub(in crate::golden) fn variant(refusal: &Refusal) -> &'static str {
    match refusal {
        Refusal::NotFound { .. } => "NotFound",
        Refusal::Exists { .. } => "Exists",
        Refusal::Changed { .. } => "Changed",
        Refusal::Invalid { .. } => "Invalid",
        Refusal::Full { .. } => "Full",
        Refusal::NoCapacity { .. } => "NoCapacity",
        Refusal::TokenUnknown => "TokenUnknown",
        Refusal::TokenSpent(_) => "TokenSpent",
        Refusal::TokenExpired(_) => "TokenExpired",
        Refusal::TokenRevoked(_) => "TokenRevoked",
        Refusal::TokenMismatch { .. } => "TokenMismatch",
        Refusal::KeyInUse { .. } => "KeyInUse",
        Refusal::KeyCopied { .. } => "KeyCopied",
        Refusal::Denied(_) => "Denied",
        Refusal::Locked(_) => "Locked",
        Refusal::DuplicateHardware { .. } => "DuplicateHardware",
        Refusal::NameTaken { .. } => "NameTaken",
        Refusal::FactsChanged { .. } => "FactsChanged",
        Refusal::WrongPhase { .. } => "WrongPhase",
        Refusal::LockHeld { .. } => "LockHeld",
        Refusal::NoEvidence { .. } => "NoEvidence",
        Refusal::RequestReused(_) => "RequestReused",
        Refusal::Fleet(_) => "Fleet",
        Refusal::WrongGeneration { .. } => "WrongGeneration",
        Refusal::ServerTokenUnknown => "ServerTokenUnknown",
        Refusal::ServerTokenSpent(_) => "ServerTokenSpent",
        Refusal::ServerTokenExpired(_) => "ServerTokenExpired",
        Refusal::ServerRemoved(_) => "ServerRemoved",
        Refusal::ServerStatus { .. } => "ServerStatus",
        Refusal::FingerprintMismatch { .. } => "FingerprintMismatch",
        Refusal::ServerRolledBack { .. } => "ServerRolledBack",
        Refusal::Epoch(_) => "Epoch",
        Refusal::NotYet { .. } => "NotYet",
        Refusal::UpgradeBlocked(_) => "UpgradeBlocked",
        Refusal::VersionTooOld { .. } => "VersionTooOld",
        Refusal::Etcd(_) => "Etcd",
        Refusal::Removal(_) => "Removal",
        Refusal::ClusterInUse { .. } => "ClusterInUse",
        Refusal::NeedsForce(_) => "NeedsForce",
        Refusal::NeedsAdministrator(_) => "NeedsAdministrator",
    }
}

/// Returns a sample of every `Refusal` variant.
pub(in crate::golden) fn refusals() -> Vec<Refusal> {
    let problem = || Message::from("it does not fit");
    vec![
        Refusal::not_found("node", "n1"),
        Refusal::Exists { kind: "cluster".into(), name: "c1".into() },
        Refusal::Changed { kind: "cluster".into(), name: "c1".into(), now: 3 },
        Refusal::invalid("spec.pools", problem()),
        Refusal::Full { what: "clusters".into(), limit: 1_000 },
        Refusal::NoCapacity { bytes: 600_000_000, limit: 536_870_912 },
        Refusal::TokenUnknown,
        Refusal::TokenSpent("t1".into()),
        Refusal::TokenExpired("t1".into()),
        Refusal::TokenRevoked("t1".into()),
        Refusal::TokenMismatch { token: "t1".into(), problem: problem() },
        Refusal::KeyInUse { node: "w1".into(), differs: "UUID b, before UUID a".into() },
        Refusal::KeyCopied { node: "w1".into() },
        Refusal::Denied("not ours".into()),
        Refusal::Locked("copied".into()),
        Refusal::DuplicateHardware { what: "UUID".into(), other: "w1".into() },
        Refusal::NameTaken { name: name("w1"), holder: "n1".into() },
        Refusal::FactsChanged { what: "the key fingerprint".into() },
        Refusal::WrongPhase { phase: Phase::WaitingForEtcdLock, problem: problem() },
        Refusal::LockHeld { kind: "init".into(), holder: "n1".into() },
        Refusal::NoEvidence { kind: "init".into(), problem: problem() },
        Refusal::RequestReused("r1".into()),
        Refusal::Fleet("the fleet is founded already".into()),
        Refusal::WrongGeneration { given: 1, current: 2 },
        Refusal::ServerTokenUnknown,
        Refusal::ServerTokenSpent("s1".into()),
        Refusal::ServerTokenExpired("s1".into()),
        Refusal::ServerRemoved(2),
        Refusal::not_approved(2),
        Refusal::FingerprintMismatch { server: 2 },
        Refusal::ServerRolledBack { server: 2, given: 3, current: 5 },
        Refusal::Epoch("epoch 2 is in use, so 2 is not the next".into()),
        Refusal::NotYet { needed: Version(2), in_force: Version(1) },
        Refusal::UpgradeBlocked([2, 3].into()),
        Refusal::VersionTooOld { knows: Version(1), in_force: Version(2) },
        Refusal::Etcd(problem()),
        Refusal::Removal(problem()),
        Refusal::ClusterInUse { name: "c1".into(), node: "cp1".into(), attached: 3 },
        Refusal::NeedsForce("why".into()),
        Refusal::NeedsAdministrator("why".into()),
    ]
}
