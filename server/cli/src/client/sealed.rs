//! Detects a sealed server: one that cannot decrypt its stored secrets yet. Such a server has no
//! TLS key, so its admin port serves plain HTTP, with a health page that reports why it is sealed.

use std::time::Duration;

use super::reach::http_get;

/// Timeout for fetching the health page of a sealed server (one that cannot decrypt its secrets
/// yet).
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum size of a sealed server's health page, in bytes.
const ANSWER_MAX: u64 = 4096;
/// The prefix of the health page line that says why the server is sealed.
const REASON_PREFIX: &str = "[-]seal failed: ";
/// Maximum number of characters to print from a server's unauthenticated explanation of why it is
/// sealed.
const REASON_MAX: usize = 300;

/// A server's explanation of why it is sealed. The text is fetched over plain HTTP without sending
/// credentials, so it is unauthenticated.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the server is sealed: {0} (this reason was received without TLS, so it is unverified)")]
pub(super) struct Sealed(pub(super) String);

/// Fetches the reason why a server is sealed. Returns `None` if the endpoint is not a sealed
/// server.
pub(super) async fn fetch_seal_reason(host: &str, port: u16) -> Option<Sealed> {
    let page = http_get(host, port, "/readyz", ANSWER_MAX);
    tokio::time::timeout(REQUEST_TIMEOUT, page).await.ok()?.ok().as_deref().and_then(reason)
}

fn reason(answer: &str) -> Option<Sealed> {
    let line = answer.lines().find_map(|line| line.strip_prefix(REASON_PREFIX))?;
    Some(Sealed(line.chars().take(REASON_MAX).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_why_a_server_is_sealed_is_read_from_its_health_page() {
        let page =
            "HTTP/1.1 503 Service Unavailable\r\n\r\n[+]main-loop ok\n[-]seal failed: no key\nreadyz check failed\n";
        assert_eq!(reason(page), Some(Sealed("no key".to_owned())));
        assert_eq!(reason("HTTP/1.1 400 Bad Request\r\n\r\n"), None);
        assert_eq!(reason(&format!("{REASON_PREFIX}{}", "é".repeat(9_000))).unwrap().0.chars().count(), REASON_MAX);
    }
}
