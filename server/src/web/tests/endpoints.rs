//! Tests of the health and metrics endpoints over a real socket.

use std::time::Duration;

use axum::Router;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::super::{Check, Health, HealthReporter, serve};
use crate::telemetry::metrics;

const TIMEOUT: Duration = Duration::from_secs(10);

struct Running {
    address: std::net::SocketAddr,
    reporter: HealthReporter,
    shutdown: CancellationToken,
    task: JoinHandle<()>,
}

async fn mk_running() -> Running {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (reporter, health) = Health::starting();
    let shutdown = CancellationToken::new();
    let task = tokio::spawn(serve(listener, health, metrics::recorder().unwrap(), Router::new(), shutdown.clone()));
    Running { address, reporter, shutdown, task }
}

/// Sends a GET request and returns the response header and body.
async fn raw_get(address: std::net::SocketAddr, path: &str) -> (String, String) {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let request = format!("GET {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    tokio::time::timeout(TIMEOUT, stream.read_to_string(&mut answer)).await.unwrap().unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    (head.to_owned(), body.to_owned())
}

/// Sends a GET request and returns the status code and body.
async fn get(address: std::net::SocketAddr, path: &str) -> (u16, String) {
    let (head, body) = raw_get(address, path).await;
    (head.split(' ').nth(1).unwrap().parse().unwrap(), body)
}

#[tokio::test]
async fn content_length_header_is_title_case_for_grub() {
    let (head, _) = raw_get(mk_running().await.address, "/livez").await;
    assert!(head.contains("\r\nContent-Length: 2"), "{head}");
}

#[tokio::test]
async fn starting_server_passes_livez_and_fails_readyz_with_reason() {
    let running = mk_running().await;
    assert_eq!(get(running.address, "/livez").await, (200, "ok".to_owned()));
    assert_eq!(get(running.address, "/healthz").await, (200, "ok".to_owned()));
    let (status, body) = get(running.address, "/readyz").await;
    assert_eq!(status, 503);
    assert_eq!(body, "[+]main-loop ok\n[-]start failed: still starting\nreadyz check failed\n");
}

#[tokio::test]
async fn verbose_readyz_lists_checks() {
    let running = mk_running().await;
    running.reporter.report(vec![Check::new("seal", None), Check::new("leader", None)]);
    assert_eq!(get(running.address, "/readyz").await, (200, "ok".to_owned()));
    let listed = "[+]main-loop ok\n[+]seal ok\n[+]leader ok\nreadyz check passed\n".to_owned();
    assert_eq!(get(running.address, "/readyz?verbose").await, (200, listed));
    running.reporter.report(vec![Check::new("seal", Some("no key".to_owned())), Check::new("leader", None)]);
    assert_eq!(get(running.address, "/readyz").await.0, 503);
    assert_eq!(get(running.address, "/livez?verbose").await, (200, "[+]main-loop ok\nlivez check passed\n".to_owned()));
}

#[tokio::test]
async fn readyz_can_exclude_quorum_check() {
    let running = mk_running().await;
    let checks = |seal: Option<&str>| {
        vec![Check::new("seal", seal.map(str::to_owned)), Check::new(super::super::QUORUM, Some("silent".to_owned()))]
    };
    running.reporter.report(checks(None));
    assert_eq!(get(running.address, "/readyz").await.0, 503);
    assert_eq!(get(running.address, "/readyz?exclude=quorum").await, (200, "ok".to_owned()));
    let listed = "[+]main-loop ok\n[+]seal ok\nreadyz check passed\n".to_owned();
    assert_eq!(get(running.address, "/readyz?verbose&exclude=quorum").await, (200, listed));
    running.reporter.report(checks(Some("no key")));
    assert_eq!(get(running.address, "/readyz?exclude=quorum").await.0, 503, "other checks still apply");
}

#[tokio::test]
async fn metrics_use_text_format_and_include_build_info() {
    let running = mk_running().await;
    metrics::sealed(true);
    let (status, body) = get(running.address, "/metrics").await;
    assert_eq!(status, 200);
    let version = env!("CARGO_PKG_VERSION");
    assert!(body.contains(&format!("muster_build_info{{version=\"{version}\",revision=")), "{body}");
    assert!(body.contains("# TYPE muster_sealed gauge\nmuster_sealed 1\n"), "{body}");
    assert!(body.contains("# TYPE process_resident_memory_bytes gauge\n"), "{body}");
    for line in body.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let value = line.rsplit(' ').next().unwrap();
        assert!(value.parse::<f64>().is_ok(), "{line}");
    }
}

