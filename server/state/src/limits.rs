//! Every bound of the replicated state, with its reason.

use std::net::{IpAddr, Ipv6Addr};

// Bounds of what machines tell stand beside its form.
pub use muster_cluster::claim::{CLAIM_MAX, TEXT_MAX, clip_to};
pub use muster_cluster::facts::FACTS_MAX;

/// The largest state that a snapshot can hold, in bytes. Above half of it, commands that add
/// records are refused; above a quarter, unknown machines are. Everything that is limited only by
/// count fits into the rest.
pub const STATE_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// A state that is too large for a command is measured again after this time, since something may
/// have been removed. Measuring a quarter of a gigabyte takes a third of a second.
pub const WEIGHED_AGAIN_MS: u64 = 10 * 1000;
/// Machines that wait for an operator, in all. A flood of unknown machines must not fill the state;
/// ten thousand machines that boot at once still fit.
pub const PENDING_MAX: usize = 10_000;
/// Machines that wait for an operator, per remote network: see [`network`]. A rack may stand behind
/// one address.
pub const PENDING_PER_ADDRESS_MAX: usize = 512;
/// How long a node must be away before a machine that waits with its token takes its place: 2
/// minutes. An agent that looks for another server pauses for 30 seconds at most.
pub const NODE_AWAY_MS: u64 = 2 * 60 * 1000;
/// How long a node must be away before its lasting key lets a machine in as it, if a server saw its
/// stream end. An agent that was killed is started again after five seconds.
pub const RETURN_AFTER_MS: u64 = 10_000;
/// The same if nobody saw its stream end: its agent may be looking for another server.
pub const RETURN_UNSEEN_AFTER_MS: u64 = 60_000;
/// Lasting keys that were seen in two machines, and are bound to no node again. Each was bound to a
/// node once, so strangers add none.
pub const COPIED_LASTING_KEYS_KEPT: usize = 10_000;
/// For this long after a worker came back, its own Node from before is no failure: 15 minutes. That
/// Node counts as Ready until about a minute after the control plane is up.
pub const OLD_NODE_PATIENCE_MS: u64 = 15 * 60 * 1000;
/// The pause between two joins meanwhile.
pub const OLD_NODE_PAUSE_MS: u64 = 15_000;
/// How long a machine has to answer a probe. An agent does so at once.
pub const PROBE_MS: u64 = 5_000;
/// How many earlier queue entries with the same marks are probed when a machine enrols. Each probe
/// costs a log entry, and a whole series of boards may share one UUID.
pub const PROBED_TWINS_MAX: usize = 4;
/// Entries of a full queue that are probed at one time.
pub const PROBED_FOR_ROOM_MAX: usize = 32;
/// An entry of a full queue is probed after it has been silent this long.
pub const PROBED_FOR_ROOM_AFTER_MS: u64 = 20_000;
/// Events per hour about machines that are not admitted. At this rate strangers need more than two
/// days to push out all other events.
pub const QUEUE_EVENTS_MAX: u32 = 200;
/// The latest removals that can be taken back; each keeps the whole record of its node.
pub const UNDOABLE_REMOVALS_MAX: usize = 256;
/// How long a machine may wait unseen before its entry is dropped: 7 days.
pub const PENDING_TTL_MS: u64 = 7 * 24 * 3600 * 1000;
/// How long a denial is remembered: 30 days. Until then the key gets the same answer; after that it
/// may queue again.
pub const DENIED_KEPT_MS: u64 = 30 * 24 * 3600 * 1000;
/// Machines that were removed or denied and do not come back by a token of a pool; the oldest are
/// forgotten. About 500 bytes each.
pub const REMOVED_NODES_KEPT: usize = 10_000;
/// Past node names that a cluster remembers, usually 20 bytes each. With one more, every claimed
/// name in that cluster needs a person's answer.
pub const PAST_NAMES_MAX: usize = 20_000;
/// Clusters of a fleet.
pub const CLUSTERS_MAX: usize = 1_000;
/// Pools of a cluster.
pub const POOLS_MAX: usize = 64;
/// Named nodes of a pool.
pub const NAMED_NODES_MAX: usize = 5_000;
/// Enrolment tokens in all, spent and revoked ones included until they are swept.
pub const ENROLMENT_TOKENS_MAX: usize = 50_000;
/// An enrolment token that is spent, revoked or expired is forgotten after this: 30 days, so that
/// "used twice" and "expired" can be told apart for as long as anybody asks.
pub const ENROLMENT_TOKEN_KEPT_MS: u64 = 30 * 24 * 3600 * 1000;
/// Machines one enrolment token may admit: each use is remembered, so that "by whom" can be
/// answered.
pub const TOKEN_USES_MAX: u32 = 100_000;
/// Bootstrap tokens in all, deleted ones included until they are swept: one per node of the largest
/// fleet, and as many again that are ending.
pub const BOOTSTRAP_TOKENS_MAX: usize = 200_000;
/// How many misuses of one enrolment token cause an event. Further ones are only counted, so that a
/// thief can't push out other events.
pub const MISUSES_TOLD_MAX: u32 = 16;
/// Events kept; older ones fall off. About 300 bytes each.
pub const EVENTS_MAX: usize = 10_000;
/// Audit records that the state keeps, about 300 bytes each. Servers write them to disk within
/// seconds. A server that has missed older ones asks the others.
pub const AUDIT_RECORDS_IN_STATE: usize = 16_384;
/// Stored replies for retries.
pub const REPLIES_MAX: usize = 10_000;
/// How long a retry is recognised: an hour is far beyond any client's patience.
pub const REPLY_KEPT_MS: u64 = 3600 * 1000;
/// Phases remembered per node.
pub const TIMELINE_MAX: usize = 128;
/// Tasks and orders kept after they have ended, per node, for `muster job list`.
pub const ENDED_JOBS_KEPT: usize = 16;
/// Orders of one node that have not ended. Its agent does one at a time.
pub const OPEN_ORDERS_MAX: usize = 8;
/// An order that has not begun is cancelled when its machine has been away for this long: 1 hour.
/// A machine that comes back next week must not do what was meant for today. Permits have no such
/// limit: silence never passes one on.
pub const ORDER_PATIENCE_MS: u64 = 3600 * 1000;
/// Nodes in one change of labels and taints.
pub const RELABELLED_MAX: usize = 16;
/// Nodes that one round drains, and that it uncordons.
pub const ROUND_NODES_MAX: usize = 50;
/// Versions of one upgrade: a diskless machine takes only the last, and a kubelet may be three
/// minor versions behind.
pub const RELEASES_MAX: usize = 3;
/// Nodes that one condition names.
pub const CONDITION_NODES_MAX: usize = 16;
/// Tokens in one command.
pub const COMMAND_TOKENS_MAX: usize = 500;
/// Events per minute about certificate requests without a machine's token. Kubelets and strangers
/// can ask without limit, and must not push out all other events.
pub const REQUESTS_TOLD_MAX: u32 = 60;
/// Longest certificate request, bytes: an RSA-4096 one is 1.7 KiB.
pub const CSR_MAX: usize = 8 * 1024;
/// Longest caller or id of a request, bytes: a SPIFFE id or a UUID.
pub const REQUEST_TEXT_MAX: usize = 512;
/// Operators, with those who were revoked.
pub const OPERATORS_MAX: usize = 4_096;
/// Servers of a fleet, including those that wait for approval.
pub const SERVERS_MAX: usize = 64;
/// Servers that vote. Each one slows every command down, and nobody needs to survive more than
/// three failures at once.
pub const VOTERS_MAX: usize = 7;
/// Servers that wait for an operator. Each cost a token that an operator made.
pub const PENDING_SERVERS_MAX: usize = 16;
/// Removed servers that are remembered, so that one that comes back is told so; the oldest are
/// forgotten. Their numbers are never used again all the same.
pub const REMOVED_SERVERS_KEPT: usize = 256;
/// Server tokens, spent and expired ones included until they are swept.
pub const SERVER_TOKENS_MAX: usize = 256;
/// URLs of one listener of a server.
pub const SERVER_URLS_MAX: usize = 16;
/// An X25519 public key, bytes.
pub const SEALING_KEY_BYTES: usize = 32;
/// A data key, wrapped or sealed, bytes: about 100 in each form.
pub const DATA_KEY_COPY_MAX: usize = 512;
/// Data key epochs whose keys are kept. Each removed server or rotation adds one, until its secrets
/// are re-encrypted.
pub const EPOCHS_MAX: usize = 256;
/// How often a join is tried before an operator is asked.
pub const ATTEMPTS_MAX: u32 = 5;
/// Kubelet certificates per join attempt. An agent needs another only if it crashed before it had
/// written the last one.
pub const KUBELET_CERTIFICATES_MAX: usize = 3;

