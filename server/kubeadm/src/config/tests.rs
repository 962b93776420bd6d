//! Tests of complete rendered files, against golden files and, if available, a real kubeadm binary.

mod fixtures;
mod golden;
mod keep_lines;
mod lab;
mod regressions;

use super::*;
use fixtures::{init, join_control_plane, join_worker};
use serde_json::{Value, json};

/// Parses the YAML documents of a rendered file.
fn documents(rendered: &Rendered) -> Vec<Value> {
    let parts = rendered.file.expose().split("---\n");
    parts.map(|part| serde_saphyr::from_str(part).unwrap()).collect()
}

#[test]
fn debug_output_of_a_rendered_config_has_no_tokens_or_keys() {
    let inputs = init("v1.36.2");
    let rendered = render_init(&inputs).unwrap();
    for secret in [inputs.tokens[0].token.expose(), inputs.certificate_key.unwrap().expose()] {
        assert!(rendered.file.expose().contains(secret.expose()));
        assert!(!format!("{rendered:?}").contains(secret.expose()));
    }
}

#[test]
fn phases_skipped_in_the_cluster_file_are_added_to_the_phases_that_muster_skips() {
    let mut inputs = init("v1.21.14");
    inputs.skip_phases = vec!["addon".into()];
    inputs.extra.init = json!({ "skipPhases": ["mark-control-plane", "addon"] });
    assert_eq!(render_init(&inputs).unwrap().skip_phases, ["addon", "mark-control-plane"]);
}

#[test]
fn default_taints_and_empty_taints_render_differently() {
    let mut inputs = join_worker("v1.36.2");
    inputs.extra.join = Value::Null;
    inputs.node.taints = Taints::Default;
    assert_eq!(documents(&render_join(&inputs).unwrap())[0]["nodeRegistration"].get("taints"), None);
    inputs.node.taints = Taints::Exactly(vec![]);
    assert_eq!(documents(&render_join(&inputs).unwrap())[0]["nodeRegistration"]["taints"], json!([]));
}

#[test]
fn token_discovery_requires_a_ca_hash_unless_ca_verification_is_disabled() {
    let mut inputs = join_control_plane("v1.36.2");
    let Discovery::Token { pins, .. } = &mut inputs.discovery else { panic!() };
    pins.clear();
    assert_eq!(render_join(&inputs).unwrap_err(), ConfigError::Unpinned);
    let Discovery::Token { unsafe_skip, .. } = &mut inputs.discovery else { panic!() };
    *unsafe_skip = true;
    let tree = &documents(&render_join(&inputs).unwrap())[0]["discovery"]["bootstrapToken"];
    assert_eq!(tree["unsafeSkipCAVerification"], true);
    assert_eq!(tree.get("caCertHashes"), None);
}

#[test]
fn all_digit_token_is_rendered_as_string() {
    let mut inputs = join_worker("v1.36.2");
    inputs.tls_bootstrap_token = Some(crate::token::BootstrapToken::parse("123456.0123456789012345").unwrap());
    let tree = &documents(&render_join(&inputs).unwrap())[0];
    assert_eq!(tree["discovery"]["tlsBootstrapToken"], "123456.0123456789012345");
}

type Change = fn(&mut InitInputs);

#[test]
fn config_is_not_rendered_if_an_input_is_invalid() {
    let cases: [(Change, ConfigError); 7] = [
        (|i| i.node.name = "Node_1".into(), ConfigError::NodeName("Node_1".into())),
        (
            |i| i.networking.pod_subnet = Some("10.244.0.0".into()),
            ConfigError::Subnet { field: "podSubnet", value: "10.244.0.0".into() },
        ),
        (|i| i.networking.dns_domain = Some("a b".into()), ConfigError::DnsDomain("a b".into())),
        (
            |i| i.certificates_dir = "pki".into(),
            ConfigError::RelativePath { field: "certificatesDir", value: "pki".into() },
        ),
        (|i| i.tokens = vec![i.tokens[0].clone(); 9], ConfigError::TooManyTokens { found: 9 }),
        (|i| i.tokens[0].usages.authentication = false, ConfigError::TokenRights { id: "abcdef".into() }),
        (|i| i.tokens[0].groups.clear(), ConfigError::TokenRights { id: "abcdef".into() }),
    ];
    for (change, error) in cases {
        let mut inputs = init("v1.36.2");
        change(&mut inputs);
        assert_eq!(render_init(&inputs).unwrap_err(), error);
    }
    let mut inputs = join_worker("v1.36.2");
    inputs.discovery = Discovery::File { path: "discovery.conf".into() };
    assert!(matches!(render_join(&inputs), Err(ConfigError::RelativePath { .. })));
    inputs.discovery = Discovery::File { path: "https://muster.prod/discovery.conf".into() };
    assert!(render_join(&inputs).is_ok());
}

#[test]
fn config_is_not_rendered_if_the_cluster_file_has_an_invalid_kubeadm_field() {
    let mut inputs = join_worker("v1.36.2");
    inputs.extra.cluster = json!({ "clusterName": "x" });
    assert!(matches!(render_join(&inputs), Err(ConfigError::Extra(_))));
}
