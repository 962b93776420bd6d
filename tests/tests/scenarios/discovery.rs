//! Fetches discovery files from a real server over HTTPS, as kubeadm does: with a trust store and
//! no pin.

use std::fs;

use anyhow::Result;
use muster_tests::{ClusterFile, HttpsClient, MEDIUM_TIMEOUT, Server, WebCa};

const PORT: u16 = 9447;
const FILE: &str = "/discovery/v1/clusters/prod";
/// The server's host name in the web certificate.
const WEB_NAME: &str = "join.example.org";

/// Rewrites the server's settings with `lines` in the `[discovery]` section.
fn configure(server: &Server, lines: &str) -> Result<()> {
    let before = fs::read_to_string(server.settings_file())?;
    let kept = before.split("[discovery]").next().unwrap_or_default();
    Ok(fs::write(server.settings_file(), format!("{kept}[discovery]\nport = {PORT}\n{lines}"))?)
}

/// Fetches the discovery file and returns the status code and body. Fails unless the server's
/// certificate is valid for `name` and signed by the given CA.
fn fetch(server: &Server, ca_pem: &str, name: &str) -> Result<(u16, String)> {
    let reply = HttpsClient::new(server, PORT, name, ca_pem)?.get(FILE)?;
    Ok((reply.code, reply.body))
}

#[test]
#[ignore = "e2e: slow"]
fn client_can_verify_the_https_discovery_endpoint_with_only_the_root_ca() -> Result<()> {
    let mut server = Server::prepared("info")?;
    configure(&server, "")?;
    server.start()?;
    server.wait_ready()?;
    ClusterFile::new("prod").pool("worker", "worker", "token", &["worker-1"]).apply(&server)?;
    let root = server.done(&["server", "ca"])?;
    let shown = server.json(&["server", "ca"])?;
    assert_eq!(shown["pem"], root);
    assert!(shown["pin"].as_str().is_some_and(|pin| pin.starts_with("sha256:")), "{shown}");
    let name = server.address().to_string();
    let (code, body) = fetch(&server, &root, &name)?;
    assert!(code == 200 && body.starts_with("apiVersion: v1\nclusters:\n"), "{code} {body}");
    assert!(fetch(&server, &root, "join.example.org").is_err(), "a name that is not its own");
    let early = server.muster(&["node", "join-command", "--cluster", "prod", "--discovery", "https"])?;
    assert!(early.code != 0 && early.stderr.contains("no control plane yet"), "{}", early.stderr);
    // After a restart, the fleet-issued certificate also contains the load balancer's name.
    server.stop()?;
    configure(&server, &format!("url = \"{WEB_NAME}:443\"\n"))?;
    server.start()?;
    server.wait_ready()?;
    assert_eq!(fetch(&server, &root, WEB_NAME)?.0, 200);
    assert_eq!(fetch(&server, &root, &name)?.0, 200);
    server.stop()
}

#[test]
fn server_fails_to_start_if_its_configured_https_certificate_is_missing() -> Result<()> {
    let mut server = Server::prepared("info")?;
    let (certificate, key) = (server.home().join("web.crt"), server.home().join("web.key"));
    let files = format!("certificate = {certificate:?}\nkey = {key:?}\n");
    configure(&server, &format!("url = \"{WEB_NAME}:{PORT}\"\n{files}"))?;
    server.start()?;
    assert_ne!(server.wait_for_exit(MEDIUM_TIMEOUT)?, 0);
    server.forget_process();
    assert!(server.log().contains("web.crt: failed to read"), "{}", server.log());

    let ca = WebCa::new()?;
    ca.certify(WEB_NAME, &certificate, &key)?;
    server.start()?;
    server.wait_ready()?;
    let (code, body) = fetch(&server, &ca.pem()?, WEB_NAME)?;
    assert!(code == 404 && body.contains("unknown cluster"), "{code} {body}");
    let (_, figures) = server.http("/metrics")?;
    assert!(figures.contains("muster_certificate_expiry_timestamp_seconds{name=\"discovery\"} "), "{figures}");
    let root = server.done(&["server", "ca"])?;
    assert!(fetch(&server, &root, &server.address().to_string()).is_err(), "the fleet certificate is not served here");
    server.stop()
}
