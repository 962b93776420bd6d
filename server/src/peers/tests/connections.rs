//! One connection after the other to the same server.

use std::sync::Arc;
use std::time::Duration;

use group::*;
use muster_consensus::Peer;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use super::*;
use crate::peers::connection::Connection;
use crate::peers::dial::Target;

/// A way to `server` that takes the first connection through at once, and others once `open` says
/// so.
async fn mk_way(server: Peer, mut open: watch::Receiver<bool>) -> Peer {
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((mut here, _)) = socket.accept().await {
            let mut there = TcpStream::connect(&server.address).await.unwrap();
            tokio::spawn(async move { copy_bidirectional(&mut here, &mut there).await });
            open.wait_for(|open| *open).await.map(drop).unwrap();
        }
    });
    Peer { address }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_connection_carries_on_until_the_next_one_stands() {
    let mut fleet = Fleet::new();
    let server = fleet.start(1).await;
    let (open, opens) = watch::channel(false);
    let peer = mk_way(server.peer.clone(), opens).await;
    let connection = Connection::new(Target { id: 1, peer, credentials: Arc::new(fleet.credentials(2)) });
    let first = connection.up().await.unwrap().since;
    connection.grow_old();
    // Twice: the attempt that has begun holds up nobody either.
    for _ in 0..2 {
        let up = tokio::time::timeout(Duration::from_millis(500), connection.up()).await;
        assert_eq!(up.expect("it waits for the next connection").unwrap().since, first);
    }
    open.send_replace(true);
    while connection.up().await.unwrap().since == first {
        connection.grow_old();
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    server.stop().await;
}
