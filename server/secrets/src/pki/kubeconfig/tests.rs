use serde_json::{Value, json};

use super::*;
use crate::pki::{ClientTerms, ClusterPki, KeyAlgorithm, PkiFile, certificates_to_pem, file, issue_for_link};

const NOW_MS: u64 = 1_800_000_000_000;

fn mk_pki() -> ClusterPki {
    ClusterPki::generate(KeyAlgorithm::EcdsaP256, NOW_MS).unwrap()
}

fn text(pki: &ClusterPki, name: &str) -> String {
    pki.files.get(name).map(PkiFile::expose).unwrap().to_owned()
}

/// Returns a kubeconfig user entry with a client certificate from the cluster's CA.
fn certified(pki: &ClusterPki) -> Value {
    let terms = ClientTerms { user: "ann", group: "admins" };
    let identity = issue_for_link(&text(pki, file::CA_CRT), text(pki, file::CA_KEY).as_bytes(), terms, NOW_MS).unwrap();
    let key = pem::encode("PRIVATE KEY", identity.key.secret_der());
    json!({
        "client-certificate-data": STANDARD.encode(certificates_to_pem(&identity.chain)),
        "client-key-data": STANDARD.encode(key.as_bytes()),
    })
}

fn mk(pki: &ClusterPki, user: Value) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Config",
        "preferences": {},
        "clusters": [
            { "name": "other", "cluster": { "server": "http://192.0.2.9" } },
            { "name": "kubernetes", "cluster": {
                "server": "https://192.0.2.11:6443",
                "certificate-authority-data": STANDARD.encode(text(pki, file::CA_CRT)),
            } },
        ],
        "users": [
            { "name": "other", "user": { "exec": { "command": "aws" } } },
            { "name": "admin", "user": user },
        ],
        "contexts": [{ "name": "admin@kubernetes", "context": { "cluster": "kubernetes", "user": "admin" } }],
        "current-context": "admin@kubernetes",
    })
}

fn parse(tree: &Value) -> Result<ClusterLogin, KubeconfigError> {
    ClusterLogin::parse(&tree.to_string())
}

fn refusal(tree: &Value) -> String {
    parse(tree).unwrap_err().to_string()
}

#[test]
fn only_current_context_credentials_are_kept() {
    let pki = mk_pki();
    let config = parse(&mk(&pki, certified(&pki))).unwrap();
    assert_eq!(config.server, "192.0.2.11:6443");
    assert_eq!(config.user(), "ann");
    assert!(
        config.trusts_only_cas_in(&text(&pki, file::CA_CRT))
            && !config.trusts_only_cas_in(&text(&pki, file::ETCD_CA_CRT))
    );
    let again = ClusterLogin::parse(config.render().expose()).unwrap();
    assert_eq!(again, config);
    assert!(!config.render().expose().contains("aws"));
    let by_token = parse(&mk(&pki, json!({ "token": "abc.def" }))).unwrap();
    assert_eq!((by_token.user(), by_token.not_after_ms()), (String::new(), None));
    assert_eq!(ClusterLogin::parse(by_token.render().expose()).unwrap(), by_token);
}

#[test]
fn kubeadm_style_yaml_kubeconfig_is_accepted() {
    let pki = mk_pki();
    let yaml = serde_saphyr::to_string(&mk(&pki, certified(&pki))).unwrap();
    assert!(ClusterLogin::parse(&yaml).is_ok());
}

#[test]
fn forbidden_fields_are_rejected_and_named_in_the_error() {
    let pki = mk_pki();
    let of_user: &[(&str, Value)] = &[
        ("exec", json!({ "command": "aws" })),
        ("auth-provider", json!({ "name": "oidc" })),
        ("tokenFile", "/var/run/token".into()),
        ("client-certificate", "/etc/kubernetes/admin.crt".into()),
        ("client-key", "/etc/kubernetes/admin.key".into()),
        ("username", "root".into()),
        ("password", "canary".into()),
        ("as", "system:admin".into()),
        ("as-uid", "1".into()),
        ("as-groups", json!(["system:masters"])),
        ("as-user-extra", json!({ "a": ["b"] })),
    ];
    for (field, value) in of_user {
        let mut user = certified(&pki);
        user[*field] = value.clone();
        let message = refusal(&mk(&pki, user));
        assert!(message.starts_with(&format!("{field} is refused: ")) && !message.contains("canary"), "{message}");
    }
    let of_cluster: &[(&str, Value)] = &[
        ("certificate-authority", "/etc/kubernetes/pki/ca.crt".into()),
        ("insecure-skip-tls-verify", true.into()),
        ("proxy-url", "http://192.0.2.1:3128".into()),
        ("tls-server-name", "kubernetes".into()),
    ];
    for (field, value) in of_cluster {
        let mut tree = mk(&pki, certified(&pki));
        tree["clusters"][1]["cluster"][*field] = value.clone();
        let message = refusal(&tree);
        assert!(message.starts_with(&format!("{field} is refused: ")), "{message}");
    }
    let mut tree = mk(&pki, certified(&pki));
    tree["clusters"][1]["cluster"]["insecure-skip-tls-verify"] = false.into();
    assert!(parse(&tree).is_ok(), "insecure-skip-tls-verify: false is allowed");
}

