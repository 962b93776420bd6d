//! The replicated state, and the queries that all features share.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Digest, NodeId, NodeName, Refusal, Reply, TokenId,
    command::Request,
    enrolment::queue::QueueEvents,
    index::Index,
    nodes::table::NodeTable,
    record::{
        ApprovalStatus, AuditLog, BootstrapToken, Cluster, Comparison, EnrolmentToken, Event, Fleet, Node, Operation,
        RemovedNode, Rollback, ServerRecord, ServerToken, User,
    },
    size_limit::StateSize,
    version::Version,
};

/// The timestamp of a command. The leader derives it from the clocks of a quorum of voters. The
/// state's time is the latest timestamp applied so far, so it never decreases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stamp {
    /// Milliseconds since the Unix epoch.
    pub now_ms: u64,
}

/// A notification of what a command changed, so that only the affected watchers wake up.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    /// A node's status, or the work assigned to its agent, changed.
    Node(NodeId),
    /// A cluster's record changed.
    Cluster(ClusterId),
    /// Something that belongs to a cluster changed: its record, or one of its nodes, bootstrap tokens
    /// or operations. [`State::apply`] adds it to the other changes of the cluster and its nodes.
    InCluster(ClusterId),
    /// A server's record, or the data keys that it holds, changed.
    Server(u64),
    /// An event was added.
    Event(u64),
    /// The fleet's record, its data keys, its artifacts or its clock changed.
    Fleet,
    /// A voter reported its state hash.
    StateHash,
    /// A token was deleted from the state, and no longer appears in token lists.
    TokenGone(TokenId),
    /// An expired user was deleted.
    UserGone(String),
    /// Another record changed, such as an enrolment token. No controller depends on it.
    Other,
}

impl Change {
    /// Checks whether the change can affect any cluster, without a [`Change::InCluster`].
    pub const fn affects_all_clusters(&self) -> bool {
        matches!(self, Self::Fleet | Self::Server(_))
    }
}

/// The outcome of one command.
#[derive(Debug)]
pub struct Applied {
    /// The reply for the caller that submitted the command.
    pub reply: Result<Reply, Refusal>,
    /// The change notifications for watchers.
    pub changes: Vec<Change>,
}

/// A stored reply, so that a retry gets the same answer and is not executed again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct StoredReply {
    pub(crate) command: String,
    pub(crate) digest: Digest,
    pub(crate) at_ms: u64,
    pub(crate) reply: Result<Reply, Refusal>,
    /// The numbers of the operations that the command started or continued.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub(crate) operations: BTreeSet<u64>,
}

/// The complete replicated state of a fleet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct State {
    /// The active state version, which determines what a log entry may contain and how it is
    /// applied. It is stored at the start of a snapshot.
    #[serde(skip)]
    pub version: Version,
    /// The state's time: the latest command timestamp, in Unix milliseconds. It never decreases.
    pub now_ms: u64,
    /// How far the state's time (the latest command timestamp) is ahead of the servers' clocks, in
    /// milliseconds.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub clock_lead_ms: u64,
    /// The fleet's own record, once the fleet is initialised.
    pub fleet: Option<Fleet>,
    /// The clusters, by ID.
    pub clusters: BTreeMap<ClusterId, Cluster>,
    /// The machines, by ID.
    pub nodes: NodeTable,
    /// The machines that were removed or denied, by their former ID.
    pub removed_nodes: BTreeMap<NodeId, RemovedNode>,
    /// The SHA-256 digests of device keys (keys kept in a machine's TPM or firmware) that were seen
    /// on two machines.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub(crate) copied_device_keys: BTreeSet<Digest>,
    /// The latest expiry among the certificates of all removed nodes, in Unix milliseconds. Used to
    /// detect a rollback of the state.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub(crate) left_certified_until_ms: u64,
    /// The evidence, presented by machines, that the servers' data was rolled back to an earlier
    /// state. `None` if there is none.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub rollback: Option<Rollback>,
    /// The state of the scheduled backups.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub backups: crate::record::Backups,
    /// The uploaded bundles and OS images, sorted by kind, name and architecture.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub artifacts: Vec<crate::record::StoredArtifact>,
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub(crate) queue_events: QueueEvents,
    /// The enrolment tokens, by public ID.
    pub enrolment_tokens: BTreeMap<TokenId, EnrolmentToken>,
    /// The bootstrap tokens, by public ID.
    pub bootstrap_tokens: BTreeMap<TokenId, BootstrapToken>,
    /// The last job number that was assigned. The jobs themselves are stored in their nodes.
    pub last_job: u64,
    /// The open and the retained operations of each cluster, sorted by number.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub operations: BTreeMap<ClusterId, Vec<Operation>>,
    /// The last operation number that was assigned.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub last_operation: u64,
    /// Muster's own servers, by ID.
    pub servers: BTreeMap<u64, ServerRecord>,
    /// The highest server ID that was ever assigned. IDs are never reused.
    pub last_server: u64,
    /// The tokens with which servers can request to join, by public ID.
    pub server_tokens: BTreeMap<TokenId, ServerToken>,
    /// The users, by name. Revoked users are kept until they expire, so that their keys are refused.
    pub users: BTreeMap<String, User>,
    /// The OpenID Connect issuers, by name.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub issuers: BTreeMap<String, crate::record::Issuer>,
    /// The users who have set the issuers, SSH keys and other settings that give lasting access.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub(crate) authors: crate::users::settings::Authors,
    /// The voters' state hashes for each compared range of the Raft log, by the index of the
    /// range's last entry.
    pub comparisons: BTreeMap<u64, Comparison>,
    /// The latest events, oldest first.
    pub events: VecDeque<Event>,
    /// The sequence number of the last event.
    pub last_event: u64,
    /// The audit log's head and latest records.
    pub audit: AuditLog,
    pub(crate) replies: BTreeMap<String, StoredReply>,
    /// The measured size of the state.
    pub(crate) weight: StateSize,
    /// The keys of `replies`, ordered by age. Rebuilt from `replies`.
    #[serde(skip)]
    pub(crate) replies_by_age: BTreeSet<(u64, String)>,
    /// Indexes of the nodes and tokens, rebuilt from their records.
    #[serde(skip)]
    pub(crate) index: Index,
    /// The number of events per node, rebuilt from `events`.
    #[serde(skip)]
    pub(crate) event_budget: crate::event_budget::EventBudget,
    #[serde(skip)]
    pub(crate) changes: Vec<Change>,
    /// The numbers of the operations that the current command has started or continued.
    #[serde(skip)]
    pub(crate) requested: BTreeSet<u64>,
}

