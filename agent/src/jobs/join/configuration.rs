//! Reads and redacts rendered kubeadm configuration.

use serde::Deserialize;

/// The `skipPhases` field of one YAML document in a kubeadm configuration.
#[derive(Deserialize)]
struct Document {
    #[serde(default, rename = "skipPhases")]
    skip_phases: Option<Vec<String>>,
}

/// Returns the phases listed in the configuration's `skipPhases` fields. kubeadm ignores them if
/// `--skip-phases` is given, so callers must repeat them in that flag.
///
/// # Errors
/// Returns an error if `yaml` cannot be parsed.
pub(crate) fn skip_phases(yaml: &str) -> Result<Vec<String>, serde_saphyr::Error> {
    let documents: Vec<Option<Document>> = serde_saphyr::from_multiple(yaml)?;
    Ok(documents.into_iter().flatten().filter_map(|document| document.skip_phases).flatten().collect())
}

/// Names of secret fields in all kubeadm API versions and in kubeconfigs.
const SECRET_FIELDS: &[&str] =
    &["token", "tlsBootstrapToken", "certificateKey", "client-key-data", "password", "secret"];

/// Returns `yaml` with the values of secret fields masked, for display.
pub(crate) fn mask(yaml: &str) -> String {
    let mut masked: String = yaml.lines().map(|line| format!("{}\n", mask_line(line))).collect();
    if !yaml.ends_with('\n') {
        masked.pop();
    }
    masked
}

fn mask_line(line: &str) -> String {
    let mut out = line.to_owned();
    for field in SECRET_FIELDS {
        for quote in ["", "\""] {
            let name = format!("{quote}{field}{quote}:");
            let mut from = 0;
            while let Some(at) = out[from..].find(&name).map(|at| at + from) {
                let end = at + name.len();
                from = end;
                let whole_word = out[..at].ends_with([' ', '-', '{', ',', '\t']) || at == 0;
                if whole_word {
                    let value = value_length(&out[end..]);
                    out.replace_range(end..end + value, " \"********\"");
                }
            }
        }
    }
    out
}

/// Returns the length in bytes of the YAML value at the start of `text`. The value ends at its
/// closing quote, a flow delimiter or the end of the line.
fn value_length(text: &str) -> usize {
    let spaces = text.len() - text.trim_start().len();
    let value = &text[spaces..];
    let length = match value.chars().next() {
        Some(quote @ ('"' | '\'')) => value[1..].find(quote).map_or(value.len(), |end| end + 2),
        _ => value.find([',', '}', ']']).unwrap_or(value.len()),
    };
    spaces + length
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skipped_phases_are_collected_from_every_yaml_document_in_the_kubeadm_config() {
        let yaml = "kind: InitConfiguration\nskipPhases: [addon/kube-proxy, addon/coredns]\n---\nkind: ClusterConfiguration\n\
                    ---\n---\nkind: JoinConfiguration\nskipPhases:\n- preflight\n";
        assert_eq!(skip_phases(yaml).unwrap(), ["addon/kube-proxy", "addon/coredns", "preflight"]);
        assert_eq!(skip_phases("kind: JoinConfiguration\nskipPhases: null\n").unwrap(), Vec::<String>::new());
        assert!(skip_phases("{").is_err());
    }

    #[test]
    fn secrets_are_masked_in_both_block_style_and_flow_style_yaml() {
        let yaml = "discovery:\n  bootstrapToken: {apiServerEndpoint: \"a:6443\", token: abcdef.0123456789abcdef, caCertHashes: []}\n  \
                    tlsBootstrapToken: abcdef.0123456789abcdef\ncontrolPlane:\n  certificateKey: \"e6a2eb85\"\nbootstrapTokens:\n\
                    - token: \"abcdef.0123456789abcdef\"\n  ttl: 24h\n";
        let masked = mask(yaml);
        assert!(!masked.contains("0123456789abcdef") && !masked.contains("e6a2eb85"), "{masked}");
        assert!(masked.contains("apiServerEndpoint: \"a:6443\"") && masked.contains("caCertHashes: []"), "{masked}");
        assert!(masked.contains("ttl: 24h"));
    }

    #[test]
    fn secrets_are_masked_in_json() {
        let masked = mask(r#"{"discovery":{"tlsBootstrapToken":"abcdef.0123456789abcdef"},"x":1}"#);
        assert!(!masked.contains("0123456789abcdef") && masked.contains("\"x\":1"), "{masked}");
    }
}
