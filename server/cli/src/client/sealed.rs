//! Detects a sealed server. It has no TLS key, so it answers plain HTTP on its operator port, with
//! a health page that says why it is sealed.

use std::time::Duration;

use super::reach::page;

/// How long the question may take; the server has just answered.
const WITHIN: Duration = Duration::from_secs(2);
/// Bytes of an answer: a few lines.
const ANSWER_MAX: u64 = 4096;
/// The prefix of the line that gives the reason.
const LINE: &str = "[-]seal failed: ";
/// Maximum characters of the reason that are shown. It is unauthenticated.
const REASON_MAX: usize = 300;

/// The reason that a sealed server gives. It is unauthenticated, and was fetched without sending
/// credentials.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the server is sealed: {0} (said without TLS: anybody at that address could say it)")]
pub(super) struct Sealed(pub(super) String);

/// Asks for the reason; `None` if what answers is no sealed server.
pub(super) async fn ask(host: &str, port: u16) -> Option<Sealed> {
    let page = page(host, port, "/readyz", ANSWER_MAX);
    tokio::time::timeout(WITHIN, page).await.ok()?.ok().as_deref().and_then(reason)
}

fn reason(answer: &str) -> Option<Sealed> {
    let line = answer.lines().find_map(|line| line.strip_prefix(LINE))?;
    Some(Sealed(line.chars().take(REASON_MAX).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_sealed_server_gives_a_reason() {
        let page =
            "HTTP/1.1 503 Service Unavailable\r\n\r\n[+]main-loop ok\n[-]seal failed: no key\nreadyz check failed\n";
        assert_eq!(reason(page), Some(Sealed("no key".to_owned())));
        assert_eq!(reason("HTTP/1.1 400 Bad Request\r\n\r\n"), None);
        assert_eq!(reason(&format!("{LINE}{}", "é".repeat(9_000))).unwrap().0.chars().count(), REASON_MAX);
    }
}
