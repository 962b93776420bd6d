//! The limits and timeouts of the replicated state, with their rationale.

use std::net::{IpAddr, Ipv6Addr};

// The limits on what machines report are defined next to the report types.
pub use muster_model::claim::{CLAIM_MAX, TEXT_MAX, clip_to};
pub use muster_model::facts::FACTS_MAX;

/// The maximum size of the state in a snapshot, in bytes. Above a quarter of this size, unknown
/// machines cannot enrol. Above half, all commands that add records are rejected.
pub const STATE_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// How often the state's size is measured again while commands are being rejected because it is too
/// large. Measuring 250 MB takes about 0.3 s.
pub const SIZE_RECHECK_INTERVAL_MS: u64 = 10 * 1000;
/// The maximum number of machines pending approval. A flood of unknown machines must not fill the
/// state, but 10,000 machines that boot at once still fit.
pub const PENDING_MAX: usize = 10_000;
/// The maximum number of machines pending approval per source network (see [`network`]). A whole
/// rack may be behind one address.
pub const PENDING_PER_ADDRESS_MAX: usize = 512;
/// How long a node must be disconnected before a machine that enrols with the node's enrolment
/// token may replace it: 2 minutes. This is longer than an agent needs to switch to another server,
/// with a backoff of at most 30 seconds.
pub const NODE_DISCONNECTED_MS: u64 = 2 * 60 * 1000;
/// How long Muster waits after an agent's connection closes before another enrolment with that
/// node's device key (a key in a TPM or firmware) may take over the node. This allows for an agent
/// restart, which takes 5 seconds.
pub const RETURN_AFTER_MS: u64 = 10_000;
/// How long Muster waits before it re-admits a machine with a disconnected node's device key (a key
/// in a TPM or firmware), if the cause of the disconnection is unknown. This gives the node's agent
/// time to switch servers.
pub const RETURN_UNSEEN_AFTER_MS: u64 = 60_000;
/// The maximum number of device keys that are blocklisted because they were seen on two machines.
/// Only a key that belonged to an approved node is listed, so unapproved clients cannot fill the
/// list.
pub const COPIED_DEVICE_KEYS_KEPT: usize = 10_000;
/// How long a re-enrolled worker waits for its old Node object to become NotReady: 15 minutes.
/// After that, the name conflict counts as a join failure.
pub const OLD_NODE_TIMEOUT_MS: u64 = 15 * 60 * 1000;
/// The delay between join attempts while a worker waits for its old Node to become NotReady.
pub const OLD_NODE_RETRY_DELAY_MS: u64 = 15_000;
/// How long a machine has to answer a liveness probe. A running agent answers immediately.
pub const PROBE_MS: u64 = 5_000;
/// The maximum number of pending machines that get a liveness probe when another machine enrols
/// with the same hardware identifiers. Each probe costs a log entry, and a whole series of boards
/// may share one UUID.
pub const PROBED_DUPLICATES_MAX: usize = 4;
/// The maximum number of pending machines that get a liveness probe at once, to free space when the
/// approval queue is full.
pub const PROBED_FOR_ROOM_MAX: usize = 32;
/// How long a pending machine must be silent before it gets a liveness probe when the approval
/// queue is full.
pub const PROBED_FOR_ROOM_AFTER_MS: u64 = 20_000;
/// The maximum number of events per hour about unapproved machines. At this rate, unapproved
/// clients need more than 2 days to push all other events out of the event history.
pub const QUEUE_EVENTS_MAX: u32 = 200;
/// The number of most recently forgotten nodes whose full record is kept.
pub const FORGOTTEN_NODES_KEPT: usize = 256;
/// How long a pending machine may go unseen before its queue entry is dropped: 7 days.
pub const PENDING_TTL_MS: u64 = 7 * 24 * 3600 * 1000;
/// How long a denied machine's record is kept: 30 days. Until then its key is rejected; afterwards
/// the machine may enrol again.
pub const DENIED_KEPT_MS: u64 = 30 * 24 * 3600 * 1000;
/// The maximum number of removed or denied machines that are remembered, so that pool tokens do not
/// admit them again. The cluster with the most loses its oldest. Each takes about 500 bytes.
pub const REMOVED_NODES_KEPT: usize = 10_000;
/// The maximum number of past node names kept per cluster, usually 20 bytes each. Once the list
/// overflows, a machine can join that cluster under its own hostname only with a user's approval.
pub const PAST_NAMES_MAX: usize = 20_000;
/// The maximum number of clusters in a fleet.
pub const CLUSTERS_MAX: usize = 1_000;
/// The maximum number of pools in a cluster.
pub const POOLS_MAX: usize = 64;
pub use muster_model::NAMED_NODES_MAX;
/// The maximum number of enrolment tokens, including spent and revoked ones that have not been
/// garbage-collected yet.
pub const ENROLMENT_TOKENS_MAX: usize = 50_000;
/// How long an enrolment token is kept after its expiry: 30 days. During that time, errors can
/// distinguish a spent token from an expired one.
pub const ENROLMENT_TOKEN_KEPT_MS: u64 = 30 * 24 * 3600 * 1000;
/// The maximum number of machines that one enrolment token may admit. Each use is recorded with its
/// node.
pub const TOKEN_USES_MAX: u32 = 100_000;
/// The maximum number of bootstrap tokens, including deleted ones that have not been
/// garbage-collected yet. This is two per node at the largest supported fleet size.
pub const BOOTSTRAP_TOKENS_MAX: usize = 200_000;
/// The maximum number of events about the misuse of one token. Further misuses are only counted, so
/// that an attacker cannot push other events out of the event history.
pub const MISUSE_EVENTS_MAX: u32 = 16;
/// The maximum number of events per node, reason and hour. A join attempt changes the phase about 8
/// times.
pub const NODE_EVENTS_MAX: usize = 60;
/// The maximum number of events that are kept, about 300 bytes each. The oldest are dropped.
pub const EVENTS_MAX: usize = 10_000;
/// The number of audit records kept in the state, about 300 bytes each. Servers write them to disk
/// within seconds, and fetch older ones that they missed from their peers.
pub const AUDIT_RECORDS_IN_STATE: usize = 16_384;
/// The maximum number of command replies that are stored, so that a retried request gets its
/// original reply.
pub const REPLIES_MAX: usize = 10_000;
/// How long a reply is stored for retried requests: 1 hour, far longer than any client timeout.
pub const REPLY_KEPT_MS: u64 = 3600 * 1000;
/// The maximum number of phase transitions kept per node.
pub const TIMELINE_MAX: usize = 128;
/// The number of finished jobs kept per node, for `muster get jobs`.
pub const ENDED_JOBS_KEPT: usize = 16;
/// The number of ended operations that a cluster retains of its users, and also of Muster itself.
pub const OPERATIONS_KEPT: usize = 64;
/// The number of targets in a cluster's newer ended operations at which older ones are evicted early.
/// This many take about 1 MiB.
pub const OPERATION_TARGETS_KEPT: usize = 8_000;
/// The number of targets at which Muster opens another operation instead of adding to one.
pub(crate) const SHARED_TARGETS_MAX: usize = 1_000;
/// How long a user-requested job waits for a disconnected node before it is cancelled: 1 hour. This
/// keeps a machine that returns next week from running stale jobs. Jobs that have started, and
/// cluster locks, have no such timeout.
pub const JOB_START_TIMEOUT_MS: u64 = 3600 * 1000;
/// The maximum number of Nodes in one update of labels and taints.
pub const RELABELLED_MAX: usize = 16;
/// The maximum number of Nodes that the leader drains in one pass. The same limit applies to
/// uncordoning.
pub const SYNC_NODES_MAX: usize = 50;
/// The maximum number of Kubernetes versions that one upgrade passes through. Diskless machines
/// skip the intermediate versions, and a kubelet may be at most 3 minor versions behind the API
/// server.
pub const RELEASES_MAX: usize = 3;
/// The maximum number of configuration generations per cluster whose rollout was started but then
/// replaced by a newer one. Their encrypted files stay in the state until a rollout completes.
pub const SUPERSEDED_GENERATIONS_MAX: usize = 16;
/// The maximum number of generations that a cluster skips to catch up with its nodes. The nodes
/// report the number, so without a limit one of them could exhaust the range.
pub const SKIPPED_GENERATIONS_MAX: u64 = 1_000_000;
/// The maximum number of nodes that one cluster status condition names as its cause.
pub const CONDITION_NODES_MAX: usize = 16;
/// The maximum number of bootstrap tokens that one state machine command may update.
pub const COMMAND_TOKENS_MAX: usize = 500;
/// The maximum number of events per minute about CSRs, so that a flood of CSRs cannot displace
/// other events. CSRs submitted with a managed node's bootstrap token are exempt.
pub const CSR_EVENTS_MAX: u32 = 60;
/// The maximum size of a PKCS#10 request, in bytes. One for an RSA-4096 key is 1.7 KiB.
pub const CSR_MAX: usize = 8 * 1024;
/// The maximum length of a request's caller (a SPIFFE ID) or ID (a UUID), in bytes.
pub const REQUEST_TEXT_MAX: usize = 512;
/// The maximum number of users, including revoked ones. Added users and those of each issuer count
/// separately.
pub const USERS_MAX: usize = 4_096;
/// The maximum number of users that one person's sign-ins occupy.
pub const SIGN_INS_PER_PERSON_MAX: usize = 32;
/// The maximum number of users that the sign-ins of one rule's pipelines occupy.
pub const SIGN_INS_PER_RULE_MAX: usize = 256;
/// The maximum number of OpenID Connect issuers.
pub const ISSUERS_MAX: usize = 16;
/// The maximum number of rules that one change adds to an issuer. Each has its own audit record.
pub const ISSUER_GRANTS_MAX: usize = 256;
/// The maximum number of SSH keys, CAs and other grants of access that one change adds to a cluster. Each has its
/// own audit record, and the audit log is never truncated.
pub const CLUSTER_GRANTS_MAX: usize = 64;
/// How long a user is kept after it and its token have expired, in milliseconds. It covers a server
/// whose clock is behind, and a command that is committed late.
pub const EXPIRED_USER_KEPT_MS: u64 = 5 * 60 * 1000;
/// The maximum number of servers in a fleet, including those pending approval.
pub const SERVERS_MAX: usize = 64;
/// The maximum number of voters. Each voter slows down every command, and 7 already tolerate 3
/// simultaneous failures.
pub const VOTERS_MAX: usize = 7;
/// The maximum number of servers pending approval. Each needs a token that a user created.
pub const PENDING_SERVERS_MAX: usize = 16;
/// The number of removed servers that are remembered, so that a returning one gets a specific
/// error. The oldest are dropped, but their IDs are never reused.
pub const REMOVED_SERVERS_KEPT: usize = 256;
/// The maximum number of tokens for adding Muster servers, including spent and expired ones that
/// have not been garbage-collected yet.
pub const SERVER_TOKENS_MAX: usize = 256;
/// The maximum number of URLs per server listener.
pub const SERVER_URLS_MAX: usize = 16;
/// The length of an X25519 public key, in bytes.
pub const SEALING_KEY_BYTES: usize = 32;
/// The maximum size of a wrapped or sealed data key, in bytes. Either form takes about 100.
pub const DATA_KEY_COPY_MAX: usize = 512;
/// The maximum number of data key versions that are kept. Each server removal or key rotation adds
/// a version, and the old one is kept until its secrets are re-encrypted.
pub const EPOCHS_MAX: usize = 256;
/// The maximum number of join attempts before a user must intervene.
pub const ATTEMPTS_MAX: u32 = 5;
/// The maximum number of kubelet certificates per join attempt. An agent needs another only if it
/// crashed before writing the previous one.
pub const KUBELET_CERTIFICATES_MAX: usize = 3;