/// Log windows whose comparison between voters is kept, so that a voter several windows behind can
/// still check itself.
pub const COMPARISONS_KEPT: usize = 8;

/// Secrets re-encrypted in one command. An RSA-4096 CA key takes 4.5 KiB in it, and other commands
/// must get their turn.
pub const RESEALED_MAX: usize = 32;

/// Node observations in one command, about 300 bytes each.
pub const OBSERVED_MAX: usize = 500;

/// Names, groups, usages and the like in one certificate request of a cluster: a kubelet with ten
/// addresses has a third of it.
pub const CSR_TEXTS_MAX: usize = 64;

/// Members of one etcd: nine is the most anybody runs.
pub const ETCD_MEMBERS_MAX: usize = 64;

/// URLs of one member of etcd.
pub const ETCD_URLS_MAX: usize = 8;

/// Addresses of a machine at which its etcd may listen: the one it advertises is among the first.
pub const ETCD_ADDRESSES_MAX: usize = 64;

/// Certificate requests remembered per bootstrap token, and for a node's serving certificate.
pub const REQUESTS_KEPT: usize = 4;
/// How long the token of a held request stays valid after its machine has reported that its kubelet
/// starts, in milliseconds. A kubelet asks within a second or two, and opens its watch a moment
/// later.
pub const CSR_GRACE_PERIOD_MS: u64 = 3_000;
/// How long a bootstrap token may still work after its Secret is deleted, in milliseconds. API
/// servers cache a token for ten seconds (kube-apiserver,
/// `pkg/kubeapiserver/options/authentication.go`, `TokenSuccessCacheTTL`). Three more are allowed
/// for the watch that tells them of the deletion.
pub const TOKEN_FORGOTTEN_MS: u64 = 13_000;

