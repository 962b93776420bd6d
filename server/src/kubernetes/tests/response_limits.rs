//! Tests that a malicious API server cannot exhaust Muster's memory or flood its log.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use k8s_openapi::api::core::v1::Node;
use kube::{Api, Client, api::WatchParams};
use muster_secrets::pki::{ClusterPki, PkiFile, file};
use muster_state::{ClusterId, record::LinkCondition, testing::CLUSTER};
use serde_json::json;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};
use tokio_rustls::TlsAcceptor;
use tokio_stream::StreamExt as _;

use super::{
    fake_api_server,
    fixture::{World, mk_pki, until, within},
};
use crate::{
    config::LogFormat,
    kubernetes::{
        body_limit::{OBJECT_BYTES_MAX, RESPONSE_BYTES_MAX},
        error::LinkError,
        route::{Destination, Target},
        transport::Transport,
        watcher::Watcher,
    },
    logging,
};

const CANARY: &str = "canary ";
/// The allowance for bytes held in socket buffers.
const SOCKET_BUFFER_BYTES: usize = 16 * 1024 * 1024;

/// A server that responds to every request with the same headers and a repeated body chunk.
#[derive(Clone)]
struct FloodServer {
    status: u16,
    chunk: Arc<[u8]>,
    times: usize,
    /// The largest number of bytes written to one connection.
    longest: Arc<AtomicUsize>,
    open: Arc<AtomicUsize>,
}

impl FloodServer {
    fn new(status: u16, chunk: String, times: usize) -> Self {
        let (longest, open) = Default::default();
        Self { status, chunk: chunk.into_bytes().into(), times, longest, open }
    }

    /// Starts the server with a certificate from `pki`, and returns its port.
    async fn start(&self, pki: &ClusterPki) -> u16 {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let (acceptor, flooder) = (TlsAcceptor::from(Arc::new(fake_api_server::tls(pki))), self.clone());
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (acceptor, flooder) = (acceptor.clone(), flooder.clone());
                tokio::spawn(async move {
                    flooder.open.fetch_add(1, Ordering::Relaxed);
                    let _ = flooder.flood(&acceptor, stream).await;
                    flooder.open.fetch_sub(1, Ordering::Relaxed);
                });
            }
        });
        port
    }

    async fn flood(&self, acceptor: &TlsAcceptor, stream: TcpStream) -> std::io::Result<()> {
        let (mut stream, mut request) = (acceptor.accept(stream).await?, Vec::new());
        while !request.ends_with(b"\r\n\r\n") {
            request.push(stream.read_u8().await?);
        }
        let head =
            format!("HTTP/1.1 {} So\r\ncontent-type: application/json\r\nconnection: close\r\n\r\n", self.status);
        stream.write_all(head.as_bytes()).await?;
        for number in 1..=self.times {
            stream.write_all(&self.chunk).await?;
            self.longest.fetch_max(number * self.chunk.len(), Ordering::Relaxed);
        }
        stream.shutdown().await
    }

    /// Waits for all connections to close, and returns the largest number of bytes written to one.
    async fn max_bytes_written(&self) -> usize {
        let open = || self.open.load(Ordering::Relaxed);
        until("the end of all calls", async || if open() == 0 { Ok(()) } else { Err(open()) }).await;
        self.longest.load(Ordering::Relaxed)
    }
}

pub(super) fn client(pki: &ClusterPki, port: u16) -> Client {
    let target = Target { host: "127.0.0.1".into(), port };
    let transport = Transport::new(None, pki.files.get(file::CA_CRT).map(PkiFile::expose).unwrap(), None).unwrap();
    transport.client(Destination::at(target)).unwrap().client
}

#[tokio::test]
async fn oversized_or_invalid_response_fails_the_api_connection_and_its_body_is_not_logged() {
    let flood_server = |status, times| FloodServer::new(status, CANARY.repeat(10_000), times);
    for (format, flooder, why) in [
        (LogFormat::Text, flood_server(200, 1), "cannot be parsed"),
        (LogFormat::Json, flood_server(200, 1), "cannot be parsed"),
        (LogFormat::Text, flood_server(200, usize::MAX), "exceeds 16 MiB"),
        (LogFormat::Json, flood_server(500, usize::MAX), "exceeds 16 MiB"),
    ] {
        let (pki, (log, guard)) = (mk_pki(), logging::tests::capture(format));
        let port = flooder.start(&pki).await;
        let world = World::start(&pki, &format!("127.0.0.1:{port}")).await;
        world.until_condition(LinkCondition::Failing).await;
        let link = world.state(|state| state.clusters[&ClusterId::from(CLUSTER)].link.clone()).unwrap();
        assert!(link.message.contains(why), "{link:?}");
        // The line is written after the condition is committed.
        let is_logged = || log.text().lines().any(|line| line.contains(CLUSTER) && line.contains(why));
        until("the log line", async || if is_logged() { Ok(()) } else { Err(log.text()) }).await;
        world.stop().await;
        // kube itself logs a response that it cannot parse.
        Api::<Node>::all(client(&pki, port)).get("w1").await.unwrap_err();
        assert!(flooder.max_bytes_written().await <= RESPONSE_BYTES_MAX + SOCKET_BUFFER_BYTES);
        drop(guard);
        let log = log.text();
        assert!(!log.contains(CANARY), "{} bytes of log", log.len());
    }
}

#[tokio::test]
async fn watch_limits_object_size_but_not_stream_length() {
    let pki = mk_pki();
    let node =
        json!({ "metadata": { "name": "w1", "resourceVersion": "7", "annotations": { "a": "b".repeat(500_000) } } });
    let event = format!("{}\n", json!({ "type": "MODIFIED", "object": node }));
    let count = RESPONSE_BYTES_MAX / event.len() + 2;
    let device = FloodServer::new(200, event, count);
    let api: Api<Node> = Api::all(client(&pki, device.start(&pki).await));
    let events = within("a watch", api.watch(&WatchParams::default(), "0")).await.unwrap();
    let received = within("its end", events.filter_map(Result::ok).collect::<Vec<_>>()).await;
    assert_eq!(received.len(), count);

    let endless = FloodServer::new(200, CANARY.repeat(10_000), usize::MAX);
    let api: Api<Node> = Api::all(client(&pki, endless.start(&pki).await));
    let error = {
        let mut events = pin!(within("a watch", api.watch(&WatchParams::default(), "0")).await.unwrap());
        LinkError::from(within("its end", events.next()).await.unwrap().unwrap_err())
    };
    assert!(error.to_string().contains("an object from the API server exceeds 4 MiB"), "{error}");
    assert!(endless.max_bytes_written().await <= OBJECT_BYTES_MAX + SOCKET_BUFFER_BYTES);
}

#[tokio::test]
async fn endless_paginated_list_is_aborted() {
    let pki = mk_pki();
    let items = vec![json!({ "metadata": { "name": "w1" } }); 5_000];
    let page = json!({ "metadata": { "resourceVersion": "7", "continue": "more" }, "items": items });
    let flooder = FloodServer::new(200, page.to_string(), 1);
    let mut watcher = Watcher::<Node>::new(client(&pki, flooder.start(&pki).await));
    let error = within("the end of a list", watcher.list()).await.map(drop).unwrap_err();
    assert!(error.to_string().contains("/api/v1/nodes has more than 20000 objects"), "{error}");
}
