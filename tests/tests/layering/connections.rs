//! Checks that only `muster-dial` opens connections. It tries every address of a host name and
//! reports each failure.

use super::rust::{code, without_tests};
use super::{assert_none, production_sources};

/// Source patterns that resolve a name or open a connection, including those of hyper and tonic.
const CONNECT_PATTERNS: [&str; 8] = [
    "TcpStream::connect",
    "TcpSocket::new",
    "lookup_host",
    "to_socket_addrs",
    "HttpConnector",
    ".connect().await",
    ".connect_lazy()",
    "Client::connect(",
];

/// Paths that may contain these patterns, each with a reason.
const EXEMPT: [(&str, &str); 5] = [
    ("agent/src/host/confinement.rs", "connects to loopback, from a thread in a container's network namespace"),
    ("agent/src/host/pod_network.rs", "connects to one IP address, from a thread in a Pod's network namespace"),
    ("proto/src/generated/", "tonic writes a `connect` that nobody calls"),
    ("server/src/app/sockets.rs", "listens"),
    ("server/backup-store/src/s3/transport.rs", "implements a trait named HttpConnector with muster-dial"),
];

#[test]
fn only_the_muster_dial_crate_opens_network_connections() {
    let mut found = Vec::new();
    for file in
        production_sources().into_iter().filter(|file| !EXEMPT.iter().any(|(path, _)| file.path.starts_with(path)))
    {
        let code: String = without_tests(&code(&file.text)).split_whitespace().collect();
        found.extend(
            CONNECT_PATTERNS.iter().filter(|way| code.contains(**way)).map(|way| format!("{}: {way}", file.path)),
        );
    }
    let (own, others): (Vec<_>, Vec<_>) = found.into_iter().partition(|line| line.starts_with("proto/dial/"));
    assert!(!own.is_empty(), "nothing connects: the rule is blind");
    assert_none("call muster_dial::tcp or muster_dial::tls instead", others);
}
