//! Redacts secrets from command output and logs.

use zeroize::Zeroizing;

/// The placeholder that replaces a secret.
const REDACTED: &str = "[redacted]";

/// The minimum length of a secret. Redacting shorter values would also hit ordinary words.
const SECRET_BYTES_MIN: usize = 6;

/// A redactor for a job's secret values, bootstrap tokens and certificate keys.
#[derive(Clone, Default)]
pub struct Scrubber {
    /// The values to redact, longest first, so that a secret containing another is fully redacted.
    secrets: Vec<Zeroizing<String>>,
}

impl Scrubber {
    /// Creates a scrubber that redacts `values`. Each line of a multi-line value is matched
    /// separately.
    pub fn new(values: &[Zeroizing<String>]) -> Self {
        let mut secrets: Vec<Zeroizing<String>> = values
            .iter()
            .flat_map(|value| value.lines().map(str::trim))
            .filter(|line| line.len() >= SECRET_BYTES_MIN)
            .map(|line| Zeroizing::new(line.to_owned()))
            .collect();
        secrets.sort_by(|a, b| b.len().cmp(&a.len()).then_with(|| a.cmp(b)));
        Self { secrets }
    }

    /// Returns `line` with secrets redacted: the configured values, the secret part of any
    /// bootstrap token, and certificate keys printed by kubeadm.
    pub fn line(&self, line: &str) -> String {
        let mut text = strip_formatting(line);
        for secret in &self.secrets {
            if text.contains(secret.as_str()) {
                text = text.replace(secret.as_str(), REDACTED);
            }
        }
        blank_certificate_key(&blank_tokens(&text))
    }

    /// Redacts a log line from another program, which may contain secrets unknown to Muster. In
    /// addition to [`Self::line`], redacts credentials in URLs and values after markers such as
    /// `password=`.
    pub fn foreign_line(&self, line: &str) -> String {
        let is_gap = |ch: char| ch.is_whitespace() || "\"'\\&".contains(ch);
        let mut text = self.line(line);
        for mark in ["://", "password=", "passwd=", "secret=", "token=", "bearer ", "basic "] {
            let mut from = 0;
            while let Some(at) = text[from..].to_ascii_lowercase().find(mark) {
                let rest = text[from + at + mark.len()..].trim_start_matches(['"', '\'', '\\']);
                from = text.len() - rest.len();
                let word = rest.split(is_gap).next().unwrap_or_default();
                let end = if mark == "://" {
                    word.split('/').next().and_then(|host| host.rfind('@'))
                } else {
                    Some(word.len())
                };
                // Skip short words, as in "bearer token" and "basic auth".
                if let Some(end) = end.filter(|end| *end > if mark.ends_with(' ') { 15 } else { 0 }) {
                    text.replace_range(from..from + end, REDACTED);
                }
            }
        }
        text
    }
}

/// Strips ANSI colour codes and replaces tabs with spaces. kubeadm prints both in its preflight
/// output.
fn strip_formatting(line: &str) -> String {
    let mut parts = line.split('\u{1b}');
    let first = parts.next().unwrap_or_default().to_owned();
    // An escape sequence ends with its first letter.
    let text = parts.fold(first, |text, part| {
        text + part.split_once(|ch: char| ch.is_ascii_alphabetic()).map_or("", |(_, rest)| rest)
    });
    text.replace('\t', "  ")
}

/// Redacts bootstrap tokens: `abcdef.0123456789abcdef` becomes `abcdef.[redacted]`. The ID is
/// public and helps debugging.
fn blank_tokens(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('.') {
        let (before, after) = (&rest[..at], &rest[at + 1..]);
        let id = trailing(before);
        let secret = leading(after);
        out.push_str(before);
        out.push('.');
        rest = after;
        if id == 6 && secret == 16 && !after[secret..].starts_with('.') {
            out.push_str(REDACTED);
            rest = &after[secret..];
        }
    }
    out.push_str(rest);
    out
}

fn in_token(c: &u8) -> bool {
    c.is_ascii_lowercase() || c.is_ascii_digit()
}

