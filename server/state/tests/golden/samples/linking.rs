//! Samples for the data that the leader reads from a cluster's Kubernetes API.

use std::collections::BTreeMap;

use muster_model::condition::{ClusterCondition, ConditionStatus};
use muster_state::{
    CommandEnvelope, Reply,
    command::{
        AdvanceCertsSecret, AdvanceTokens, CertificatesStep, CompareTokens, DecideCsr, DropEtcdLearner, EndEtcdRemoval,
        EtcdObserved, MintBootstrapToken, ObserveEtcd, ObserveNodes, RecordApiAccess, RecordHealth, RemoveEtcdMember,
        TokenStep, UpdateCluster,
    },
    csr::{CsrClaim, CsrContent, CsrDecision},
    record::{
        ApiNode, ClusterLock, CsrApproval, CsrRecord, EtcdMember, EtcdProblem, EtcdRemoval, EtcdView, Hold,
        LinkCondition, Purpose, Role, TokenDifference, WatchedMember,
    },
};

use super::plain;
use crate::conditions;
use crate::world::{self, World, digest, name};

fn claim() -> CsrClaim {
    let texts = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
    let content = CsrContent {
        common_names: vec!["system:node:w1".into()],
        organizations: vec!["system:nodes".into()],
        dns_names: vec!["w1".into()],
        addresses: vec!["192.0.2.7".into()],
        others: vec!["2.5.4.7".into()],
    };
    CsrClaim {
        signer: muster_state::csr::CLIENT_SIGNER.into(),
        user: "system:bootstrap:abcdef".into(),
        groups: ["system:bootstrappers".to_owned()].into(),
        usages: texts(&["client auth", "digital signature"]),
        content: Some(content),
        node_is_ready: false,
    }
}

fn learner() -> WatchedMember {
    let peer_urls = vec!["https://192.0.2.12:2380".into()];
    WatchedMember {
        member: EtcdMember { id: "8e9e".into(), name: String::new(), peer_urls, learner: true },
        healthy: false,
        version: "3.6.5".into(),
    }
}

/// Returns a fully populated etcd view, and a lock that waits for an etcd observation.
pub(in crate::golden) fn etcd() -> (EtcdView, ClusterLock) {
    let view = EtcdView {
        members: vec![learner()],
        since_ms: 7,
        problem: Some(EtcdProblem { message: "refused".into(), since_ms: 8 }),
        removals: vec![EtcdRemoval { member: "8e9e".into(), by_user: false, since_ms: 9 }],
        databases: muster_state::etcd::record::EtcdDatabases {
            leader: Some("8e9e".into()),
            fragmented: ["8e9e".to_owned()].into(),
        },
    };
    let lock = ClusterLock {
        holder: Some("n1".into()),
        etcd_check_requested: true,
        evidence_after: 12,
        abandoned: true,
        addresses: vec!["192.0.2.12".into()],
        ..ClusterLock::default()
    };
    (view, lock)
}

/// Returns a certificate signing request that is on hold.
pub(in crate::golden) fn held() -> CsrRecord {
    CsrRecord {
        uid: "u-1".into(),
        name: "csr-x".into(),
        digest: digest(6),
        token: Some("abcdef".into()),
        approved: false,
        at_ms: 7,
        hold: Hold::GracePeriod,
    }
}

/// Returns samples of the etcd membership commands.
fn etcd_commands() -> Vec<(&'static str, CommandEnvelope)> {
    let cluster = || "c1".into();
    let observe = |seen| plain(ObserveEtcd { cluster: cluster(), after: 12, seen });
    let (member, peer_url) = ("8e9e".to_owned(), "https://192.0.2.12:2380".into());
    let remove = RemoveEtcdMember { cluster: cluster(), member: member.clone(), reason: "it burned".into() };
    let end = EndEtcdRemoval { cluster: cluster(), member: member.clone(), problem: "etcd refuses".into() };
    vec![
        ("ObserveEtcd-members", observe(EtcdObserved::Members(vec![learner()]))),
        ("ObserveEtcd-nothing", observe(EtcdObserved::Nothing("refused".into()))),
        ("DropEtcdLearner", plain(DropEtcdLearner { cluster: cluster(), member, peer_url })),
        ("RemoveEtcdMember", plain(remove)),
        ("EndEtcdRemoval", plain(end)),
    ]
}

