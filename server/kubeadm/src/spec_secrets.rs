//! Detects secrets in a cluster spec. A spec must not contain any, because it is stored unencrypted
//! and every user can read it.
//!
//! Every value is checked against known secret formats. In the `kubeadm` section and in the pools'
//! `kubelet`, field names are checked too. The checks are conservative, because a false positive
//! blocks cluster creation.

use std::sync::LazyLock;

use muster_model::{ClusterSpec, Fault, KubeadmFields};
use regex::{Regex, RegexBuilder};
use serde_json::Value;

/// The validation message for a secret found in a cluster spec. It never includes the secret.
pub const PROBLEM: &str = "this looks like a secret, but a cluster file is stored unencrypted and visible to every user: move it to a \
     file in spec.files, which is stored encrypted, and reference that (a file flag with extraVolumes, or \
     patches.directory)";

/// Name suffixes that mark a field as holding a secret. Matching ignores case and punctuation.
const NAMES: [&str; 13] = [
    "password",
    "passwd",
    "passphrase",
    "secret",
    "token",
    "credentials",
    "authorization",
    "cookie",
    "apikey",
    "accesskey",
    "secretkey",
    "privatekey",
    "encryptionkey",
];

static FORMS: LazyLock<Regex> = LazyLock::new(|| {
    any_of(&[
        "PRIVATE KEY-----",
        // The same marker in base64, at each of the 3 possible alignments.
        "UFJJVkFURSBLRVkt|SVZBVEUgS0VZLS0t|UklWQVRFIEtFWS0t",
        // A URL with a password.
        r"://[\w.%~+\\-]*:(?:[0-9]+|[0-9]*[[:graph:]--[/0-9,]][!-~]*)@",
        // A JSON Web Token, a Muster token, and a bearer token in a header.
        r"eyJ[\w-]{10,}\.eyJ",
        "mst-[a-z0-9]{8}-[a-z0-9]{32}",
        r"(?i:bearer) +[\w.~+/=-]{16}",
    ])
});

/// Matches values that are never treated as secrets, whatever the field name: an empty string, a
/// boolean, a file path, a `$(VARIABLE)` reference, or a token type for etcd's `--auth-token`.
static HARMLESS: LazyLock<Regex> = LazyLock::new(|| {
    any_of(&[
        "^$",
        r"^(?i:true|false|yes|no)(?::\w+)?$",
        r"^/[a-z][a-z0-9._-]*/[\w./-]+$",
        r"^\$\(\w+\)$",
        "^simple$",
        "^jwt,",
    ])
});

fn any_of(patterns: &[&str]) -> Regex {
    RegexBuilder::new(&patterns.join("|")).unicode(false).build().expect("the patterns are valid constants")
}

/// Returns one validation error for each secret in the spec.
pub(crate) fn faults(spec: &ClusterSpec) -> Vec<Fault> {
    let mut spec = spec.clone();
    let mut found = remove_secrets(&mut spec.kubeadm);
    found.iter_mut().for_each(|fault| fault.field.insert_str(0, "spec.kubeadm."));
    let mut search = Search { by_name: true, found: &mut found };
    for (at, pool) in spec.pools.iter_mut().enumerate() {
        if !search.keeps(&format!("spec.pools[{at}].kubelet"), "", &mut pool.kubelet) {
            pool.kubelet = Value::Null;
        }
    }
    Search { by_name: false, found: &mut found }.keeps("spec", "", &mut spec.to_json());
    found
}

/// Removes all secrets from `fields`, and returns a validation error with the path of each one.
pub(crate) fn remove_secrets(fields: &mut KubeadmFields) -> Vec<Fault> {
    let KubeadmFields { init, cluster, join, kubelet, proxy } = fields;
    let mut found = Vec::new();
    let mut search = Search { by_name: true, found: &mut found };
    for (path, tree) in [("init", init), ("cluster", cluster), ("join", join), ("kubelet", kubelet), ("proxy", proxy)] {
        if !search.keeps(path, "", tree) {
            *tree = Value::Null;
        }
    }
    found
}

struct Search<'a> {
    by_name: bool,
    found: &'a mut Vec<Fault>,
}

