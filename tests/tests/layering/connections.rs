//! Connections are opened in one place, which tries all addresses of a name and says what failed.

use super::rust::{code, without_tests};
use super::{assert_none, shipped};

/// The ways to resolve a name or to open a connection, also those of hyper and tonic.
const WAYS: [&str; 8] = [
    "TcpStream::connect",
    "TcpSocket::new",
    "lookup_host",
    "to_socket_addrs",
    "HttpConnector",
    ".connect().await",
    ".connect_lazy()",
    "Client::connect(",
];

/// Who else names one of them, and why.
const EXEMPT: [(&str, &str); 2] =
    [("proto/src/generated/", "tonic writes a `connect` that nobody calls"), ("server/src/app/sockets.rs", "listens")];

#[test]
fn nobody_but_the_dial_package_opens_a_connection() {
    let mut found = Vec::new();
    for file in shipped().into_iter().filter(|file| !EXEMPT.iter().any(|(path, _)| file.path.starts_with(path))) {
        let code: String = without_tests(&code(&file.text)).split_whitespace().collect();
        found.extend(WAYS.iter().filter(|way| code.contains(**way)).map(|way| format!("{}: {way}", file.path)));
    }
    let (own, others): (Vec<_>, Vec<_>) = found.into_iter().partition(|line| line.starts_with("proto/dial/"));
    assert!(!own.is_empty(), "nothing connects: the rule is blind");
    assert_none("call muster_dial::tcp or muster_dial::tls instead", others);
}