#[tokio::test]
async fn unknown_paths_return_404() {
    let running = mk_running().await;
    for path in ["/", "/fleet", "/metrics/x", "/livez/../metrics"] {
        assert_eq!(get(running.address, path).await.0, 404, "{path}");
    }
}

#[tokio::test]
async fn shutdown_completes_despite_idle_connection() {
    let running = mk_running().await;
    let idle = TcpStream::connect(running.address).await.unwrap();
    get(running.address, "/livez").await;
    running.shutdown.cancel();
    tokio::time::timeout(TIMEOUT, running.task).await.unwrap().unwrap();
    assert!(TcpStream::connect(running.address).await.is_err());
    drop(idle);
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn incomplete_request_times_out() {
    let running = mk_running().await;
    let mut stream = TcpStream::connect(running.address).await.unwrap();
    stream.write_all(b"GET /livez HTTP/1.1\r\nhost:").await.unwrap();
    let mut answer = Vec::new();
    // The server closes the connection; both EOF and a reset are acceptable.
    let _ = tokio::time::timeout(TIMEOUT, stream.read_to_end(&mut answer)).await.unwrap();
    assert!(!String::from_utf8_lossy(&answer).contains("200 OK"));
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn connections_that_send_nothing_are_closed_and_do_not_block_others_from_the_same_ip() {
    let running = mk_running().await;
    let mut silent = Vec::new();
    for _ in 0..super::super::CONNECTIONS_PER_NETWORK_MAX + 1 {
        silent.push(TcpStream::connect(running.address).await.unwrap());
    }
    assert_eq!(get(running.address, "/livez").await, (200, "ok".to_owned()));
    for mut stream in silent {
        let ended = tokio::time::timeout(TIMEOUT, stream.read(&mut [0; 512])).await.unwrap();
        assert!(matches!(ended, Ok(0) | Err(_)), "{ended:?}");
    }
}

#[tokio::test]
async fn active_connections_are_limited_per_address() {
    let running = mk_running().await;
    let mut asking = Vec::new();
    for _ in 0..super::super::CONNECTIONS_PER_NETWORK_MAX {
        let mut stream = TcpStream::connect(running.address).await.unwrap();
        stream.write_all(b"GET /livez HTTP/1.1\r\nhost: x\r\n\r\n").await.unwrap();
        assert!(stream.read(&mut [0; 512]).await.unwrap() > 0);
        asking.push(stream);
    }
    assert_eq!(get(running.address, "/livez").await.0, 503);
    drop(asking);
    while get(running.address, "/livez").await.0 != 200 {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn connections_for_boot_files_do_not_use_the_slots_of_health_checks() {
    let running = mk_running().await;
    let mut downloading = Vec::new();
    for _ in 0..super::super::CONNECTIONS_PER_NETWORK_MAX {
        let mut stream = TcpStream::connect(running.address).await.unwrap();
        stream.write_all(b"GET /boot/file HTTP/1.1\r\nhost: x\r\n\r\n").await.unwrap();
        assert!(stream.read(&mut [0; 512]).await.unwrap() > 0);
        downloading.push(stream);
    }
    assert_eq!((get(running.address, "/boot/file").await.0, get(running.address, "/livez").await.0), (503, 200));
}
