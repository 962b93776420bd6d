//! Limits the resources that machines and servers can use before they are approved. One limit
//! applies to the request bytes from each client network, and another to the open streams of each
//! client.
//!
//! The limits do not affect approval. They are not replicated, and a rejected client may retry.

use std::{
    collections::HashMap,
    net::IpAddr,
    time::{Duration, Instant},
};

use aws_lc_rs::digest::{SHA256, digest};
use muster_proto::enrolment::v1::Proof;
use muster_secrets::pki::CertificateRequest;
use muster_state::{Digest, NodeId, TokenId, limits::network, record::TokenStatus};
use parking_lot::Mutex;

use super::{EnrolError, retry_later};
use crate::{
    context::Server,
    enrolment::machine::Claims,
    web::connection_limits::{ConnectionSlot, ConnectionSlots},
};

/// The burst size of the enrolment rate limit, in KiB of requests per client network (an IPv4
/// address or IPv6 /64). A typical request is smaller than 1 KiB.
const BURST_KIB: u32 = 2_048;
/// The refill interval of the enrolment rate limit: after each interval, a client network may send
/// 1 KiB more, which is enough for one typical request.
const REFILL_PER_KIB: Duration = Duration::from_millis(125);
/// The maximum number of client networks with their own rate-limit bucket. Additional networks
/// share one bucket.
const NETWORKS_MAX: usize = 4_096;
/// The maximum number of open enrolment streams per unapproved client. Two are allowed so that a
/// client can reconnect before the server notices that its old stream is broken.
const STREAMS_PER_KEY_MAX: usize = 2;

/// The rate and stream limits for unapproved clients.
pub(super) struct UnapprovedLimits {
    // Locked only for a map operation, never across an await.
    rates: Mutex<Rates>,
    streams: ConnectionSlots<(), Digest>,
}

impl Default for UnapprovedLimits {
    fn default() -> Self {
        // The listener limits the total number of streams.
        Self { rates: Mutex::default(), streams: ConnectionSlots::new(usize::MAX, STREAMS_PER_KEY_MAX) }
    }
}

impl UnapprovedLimits {
    /// Applies the rate limit ([`Self::count`]) to a machine's enrolment request. Requests with a
    /// valid token, or with the key of an existing node, are exempt.
    ///
    /// A forged token or key gains nothing, because the request then fails the signature check
    /// before anything is written.
    pub(super) fn count_machine(
        &self,
        server: &Server,
        from: &str,
        proof: &Proof,
        claims: &Claims,
    ) -> Result<(), EnrolError> {
        if presents_valid_token(server, proof) || presents_node_key(server, claims) {
            Ok(())
        } else {
            self.count(from, proof)
        }
    }

    /// Charges a signed enrolment request to the rate limit of the sender's network. Fails if the
    /// limit is exhausted.
    pub(super) fn count(&self, from: &str, proof: &Proof) -> Result<(), EnrolError> {
        let bytes = proof.statement.len() + proof.token.as_ref().map_or(0, |token| token.id.len());
        let mut rates = self.rates.lock();
        if rates.take(from.parse().ok().map(network), bytes, Instant::now()) {
            return Ok(());
        }
        Err(retry_later("too many requests from this network without a valid token; retrying later"))
    }

    /// Reserves one of the enrolment streams that an unapproved machine may have open (see
    /// [`Self::reserve_stream`]). Returns `None` for an approved machine, which has no such limit.
    pub(super) fn reserve_machine_stream(
        &self,
        server: &Server,
        id: &NodeId,
    ) -> Result<Option<ConnectionSlot<(), Digest>>, EnrolError> {
        let key = server
            .store
            .read(|state| state.nodes.get(id).filter(|node| node.placement().is_none()).map(|node| node.identity.key));
        key.map(|key| self.reserve_stream(key)).transpose()
    }

    /// Reserves a stream slot for `key` until the returned guard is dropped. Fails if the key has
    /// too many streams.
    pub(super) fn reserve_stream(&self, key: Digest) -> Result<ConnectionSlot<(), Digest>, EnrolError> {
        self.streams.take_for(key).ok_or_else(|| {
            retry_later("too many enrolment requests with this key are open on this server; retrying later")
        })
    }
}

