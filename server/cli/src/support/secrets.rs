//! Redacts secrets from text. Muster's servers never send or log secrets; this covers text written
//! by users and other software.

use std::sync::LazyLock;

use muster_model::condition::ClusterCondition;
use muster_proto::admin::v1::{Cluster, Condition, Node};
use regex::Regex;
use serde_json::Value;

/// The placeholder for a redacted value.
const MARK: &str = "(left out)";
/// A field whose name contains one of these words is treated as a secret.
const SECRET_WORDS: [&str; 5] = ["token", "password", "passwd", "secret", "key"];

/// Patterns that match secrets. Capture groups are kept, so that a reader can see what kind of
/// value was redacted.
static SECRETS: LazyLock<Vec<Regex>> = LazyLock::new(|| {
    let mut patterns = Vec::new();
    // `password=…`, `"clientSecret": "…"` and `--token …`, including in nested JSON strings. A
    // token's public ID is kept.
    for (name, public) in [
        ("(?i:password|passwd|passphrase|secret|api[-_]?key)", ""),
        ("(?i:token)", r"(?:mst-[a-z0-9]{8}-|[a-z0-9]{6}\.)?"),
    ] {
        let before = format!(r#"(?:--[\w-]*{name}[ =]|{name}\\*["']?[ \t]*[:=][ \t]*)"#);
        for (quote, value) in [
            (r#"""#, r#"(?:[^"\\]|\\.)+"#),
            (r#"\\+""#, r#"(?:[^"\\]|\\[^"])+"#),
            ("'", r"[^'\r\n]+"),
            ("", r#"[^\s"'\\&{\[][^\s"'\\&]*"#),
        ] {
            patterns.push(format!("({before}{quote}{public}){value}"));
        }
    }
    // HTTP headers, up to the end of the line or the closing quote.
    patterns
        .push(r#"((?i:authorization|cookie)\\*["']?[ \t]*[:=][ \t]*\\*["']?)(?:[^"'\\\r\n]|\\[^"'nr])+"#.to_owned());
    patterns.push(r"((?i:bearer)[ \t]+)[\w.~+/=-]{16,}".to_owned());
    // JSON Web Tokens, as used by service accounts, and base64-encoded PEM, as in a kubeconfig.
    patterns.push(r"(eyJ)[\w-]{10,}[\w.-]*".to_owned());
    patterns.push(r"(LS0tLS1CRUdJTi)[\w+/=]+".to_owned());
    // Muster tokens, including truncated ones, and kubeadm bootstrap tokens.
    patterns.push(r"(mst-[a-z0-9]{8}-)[A-Za-z0-9.-]+".to_owned());
    patterns.push(r"((?:\b|\\[a-z])[a-z0-9]{6}\.)[a-z0-9]{16}\b".to_owned());
    // `://user:password@host`, up to the last `@`. A password may contain a slash, so only a
    // numeric port is taken to end at one.
    let (any, no_slash) = (r#"(?:[^\s"'<>\\]|\\[^nrt"'])"#, r#"(?:[^\s"'<>\\/?#]|\\[^nrt"'])"#);
    let with_password = format!(r#"[^\s"'<>\\/?#@:\[]*:[0-9]*[^\s"'<>\\/?#@0-9]{any}*"#);
    patterns.push(format!("(://)(?:{with_password}|{no_slash}+)(@)"));
    patterns
        .iter()
        .map(|pattern| Regex::new(pattern).expect("the patterns are constant and covered by tests"))
        .collect()
});

/// Redacts private keys, tokens and passwords from `text`.
pub(super) fn redact(text: &str) -> String {
    let mut text = redact_private_keys(text);
    for secret in SECRETS.iter() {
        let redacted = secret.replace_all(&text, |found: &regex::Captures<'_>| {
            let (before, after) = (&found[1], found.get(2).map_or("", |it| it.as_str()));
            // A flag such as `"hasOwnToken": false` is no secret, and its document must stay valid JSON.
            let is_flag = matches!(found[0][before.len()..].trim_end_matches([',', '}']), "true" | "false");
            if is_flag { found[0].to_owned() } else { format!("{before}{MARK}{after}") }
        });
        text = redacted.into_owned();
    }
    text
}

/// Redacts the bodies of all private keys in PEM, even if newlines are escaped as in JSON. For a
/// truncated block, everything that may belong to it is removed.
fn redact_private_keys(text: &str) -> String {
    let edge = "PRIVATE KEY-----";
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find(edge) {
        let (head, body) = rest.split_at(at + edge.len());
        // The end of a block whose beginning is missing.
        if let Some(end) = head.rfind("-----END").filter(|end| !head[*end..].contains("-----BEGIN")) {
            out.push_str(MARK);
            out.push_str(&head[end..]);
            rest = body;
            continue;
        }
        out.push_str(head);
        out.push_str(MARK);
        let Some(end) = body.find("-----END") else { return out };
        let after = &body[end..];
        let last = after.find(edge).map_or(after.len(), |at| at + edge.len());
        out.push_str(&after[..last]);
        rest = &after[last..];
    }
    out.push_str(rest);
    out
}

/// Redacts the secrets in a cluster's free-form settings, and all details of its configuration
/// drift. Drift comes from manual edits on the nodes, so it may contain anything.
pub(super) fn redact_cluster(cluster: &mut Cluster) {
    if let Some(spec) = &mut cluster.spec {
        let mut fields: Value = serde_json::to_value(&*spec).unwrap_or_default();
        fields.get_mut("kubeadm").into_iter().for_each(redact_fields);
        let pools = fields.get_mut("pools").and_then(Value::as_array_mut).into_iter().flatten();
        pools.filter_map(|pool| pool.get_mut("kubelet")).for_each(redact_fields);
        *spec = serde_json::from_value(fields).unwrap_or_default();
    }
    if let Some(configuration) = &mut cluster.configuration {
        let texts = configuration.drift.iter_mut().chain([&mut configuration.keep]);
        texts.filter(|text| !text.is_empty()).for_each(|text| MARK.clone_into(text));
    }
    redact_drift_message(&mut cluster.conditions);
}

/// Redacts the details of a node's configuration drift, because manual edits may contain secrets.
pub(super) fn redact_node(node: &mut Node) {
    if let Some(report) = node.preflight.as_deref_mut() {
        report.drift.iter_mut().filter_map(|it| it.value.as_mut()).for_each(|value| MARK.clone_into(value));
    }
    redact_drift_message(&mut node.conditions);
}

fn redact_drift_message(conditions: &mut [Condition]) {
    let drifted = conditions.iter_mut().filter(|it| it.r#type == <&str>::from(ClusterCondition::Drifted));
    drifted.for_each(|it| MARK.clone_into(&mut it.message));
}

/// Redacts the values of fields with secret-like names in kubeadm's free-form configuration.
fn redact_fields(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(redact_fields),
        Value::Object(fields) => {
            // kubeadm represents a flag as `{name: oidc-client-secret, value: …}`.
            if fields.get("name").and_then(Value::as_str).is_some_and(is_secret)
                && let Some(value) = fields.get_mut("value")
            {
                *value = MARK.into();
            }
            for (name, value) in fields {
                if is_secret(name) && !value.is_object() { *value = MARK.into() } else { redact_fields(value) }
            }
        }
        _ => {}
    }
}

fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    SECRET_WORDS.iter().any(|word| name.contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn boolean_fields_with_secret_like_names_are_kept() {
        let text = r#"{ "hasOwnToken": true, "usesPassword": false}"#;
        assert_eq!(redact(text), text);
    }

    #[test]
    fn secrets_are_redacted_but_their_public_parts_are_kept() {
        let token = format!("mst-abcdefgh-{}", "k7".repeat(20));
        for (text, left) in [
            (format!("used {token}."), "used mst-abcdefgh-(left out)".to_owned()),
            (format!("{{\"text\":\"a\\n{token}\"}}"), "{\"text\":\"a\\nmst-abcdefgh-(left out)\"}".to_owned()),
            (
                "kubeadm join --token abcdef.0123456789abcdef x".to_owned(),
                "kubeadm join --token abcdef.(left out) x".to_owned(),
            ),
            (
                "{\"proxy\":\"http://ann:pass@proxy:3128/\"}".to_owned(),
                "{\"proxy\":\"http://(left out)@proxy:3128/\"}".to_owned(),
            ),
            (
                "a -----BEGIN EC PRIVATE KEY-----\\nMHcC\\n-----END EC PRIVATE KEY-----\\n b".to_owned(),
                "a -----BEGIN EC PRIVATE KEY-----(left out)-----END EC PRIVATE KEY-----\\n b".to_owned(),
            ),
            ("-----BEGIN PRIVATE KEY-----\ncut o".to_owned(), "-----BEGIN PRIVATE KEY-----(left out)".to_owned()),
        ] {
            assert_eq!(redact(&text), left);
        }
        let public = "server 2 at https://192.0.2.2:9446 term 3; token mst-abcdefgh was used; v1.36.2; k8s.prod; ünï";
        assert_eq!(redact(public), public);
    }

    #[test]
    fn secrets_are_redacted_in_all_common_formats() {
        for text in [
            // Credentials in URLs.
            "redis://:hunter2@cache:6379/0",
            "https://ann:hun@hunter2@proxy",
            "https://ann:hun/hunter2@proxy/x",
            "postgres://ann:2222hunter2@db, next",
            r#"{"proxy":"http://ann:hun\\hunter2@proxy"}"#,
            // Values with secret-like names.
            "password=hunter2 user=ann",
            "DB_PASSWORD: hunter2",
            "passphrase = \"correct \\\" hunter2\"",
            r#"{"clientSecret":"hun, hunter2","a":1}"#,
            r#"{"text":"{\"token\":\"hunter2\"}"}"#,
            "etcdctl --password hunter2 get",
            "GET /?a=1&token=hunter2&b=2",
            "token: 'hunter2'",
            // Headers.
            "Authorization: Basic hunter2",
            r#"headers: {"authorization": "Digest a=b, hunter2"}"#,
            "sent bearer hunter2hunter2hunter2",
            "got eyJhbGciOiJSUzI1NiIsImtpZCI6IjEifQ.eyJzdWIiOiJhIn0.hunter2",
            "client-key-data: LS0tLS1CRUdJTiBFQyBQUklWQVRFhunter2==",
            // Truncated secrets.
            "kubeadm join --token abcdef.hunter2",
            "the token mst-abcdefgh-hunter2",
            "-----BEGIN RSA PRIVATE KEY-----\nhunter2",
            "hunter2\nhunter2\n-----END PRIVATE KEY-----\nnext",
            "-----BEGIN PRIVATE KEY-----\nhunter2\n-----BEGIN CERTIFICATE-----\na\n-----END CERTIFICATE-----\n\
             -----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----",
        ] {
            let left = redact(text);
            assert!(left.contains(MARK) && !left.contains("hunter2"), "{text}\n{left}");
            let is_json = |text: &str| serde_json::from_str::<Value>(text).is_ok();
            assert_eq!(is_json(text), is_json(&left), "{text}\n{left}");
        }
    }

    #[test]
    fn text_that_only_resembles_a_secret_is_not_redacted() {
        for text in [
            "docker-pullable://registry.example:5000/etcd@sha256:0011",
            "https://[2001:db8::1]:9445/ and ann@example.org",
            r#"{"tokenId":"abcdefgh","secrets":3,"bootstrapTokens":[]}"#,
            "muster_failures_total{reason=\"token\"} 3",
            "--discovery-token-ca-cert-hash sha256:0011 --token-ttl 2h",
            "path = \"/var/lib/muster-seal/key\" # credential | file | passphrase",
            "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----",
            "fleet/tokens.json",
        ] {
            assert_eq!(redact(text), text);
        }
    }

    #[test]
    fn secret_kubeadm_fields_are_redacted() {
        let mut fields = serde_json::json!({
            "cluster": { "apiServer": { "extraArgs": [
                { "name": "oidc-client-secret", "value": "s3" },
                { "name": "audit-log-path", "value": "/var/log" },
            ] } },
            "init": { "certificateKey": "00", "bootstrapTokens": ["a"] },
        });
        redact_fields(&mut fields);
        assert_eq!(fields["cluster"]["apiServer"]["extraArgs"][0]["value"], MARK);
        assert_eq!(fields["cluster"]["apiServer"]["extraArgs"][1]["value"], "/var/log");
        assert_eq!(fields["init"], serde_json::json!({ "certificateKey": MARK, "bootstrapTokens": MARK }));
    }
}
