//! Identifies the caller of an RPC. The identity comes only from the connection, never from the
//! request body.

use std::net::IpAddr;

use muster_state::{Digest, NodeId};
use muster_trust::{Peer, Role};
use tonic::{Request, Status};

use super::listener::Connection;

/// A node, identified by its client certificate.
#[derive(Clone, Debug)]
pub struct NodeCaller {
    /// The node id.
    pub id: NodeId,
    /// The SHA-256 digest of the certificate's SPKI.
    pub key: Digest,
}

/// A user, identified by their client certificate.
#[derive(Clone, Debug)]
pub struct UserCaller {
    /// The user's SPIFFE ID. It identifies the user in the audit log, and keeps different users'
    /// idempotency keys apart.
    pub spiffe: String,
    /// The user name from the SPIFFE id.
    pub name: String,
}

/// Returns the calling node, or `UNAUTHENTICATED` if the caller has no node certificate.
pub fn node<T>(request: &Request<T>) -> Result<NodeCaller, Status> {
    let peer = peer(request, Role::Node)?;
    Ok(NodeCaller { id: peer.spiffe.id().into(), key: Digest(*peer.spki_fingerprint.as_bytes()) })
}

/// Returns the calling user, or `UNAUTHENTICATED` if the caller has no user certificate.
pub fn user<T>(request: &Request<T>) -> Result<UserCaller, Status> {
    let spiffe = &peer(request, Role::User)?.spiffe;
    Ok(UserCaller { spiffe: spiffe.to_string(), name: spiffe.id().to_owned() })
}

/// Returns the details of the calling user's certificate, or `UNAUTHENTICATED` if the caller has no
/// user certificate.
pub fn user_peer<T>(request: &Request<T>) -> Result<&Peer, Status> {
    peer(request, Role::User)
}

/// Returns the caller's IP address.
pub fn address<T>(request: &Request<T>) -> Option<IpAddr> {
    Some(request.extensions().get::<Connection>()?.remote.ip())
}

/// Returns the caller's certificate details if the certificate has `role`.
///
/// The listener has already verified the role. This second check makes a service that is mounted on
/// the wrong listener reject all calls.
fn peer<T>(request: &Request<T>, role: Role) -> Result<&Peer, Status> {
    let peer = request.extensions().get::<Connection>().and_then(|connection| connection.peer.as_deref());
    peer.filter(|peer| peer.spiffe.role() == role)
        .ok_or_else(|| Status::unauthenticated("this call requires a client certificate with a different role"))
}