fn trailing(text: &str) -> usize {
    text.bytes().rev().take_while(in_token).count()
}

fn leading(text: &str) -> usize {
    text.bytes().take_while(in_token).count()
}

/// Redacts a certificate key: a line of only 64 hexadecimal digits, or the value of
/// `--certificate-key`.
fn blank_certificate_key(text: &str) -> String {
    let is_key = |word: &str| word.len() == 64 && word.bytes().all(|c| c.is_ascii_hexdigit());
    if is_key(text.trim()) {
        return REDACTED.to_owned();
    }
    let Some((before, after)) = text.split_once("--certificate-key") else {
        return text.to_owned();
    };
    let key = after.trim_start_matches([' ', '=']);
    let end = key.find(char::is_whitespace).unwrap_or(key.len());
    format!("{before}--certificate-key {REDACTED}{}", &key[end..])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn mk(values: &[&str]) -> Scrubber {
        let values: Vec<Zeroizing<String>> = values.iter().map(|value| Zeroizing::new((*value).to_owned())).collect();
        Scrubber::new(&values)
    }

    #[test]
    fn configured_secrets_are_redacted_anywhere_in_line() {
        let scrubber = mk(&["hunter2-hunter2", "hunter2-hunter2-long"]);
        assert_eq!(scrubber.line("a hunter2-hunter2-long b"), "a [redacted] b");
        assert_eq!(scrubber.line("x=hunter2-hunter2,"), "x=[redacted],");
    }

    #[test]
    fn colour_codes_and_tabs_are_removed() {
        let line = "\u{1b}[0;37mCONFIG_AUFS_FS\u{1b}[0m: \u{1b}[0;33mnot set\u{1b}[0m";
        assert_eq!(Scrubber::default().line(line), "CONFIG_AUFS_FS: not set");
        assert_eq!(Scrubber::default().line("\t[ERROR Swap]"), "  [ERROR Swap]");
    }

    #[test]
    fn multi_line_secret_is_redacted_line_by_line() {
        let scrubber = mk(&["-----BEGIN\nMIIEvQIBADANBgkq\n-----END"]);
        assert_eq!(scrubber.line("got MIIEvQIBADANBgkq"), "got [redacted]");
    }

    #[test]
    fn bootstrap_token_secret_is_redacted() {
        let scrubber = Scrubber::default();
        assert_eq!(
            scrubber.line("kubeadm join 192.0.2.11:6443 --token abcdef.0123456789abcdef \\"),
            "kubeadm join 192.0.2.11:6443 --token abcdef.[redacted] \\"
        );
        assert_eq!(scrubber.line("registry.k8s.io/etcd"), "registry.k8s.io/etcd");
        assert_eq!(scrubber.line("kubernetes.default.svc.cluster.local"), "kubernetes.default.svc.cluster.local");
    }

    #[test]
    fn certificate_key_is_redacted_but_ca_hash_is_not() {
        let key = "e6a2eb8581237ab72a4f494f30285ec12a9694d750b9785706a83bfcbbbd2204";
        let scrubber = Scrubber::default();
        assert_eq!(scrubber.line(key), "[redacted]");
        assert_eq!(
            scrubber.line(&format!("\t--control-plane --certificate-key {key}")),
            "  --control-plane --certificate-key [redacted]"
        );
        let pin = format!("--discovery-token-ca-cert-hash sha256:{key}");
        assert_eq!(scrubber.line(&pin), pin);
    }

    #[test]
    fn short_values_are_not_redacted() {
        assert_eq!(mk(&["a", ""]).line("a banana"), "a banana");
    }

    proptest! {
        #[test]
        fn redacted_line_never_contains_secret(secret in "[a-zA-Z0-9+/]{8,40}", before in ".{0,40}", after in ".{0,40}") {
            let line = mk(&[&secret]).line(&format!("{before}{secret}{after}"));
            prop_assert!(!line.contains(&secret));
        }

        #[test]
        fn scrubber_never_panics_on_arbitrary_input(line in "\\PC*") {
            Scrubber::default().line(&line);
        }
    }
}