/// The number of recent state hash comparisons that are kept, so that a lagging voter can still
/// check its hashes against those of the quorum.
pub const COMPARISONS_KEPT: usize = 8;

/// The maximum number of secrets re-encrypted in one command, so that it does not delay other
/// commands. An RSA-4096 CA key takes 4.5 KiB.
pub const RESEALED_MAX: usize = 32;

/// The maximum number of Node observations in one command, about 300 bytes each.
pub const OBSERVED_MAX: usize = 500;

/// The maximum total number of names, groups, usages and similar strings in one CSR. The CSR of a
/// kubelet with 10 addresses has about 20.
pub const CSR_TEXTS_MAX: usize = 64;

/// The maximum number of members of one etcd cluster. Real clusters have at most 9.
pub const ETCD_MEMBERS_MAX: usize = 64;

/// The maximum number of peer URLs per etcd member.
pub const ETCD_URLS_MAX: usize = 8;

/// The maximum number of a machine's addresses that are recorded as possible etcd addresses. The
/// rest are dropped, which is safe because the address that etcd advertises is among the first.
pub const ETCD_ADDRESSES_MAX: usize = 64;

/// The number of CSRs that are remembered per bootstrap token, and the number of serving
/// certificate CSRs that are remembered per node.
pub const REQUESTS_KEPT: usize = 4;
/// How long Muster waits, after a machine reports that its kubelet is starting, before it revokes
/// the machine's bootstrap token, in milliseconds. This gives the kubelet time to submit its CSR.
/// Applies only with strict CSR approval.
pub const CSR_GRACE_PERIOD_MS: u64 = 3_000;
/// How long a bootstrap token may still work after its Secret is deleted, in milliseconds. API
/// servers cache a token for 10 seconds (kube-apiserver,
/// `pkg/kubeapiserver/options/authentication.go`, `TokenSuccessCacheTTL`). Another 3 seconds allow
/// for the watch that delivers the deletion.
pub const TOKEN_CACHE_TTL_MS: u64 = 13_000;

