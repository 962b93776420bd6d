//! Tests of replacing and dropping connections to a server.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use group::*;
use muster_consensus::Peer;
use muster_secrets::pki::{CurrentAnchors, FleetPki, LeafParams};
use muster_trust::CurrentVerifier;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use super::*;
use crate::clock::now_ms;
use crate::peers::connection::Connection;
use crate::peers::dial::{Credentials, Target};

/// Starts a TCP proxy to `server` that forwards the first connection immediately, and later ones
/// once `open` is true.
async fn mk_proxy(server: Peer, mut open: watch::Receiver<bool>) -> Peer {
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((mut inbound, _)) = socket.accept().await {
            let mut outbound = TcpStream::connect(&server.address).await.unwrap();
            tokio::spawn(async move { copy_bidirectional(&mut inbound, &mut outbound).await });
            open.wait_for(|open| *open).await.map(drop).unwrap();
        }
    });
    Peer { address }
}

#[tokio::test(flavor = "multi_thread")]
async fn old_connection_is_used_until_replacement_is_ready() {
    let mut fleet = Fleet::new();
    let server = fleet.start(1).await;
    let (open, opens) = watch::channel(false);
    let peer = mk_proxy(server.peer.clone(), opens).await;
    let connection = Connection::new(Target { id: 1, peer, credentials: Arc::new(fleet.credentials(2)) });
    let first = connection.up().await.unwrap().since;
    connection.expire();
    // Check twice: a replacement attempt in progress must not block callers either.
    for _ in 0..2 {
        let up = tokio::time::timeout(Duration::from_millis(500), connection.up()).await;
        assert_eq!(up.expect("it waits for the next connection").unwrap().since, first);
    }
    open.send_replace(true);
    while connection.up().await.unwrap().since == first {
        connection.expire();
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn connection_closes_when_root_ca_is_no_longer_trusted() {
    let mut fleet = Fleet::new();
    let server = fleet.start(1).await;
    let (anchors, (signal, reverify)) = (CurrentAnchors::new(fleet.pki.anchors().unwrap()), watch::channel(()));
    let current = anchors.clone();
    let servers = CurrentVerifier::new(move || current.get().server_verifier());
    let credentials = Arc::new(Credentials { servers, reverify, ..fleet.credentials(2) });
    let connection = Connection::new(Target { id: 1, peer: server.peer.clone(), credentials });
    assert!(connection.up().await.unwrap().to_voter);
    anchors.update(|| mk_pki(FLEET).anchors().ok());
    signal.send_replace(());
    until("the end of the connection", || (!connection.is_to_voter()).then_some(())).await;
    assert!(connection.up().await.is_err());
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn certificate_is_rejected_if_its_key_is_not_the_one_recorded_for_the_server() {
    let mut fleet = Fleet::new();
    let (server, anchors) = (fleet.start(1).await, fleet.pki.anchors().unwrap());
    let recorded = fleet.credentials(1).identity.peer().spki_fingerprint;
    let servers = CurrentVerifier::new(move || anchors.server_verifier().pinning([("1".to_owned(), recorded)]));
    let credentials = Arc::new(Credentials { servers, ..fleet.credentials(2) });
    let refused = Connection::new(Target { id: 1, peer: server.peer.clone(), credentials }).up().await.err().unwrap();
    assert!(refused.contains("has another key"), "{refused}");
    server.stop().await;
}

#[tokio::test]
async fn open_connection_is_rejected_for_an_untrusted_ca_but_not_for_an_expired_certificate() {
    let (fleet, (signal, reverify)) = (Fleet::new(), watch::channel(()));
    let credentials = Credentials { reverify, ..fleet.credentials(1) };
    let is_refused = |pki: &FleetPki, days_ahead: u64| {
        let issued = pki.issue(&LeafParams::voter("2", vec![]), now_ms() + days_ahead * 86_400_000).unwrap();
        credentials.until_refused(issued.to_tls().chain).now_or_never().is_some()
    };
    let other = mk_pki(FLEET);
    assert!(!is_refused(&other, 0));
    signal.send_replace(());
    assert!(is_refused(&other, 0) && is_refused(&other, 30));
    assert!(!is_refused(&fleet.pki, 0) && !is_refused(&fleet.pki, 30));
}
