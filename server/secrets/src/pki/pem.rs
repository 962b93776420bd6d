//! PEM encoding that matches Go and OpenSSL: 64 characters per line, with LF line endings.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use zeroize::Zeroizing;

/// Encodes DER bytes as one PEM block.
pub(super) fn encode(label: &str, der: &[u8]) -> Zeroizing<String> {
    let body = Zeroizing::new(STANDARD.encode(der));
    let lines = body.len().div_ceil(64);
    // Allocate the full size at once: reallocation would leave unwiped copies in memory.
    let mut text = String::with_capacity(body.len() + lines + 2 * (label.len() + 17));
    text.push_str(&format!("-----BEGIN {label}-----\n"));
    let mut rest = body.as_str();
    while !rest.is_empty() {
        let (line, tail) = rest.split_at(rest.len().min(64));
        text.push_str(line);
        text.push('\n');
        rest = tail;
    }
    text.push_str(&format!("-----END {label}-----\n"));
    Zeroizing::new(text)
}