fn presents_valid_token(server: &Server, proof: &Proof) -> bool {
    let Some(token) = &proof.token else { return false };
    let (id, key, now_ms) = (TokenId(token.id.clone()), digest(&SHA256, &token.public_key), server.store.now_ms());
    server.store.read(|state| {
        let known = state.enrolment_tokens.get(&id).filter(|known| known.key_sha256.0 == key.as_ref());
        known.is_some_and(|known| known.approval_status(now_ms) == TokenStatus::Live)
    })
}

/// Returns the fingerprint of the key in a PKCS#10 CSR, or `None` if the CSR is malformed.
pub(super) fn key_of(csr: &[u8]) -> Option<Digest> {
    CertificateRequest::parse(csr).ok().map(|request| Digest(*request.pin().as_bytes()))
}

fn presents_node_key(server: &Server, claims: &Claims) -> bool {
    let Some(key) = key_of(&claims.csr_der) else { return false };
    let device_key = claims.device_key.as_ref().map(|proof| Digest(*proof.fingerprint().as_bytes()));
    server.store.read(|state| {
        let node = state.node_of_key(&key).filter(|node| node.placement().is_some());
        node.or_else(|| state.worker_of(&device_key?, &claims.facts)).is_some_and(|node| node.locked.is_none())
    })
}

/// The leaky-bucket rate limiters of all client networks. Maps each network to the time at which
/// its bucket will be empty. When too many networks are tracked, further ones share the entry
/// `None`.
#[derive(Default)]
struct Rates(HashMap<Option<IpAddr>, Instant>);

impl Rates {
    /// Adds `bytes` to the network's bucket, or returns `false` if the bucket is full.
    ///
    /// A bucket that is not full accepts a request of any size, so that small requests cannot
    /// starve a large one.
    fn take(&mut self, network: Option<IpAddr>, bytes: usize, now: Instant) -> bool {
        if self.0.len() >= NETWORKS_MAX {
            self.0.retain(|_, empty_at| *empty_at > now);
        }
        let network = network.filter(|_| self.0.len() < NETWORKS_MAX || self.0.contains_key(&network));
        let empty_at = self.0.entry(network).or_insert(now);
        let has_capacity = empty_at.saturating_duration_since(now) < REFILL_PER_KIB * BURST_KIB;
        if has_capacity {
            *empty_at = now.max(*empty_at) + REFILL_PER_KIB * u32::try_from(bytes / 1024 + 1).unwrap_or(BURST_KIB);
        }
        has_capacity
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count_admitted(rates: &mut Rates, network: u32, bytes: usize, now: Instant) -> usize {
        (0..10_000).take_while(|_| rates.take(Some(network.to_be_bytes().into()), bytes, now)).count()
    }

    #[test]
    fn each_client_network_is_rate_limited_independently() {
        let (mut rates, now) = (Rates::default(), Instant::now());
        assert_eq!(count_admitted(&mut rates, 1, 600, now), 2_048);
        assert_eq!(count_admitted(&mut rates, 2, 16_000, now), 128);
        assert_eq!(count_admitted(&mut rates, 1, 600, now + Duration::from_secs(1)), 8);
        assert_eq!(count_admitted(&mut rates, 1, 600, now + Duration::from_secs(86_400)), 2_048);
    }

    #[test]
    fn new_networks_share_one_rate_limit_when_too_many_networks_are_already_tracked() {
        let (mut rates, now) = (Rates::default(), Instant::now());
        assert!((10_u32..).take(NETWORKS_MAX).all(|network| rates.take(Some(network.to_be_bytes().into()), 1, now)));
        assert_eq!([1, 2].map(|network| count_admitted(&mut rates, network, 16_000, now)), [128, 0]);
        assert_eq!(rates.0.len(), NETWORKS_MAX + 1);
        assert_eq!(count_admitted(&mut rates, 2, 16_000, now + REFILL_PER_KIB), 128);
    }
}