/// The context in which a command is applied.
#[derive(Clone, Copy, Debug)]
pub struct Context {
    /// The state's time while the command runs, in Unix milliseconds.
    pub now_ms: u64,
    /// The maximum size of a snapshot, in bytes.
    pub(crate) room: u64,
}

impl State {
    /// Checks whether a command of `request` has already succeeded.
    pub fn has_applied(&self, request: &Request) -> bool {
        self.replies.get(&request.key()).is_some_and(|stored| stored.digest == request.digest && stored.reply.is_ok())
    }

    /// Looks up a node by cluster and name, using the index.
    pub fn node_named(&self, cluster: &ClusterId, name: &NodeName) -> Option<&Node> {
        self.nodes.get(self.index.by_name(cluster, name)?)
    }

    /// Returns the name that the current cluster file assigns to a pending machine, if any.
    pub fn named_for(&self, node: &Node) -> Option<&NodeName> {
        let ApprovalStatus::Pending { suggested: Some(to), .. } = &node.approval_status else { return None };
        let (pool, named) = self.clusters.get(&to.cluster)?.spec.named_node(to.name.as_ref()?)?;
        (pool.name == to.pool && node.facts.fit(&named.selector)).then_some(&named.name)
    }

    /// Returns the node whose current, next or previous key is `key`.
    pub fn node_of_key(&self, key: &Digest) -> Option<&Node> {
        self.nodes.get(self.index.by_key(key)?)
    }

    /// Returns the cluster with the given ID, or [`Refusal::NotFound`].
    pub fn cluster(&self, id: &ClusterId) -> Result<&Cluster, Refusal> {
        self.clusters.get(id).ok_or_else(|| Refusal::not_found("cluster", id))
    }

    /// Returns the cluster with the given name.
    pub fn cluster_named(&self, name: &str) -> Option<&Cluster> {
        self.clusters.values().find(|cluster| cluster.spec.name == name)
    }

    /// Returns the node with the given ID, or [`Refusal::NotFound`].
    pub fn node(&self, id: &NodeId) -> Result<&Node, Refusal> {
        self.nodes.get(id).ok_or_else(|| Refusal::not_found("node", id))
    }

    /// Returns the control-plane nodes of a cluster that have joined, have a verified key, are not
    /// locked, and have not left the cluster.
    pub fn joined_control_planes<'a>(&'a self, cluster: &'a ClusterId) -> impl Iterator<Item = &'a Node> {
        let control_planes = self.index.control_planes(cluster).filter_map(|id| self.nodes.get(id));
        control_planes
            .filter(|node| node.locked.is_none() && node.has_verified_key() && node.has_joined() && !node.has_left())
    }

    pub(crate) fn cluster_of(&self, node: &Node) -> Option<&Cluster> {
        self.clusters.get(&node.placement()?.cluster)
    }
}