#[test]
fn server_must_be_https_url_without_path() {
    let pki = mk_pki();
    let with = |server: &str| {
        let mut tree = mk(&pki, certified(&pki));
        tree["clusters"][1]["cluster"]["server"] = server.into();
        parse(&tree).map(|config| config.server).map_err(|error| error.to_string())
    };
    assert_eq!(with("https://k8s.example.org").unwrap(), "k8s.example.org:443");
    assert_eq!(with("https://[2001:db8::1]:6443/").unwrap(), "[2001:db8::1]:6443");
    for bad in
        ["http://a:6443", "https://a:6443/k8s/clusters/c-1", "https://u:p@a:6443", "a:6443", "", "https://a:70000"]
    {
        let message = with(bad).unwrap_err();
        assert!(message.starts_with("server ") && !message.contains("u:p"), "{bad}: {message}");
    }
}

#[test]
fn kubeconfig_is_rejected_if_a_required_entry_is_missing_or_duplicated() {
    let pki = mk_pki();
    let user = certified(&pki);
    let without = |field: &str| {
        let mut user = user.clone();
        user.as_object_mut().unwrap().remove(field);
        refusal(&mk(&pki, user))
    };
    assert!(without("client-key-data").contains("client-key-data is needed"));
    assert!(without("client-certificate-data").contains("client-certificate-data is needed"));
    assert!(refusal(&mk(&pki, json!({}))).contains("no credentials"));
    let mut both = user.clone();
    both["token"] = "canary".into();
    assert!(refusal(&mk(&pki, both)).contains("one of them"));
    let mut tree = mk(&pki, user.clone());
    tree["clusters"][1]["cluster"].as_object_mut().unwrap().remove("certificate-authority-data");
    assert!(refusal(&tree).contains("certificate-authority-data is needed"));
    for (field, value) in [("current-context", Value::Null), ("current-context", "x".into()), ("users", json!([]))] {
        let mut tree = mk(&pki, user.clone());
        tree[field] = value;
        assert!(refusal(&tree).starts_with("the kubeconfig has no "), "{field}");
    }
    let mut twice = mk(&pki, user);
    let copy = twice["users"][1].clone();
    twice["users"].as_array_mut().unwrap().push(copy);
    assert!(refusal(&twice).contains("or several"));
}

#[test]
fn invalid_credentials_are_rejected_without_quoting_them() {
    let pki = mk_pki();
    let mut user = certified(&pki);
    user["client-key-data"] = certified(&pki)["client-key-data"].clone();
    assert!(refusal(&mk(&pki, user)).contains("not the key of the certificate"));
    for field in ["client-certificate-data", "client-key-data"] {
        for bad in ["canary", "Y2FuYXJ5"] {
            let mut user = certified(&pki);
            user[field] = bad.into();
            let message = refusal(&mk(&pki, user));
            assert!(message.starts_with(field) && !message.contains(bad), "{message}");
        }
    }
    assert!(refusal(&mk(&pki, json!({ "token": "canary\ncanary" }))).starts_with("token has"));
    for broken in ["token: [canary", "users: canary", "users: [{name: a, user: canary}]", "canary"] {
        let message = ClusterLogin::parse(broken).unwrap_err().to_string();
        assert!(message.starts_with("the kubeconfig ") && !message.contains("canary"), "{message}");
    }
    assert!(ClusterLogin::parse(&" ".repeat(BYTES_MAX + 1)).unwrap_err().to_string().contains("longer than"));
}

#[test]
fn expired_client_certificate_is_rejected() {
    let pki = mk_pki();
    let config = parse(&mk(&pki, certified(&pki))).unwrap();
    config.check_dates(NOW_MS).unwrap();
    let end_ms = config.not_after_ms().unwrap();
    let message = config.check_dates(end_ms + 3 * 86_400_000).unwrap_err().to_string();
    assert!(message.contains("expired 3 days ago"), "{message}");
    parse(&mk(&pki, json!({ "token": "abc" }))).unwrap().check_dates(u64::MAX).unwrap();
}

#[test]
fn debug_output_redacts_credentials() {
    let pki = mk_pki();
    let config = parse(&mk(&pki, json!({ "token": "canary" }))).unwrap();
    assert!(!format!("{config:?}").contains("canary"));
    assert_eq!(format!("{:?}", config.render()), "[redacted]");
}

mod regression_tests {
    use super::*;

    #[test]
    fn redacted_kubectl_output_is_rejected_with_a_hint_to_use_the_raw_flag() {
        let pki = mk_pki();
        let omitted = json!({ "client-certificate-data": "DATA+OMITTED", "client-key-data": "DATA+OMITTED" });
        for user in [omitted, json!({ "token": "REDACTED" })] {
            assert!(refusal(&mk(&pki, user)).contains("config view --raw"));
        }
    }
}