/// Returns samples of the commands that the leader proposes while it watches a cluster's Kubernetes
/// API.
pub(super) fn commands() -> Vec<(&'static str, CommandEnvelope)> {
    let seen = ApiNode { uid: "uid-1".into(), ready: true, message: String::new(), kubelet_version: "v1.36.2".into() };
    let nodes = BTreeMap::from([(name("w1"), Some(seen)), (name("w2"), None)]);
    let approving = world::approved_by(world::spec("c1"), CsrApproval::Muster);
    let strict = world::approved_by(approving.clone(), CsrApproval::Strict);
    let decide =
        |claim| DecideCsr { cluster: "c1".into(), uid: "u-1".into(), name: "csr-x".into(), digest: digest(6), claim };
    let certificates = |to| plain(AdvanceCertsSecret { cluster: "c1".into(), to });
    let mut all = vec![
        (
            "RecordApiAccess",
            plain(RecordApiAccess {
                cluster: "c1".into(),
                condition: LinkCondition::Unreachable,
                message: "refused".into(),
                cluster_info_public: None,
            }),
        ),
        (
            "RecordApiAccess-with-cluster-info",
            plain(RecordApiAccess {
                cluster: "c1".into(),
                condition: LinkCondition::Connected,
                message: String::new(),
                cluster_info_public: Some(true),
            }),
        ),
        ("RecordHealth", plain(health())),
        ("ObserveNodes", plain(ObserveNodes { cluster: "c1".into(), nodes })),
        ("DecideCsr", plain(decide(claim()))),
        ("DecideCsr-of-a-line", plain(decide(CsrClaim { node_is_ready: true, ..claim() }))),
        ("DecideCsr-unreadable", plain(decide(CsrClaim { content: None, ..claim() }))),
        ("AdvanceCertsSecret-uploaded", certificates(CertificatesStep::Uploaded)),
        ("AdvanceCertsSecret-removed", certificates(CertificatesStep::Removed)),
        ("UpdateCluster-approval", plain(UpdateCluster::new("c1".into(), 3, approving.clone()))),
        ("UpdateCluster-strict", plain(UpdateCluster::new("c1".into(), 3, strict))),
        ("UpdateCluster-closed", plain(UpdateCluster::new("c1".into(), 4, world::closed(approving)))),
    ];
    all.extend(etcd_commands());
    all.extend(tokens());
    all
}

fn health() -> RecordHealth {
    let mut record =
        conditions::observed(ClusterCondition::ApiServersReady, ConditionStatus::False, "CrashLoop", &["cp2"]);
    record.health.api_server_versions.insert("cp1".into(), "v1.36.2".into());
    record
}

/// Adds a link status and a health condition to a cluster.
pub(super) fn add_to(world: &mut World) {
    world.done(conditions::link(LinkCondition::Connected, "connected through the agent of cp1"));
    world.done(health());
}

pub(super) fn replies() -> Vec<(&'static str, Reply)> {
    vec![
        ("RecordApiAccess", Reply::RecordApiAccess(())),
        ("RecordHealth", Reply::RecordHealth(())),
        ("ObserveNodes", Reply::ObserveNodes(())),
        ("DecideCsr", Reply::DecideCsr(CsrDecision::Approve)),
        ("DecideCsr-deny", Reply::DecideCsr(CsrDecision::Deny("why".into()))),
        ("DecideCsr-wait", Reply::DecideCsr(CsrDecision::Wait("why".into()))),
        ("DecideCsr-hold", Reply::DecideCsr(CsrDecision::Hold("why".into()))),
        ("DecideCsr-ignore", Reply::DecideCsr(CsrDecision::Ignore)),
        ("AdvanceTokens", Reply::AdvanceTokens(())),
        ("ObserveEtcd", Reply::ObserveEtcd(())),
        ("DropEtcdLearner", Reply::DropEtcdLearner(())),
        ("RemoveEtcdMember", Reply::RemoveEtcdMember(())),
        ("EndEtcdRemoval", Reply::EndEtcdRemoval(())),
        ("CompareTokens", Reply::CompareTokens(())),
        ("AdvanceCertsSecret", Reply::AdvanceCertsSecret(())),
    ]
}

/// Returns samples of the bootstrap token commands.
fn tokens() -> Vec<(&'static str, CommandEnvelope)> {
    let tokens = |to| plain(AdvanceTokens { cluster: "c1".into(), tokens: vec!["b1".into()], to });
    vec![
        (
            "CompareTokens",
            plain(CompareTokens {
                cluster: "c1".into(),
                tokens: BTreeMap::from([
                    ("b1".into(), Some(TokenDifference::Missing)),
                    ("b2".into(), Some(TokenDifference::Foreign)),
                    ("b3".into(), Some(TokenDifference::Unsigned)),
                    ("b4".into(), Some(TokenDifference::Unreadable)),
                    ("b5".into(), Some(TokenDifference::LeftOver)),
                    ("b6".into(), None),
                ]),
            }),
        ),
        (
            "MintBootstrapToken-join-command-for-a-name",
            plain(MintBootstrapToken {
                id: "b1".into(),
                cluster: "c1".into(),
                purpose: Purpose::NamedJoinCommand(Role::Worker, name("w1")),
                secret: world::secret(1),
                ttl_ms: 900_000,
            }),
        ),
        (
            "MintBootstrapToken-join-command-by-file",
            plain(MintBootstrapToken {
                id: "b1".into(),
                cluster: "c1".into(),
                purpose: Purpose::FileJoinCommand(Role::Worker, Some(name("w1"))),
                secret: world::secret(1),
                ttl_ms: 900_000,
            }),
        ),
        (
            "MintBootstrapToken-join-command-by-file-for-no-name",
            plain(MintBootstrapToken {
                id: "b1".into(),
                cluster: "c1".into(),
                purpose: Purpose::FileJoinCommand(Role::ControlPlane, None),
                secret: world::secret(1),
                ttl_ms: 900_000,
            }),
        ),
        ("AdvanceTokens-offered", tokens(TokenStep::Offered)),
        ("AdvanceTokens-present", tokens(TokenStep::Present)),
        ("AdvanceTokens-deleted", tokens(TokenStep::Deleted)),
        ("AdvanceTokens-renewing", tokens(TokenStep::Renewing)),
        ("AdvanceTokens-renewed", tokens(TokenStep::Renewed)),
    ]
}