/// `kubeadm-certs` lives two hours; uploaded again well before, while control planes wait or join.
/// Milliseconds.
pub const CERTIFICATES_FRESH_MS: u64 = 90 * 60 * 1000;

/// A kubeconfig with one server and one user, sealed, bytes: with a bundle of authorities and an
/// RSA-4096 key it has 20 KiB.
pub const CREDENTIALS_MAX: usize = 64 * 1024;
/// Files in the manifests of one cluster. Their names are in its record.
pub const MANIFEST_FILES_MAX: usize = 64;

/// The slowest join by kubeadm's own limits takes 23 minutes: a token that somebody needs is
/// renewed when it has less than this.
pub const JOIN_TAKES_MS: u64 = 25 * 60 * 1000;

/// The unit of per-address limits: an IPv4 address, or the /64 of an IPv6 address, since the owner
/// of one address has the whole /64.
pub fn network(from: IpAddr) -> IpAddr {
    match from.to_canonical() {
        IpAddr::V6(address) => {
            let [a, b, c, d, ..] = address.segments();
            Ipv6Addr::new(a, b, c, d, 0, 0, 0, 0).into()
        }
        address => address,
    }
}

/// Cuts text from outside to [`TEXT_MAX`] bytes at a character boundary.
pub fn clip(text: &str) -> String {
    clip_to(text, TEXT_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_has_one_ipv6_address_has_its_network() {
        for (from, counted) in
            [("192.0.2.7", "192.0.2.7"), ("::ffff:192.0.2.7", "192.0.2.7"), ("2001:db8:1:2:3:4:5:6", "2001:db8:1:2::")]
        {
            assert_eq!(network(from.parse().unwrap()), counted.parse::<IpAddr>().unwrap());
        }
    }

    #[test]
    fn text_is_cut_between_characters() {
        assert_eq!(clip_to("aé", 2), "a");
        assert_eq!(clip_to("aé", 3), "aé");
        assert_eq!(clip(&"é".repeat(TEXT_MAX)).len(), TEXT_MAX);
    }
}