impl Search<'_> {
    /// Removes the secrets nested in `value` and records their paths. Returns `false` if `value`
    /// itself is a secret, which the caller must then remove.
    fn keeps(&mut self, path: &str, name: &str, value: &mut Value) -> bool {
        if self.is_secret(name, value) {
            self.found.push(Fault { field: path.to_owned(), problem: PROBLEM.to_owned() });
            return false;
        }
        match value {
            Value::Object(fields) => fields.retain(|name, value| self.keeps(&format!("{path}.{name}"), name, value)),
            Value::Array(items) => {
                let mut seen = 0;
                items.retain_mut(|item| {
                    seen += 1;
                    self.keeps(&format!("{path}[{}]", seen - 1), name, item)
                });
            }
            _ => {}
        }
        true
    }

    fn is_secret(&self, name: &str, value: &Value) -> bool {
        match value {
            Value::String(text) => {
                let inside = text.split([' ', '\n', ',', ';', '&', '?']).filter_map(|part| part.split_once('='));
                FORMS.is_match(text) || (self.by_name && inside.chain([(name, text.as_str())]).any(has_secret_name))
            }
            Value::Number(number) => self.by_name && has_secret_name((name, &number.to_string())),
            // `{name: …, value: …}` is kubeadm's format for a flag or an environment variable. Keys
            // are checked too, because they would be reported as part of a path.
            Value::Object(fields) => {
                value["name"].as_str().is_some_and(|name| self.is_secret(name, &value["value"]))
                    || fields.keys().any(|key| FORMS.is_match(key))
            }
            _ => false,
        }
    }
}

fn has_secret_name((name, value): (&str, &str)) -> bool {
    let name = name.to_ascii_lowercase().replace(|c: char| !c.is_ascii_alphabetic(), "");
    // etcd's `initial-cluster-token` is a cluster identifier, not a secret.
    NAMES.iter().any(|end| name.ends_with(end)) && !name.ends_with("initialclustertoken") && !HARMLESS.is_match(value)
}

#[cfg(test)]
mod tests {
    use base64::{Engine as _, engine::general_purpose::STANDARD};
    use serde_json::json;

    use super::*;

    fn fields_of(spec: &Value) -> Vec<String> {
        faults(&ClusterSpec::from_json(&spec.to_string()).unwrap()).into_iter().map(|fault| fault.field).collect()
    }

    /// Writes a name and value in 3 formats and returns how many of them are rejected.
    fn refused(name: &str, value: &str) -> usize {
        let server = json!({ "extraArgs": { name: value }, "extraEnvs": [{ "name": name, "value": value }] });
        let kubelet = json!({ "staticPodURLHeader": { name: [value] } });
        fields_of(&json!({ "kubeadm": { "cluster": { "apiServer": server }, "kubelet": kubelet } })).len()
    }

    #[test]
    fn secret_is_detected_by_name_or_format() {
        for (name, value) in [
            ("basic-auth-secret", "hunter2"),
            ("AWS_SECRET_ACCESS_KEY", "/Hunter2/hunter2"),
            ("Authorization", "Basic hunter2"),
            ("HTTPS_PROXY", "http://ann:hun/ter2@proxy:3128"),
            ("HTTPS_PROXY", "http://ann:1234@proxy"),
            ("url", "https://hook/?a=1&token=hunter2"),
            ("a", "eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJhIn0.hunter2"),
        ] {
            assert_eq!(refused(name, value), 3, "{name}: {value}");
        }
        for kind in ["", "EC ", "RSA ", "OPENSSH "] {
            let key = format!("-----BEGIN {kind}PRIVATE KEY-----\nhunter2");
            assert_eq!([refused("a", &key), refused("a", &STANDARD.encode(&key))], [3, 3], "{kind}");
        }
    }

    #[test]
    fn harmless_flags_with_secret_like_names_are_accepted() {
        for (name, value) in [
            ("token-auth-file", "tokens.csv"),
            ("service-account-max-token-expiration", "24h"),
            ("use-service-account-credentials", "true"),
            ("authorization-mode", "Node,RBAC"),
            ("feature-gates", "CSIServiceAccountToken=true,A=false"),
            ("initial-cluster-token", "prod"),
            ("auth-token", "jwt,pub-key=/etc/a.pub,priv-key=/etc/a.key"),
            ("kubelet-client-key", "a.key"),
            ("GOOGLE_APPLICATION_CREDENTIALS", "/etc/cloud/key.json"),
            ("image", "oci://registry.example:5000/etcd@sha256:0011"),
            ("etcd-servers", "https://[2001:db8::1]:2379,https://b:2379"),
        ] {
            assert_eq!(refused(name, value), 0, "{name}: {value}");
        }
    }

    #[test]
    fn password_in_a_url_is_detected_in_the_node_entries_of_a_pool() {
        let url = "redfish://root:hunter2@bmc";
        let node = json!({ "name": "n", "providerID": url, "match": { "labels": { url: "" } } });
        let pool = json!({ "name": "w", "role": "worker", "labels": { "secret": "high" }, "nodes": [node] });
        let mut fields = fields_of(&json!({ "pools": [pool] }));
        fields.sort();
        assert_eq!(fields, ["spec.pools[0].nodes[0].match.labels", "spec.pools[0].nodes[0].providerID"]);
    }
}