/// The age at which `kubeadm-certs` is uploaded again while control-plane nodes are waiting or
/// joining, in milliseconds. The Secret expires after 2 hours.
pub const CERTIFICATES_FRESH_MS: u64 = 90 * 60 * 1000;

/// The maximum size of a sealed kubeconfig with one server and one user, in bytes. With a CA bundle
/// and an RSA-4096 key it takes 20 KiB.
pub const CREDENTIALS_MAX: usize = 64 * 1024;
/// The maximum number of images that are recorded for one add-on, and that machines pull before they join.
pub const ADDON_IMAGES_MAX: usize = 64;
/// The maximum number of workloads in an add-on, and of objects that one change prunes or recreates.
/// Their names must fit into one log entry with the add-on's content.
pub const ADDON_LIST_MAX: usize = 100;

/// The remaining lifetime below which a needed bootstrap token is renewed, in milliseconds. The
/// slowest join that kubeadm's timeouts allow takes 23 minutes.
pub const JOIN_DURATION_MAX_MS: u64 = 25 * 60 * 1000;

/// Returns the network to which per-address limits apply: the IPv4 address itself, or the /64 of an
/// IPv6 address, because one owner usually has the whole /64.
pub fn network(from: IpAddr) -> IpAddr {
    match from.to_canonical() {
        IpAddr::V6(address) => {
            let [a, b, c, d, ..] = address.segments();
            Ipv6Addr::new(a, b, c, d, 0, 0, 0, 0).into()
        }
        address => address,
    }
}

/// Truncates untrusted text to [`TEXT_MAX`] bytes, at a character boundary.
pub fn clip(text: &str) -> String {
    clip_to(text, TEXT_MAX)
}
