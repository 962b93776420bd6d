//! Tests with valid and invalid cluster files.

use serde_json::json;

use super::*;

const FILE: &str = r#"apiVersion: muster/v1
kind: Cluster
metadata: { name: prod }
spec:
  kubernetes: { version: v1.36.2, endpoint: "k8s.prod:6443", podSubnet: 10.244.0.0/16, csrApproval: auto }
  keyAlgorithm: ECDSA-P256          # or RSA-2048
  admission: approve
  pools:
    - { name: cp,     role: control-plane, count: 3, match: { labels: { rack-role: cp } } }
    - name: worker
      role: worker
      admission: bound
      certificates: direct
      discovery: token-unsafe
      unsafeSkipCAVerification: true
      match: {}
      labels: { topology.kubernetes.io/zone: rack-7 }
      nodes:
        - { name: n1, address: 192.0.2.7, match: { mac: 52-54-00-12-34-AB, board-serial: "007" } }
        - { name: n2, match: { mac: ["52:54:00:12:34:AC", "52:54:00:12:34:AD"] } }
  kubeadm: { init: {}, cluster: { apiServer: { certSANs: [a, b] } }, join: {}, kubelet: { maxPods: 200 } }
"#;

fn check_refused(text: &str, expected: &str) {
    let failure = read(text, "cluster.yaml").unwrap_err();
    assert_eq!(failure.exit, Exit::Invalid);
    assert!(failure.message.starts_with(expected), "expected:\n{expected}\nsaid:\n{failure}");
}

#[test]
fn every_field_is_parsed_into_spec() {
    let expected = json!({
        "name": "prod",
        "kubernetes": {
            "version": "v1.36.2", "endpoint": "k8s.prod:6443", "podSubnet": "10.244.0.0/16", "csrApproval": "auto",
        },
        "keyAlgorithm": "ECDSA-P256",
        "admission": "approve",
        "pools": [
            { "name": "cp", "role": "control-plane", "count": 3, "match": { "labels": { "rack-role": "cp" } } },
            {
                "name": "worker", "role": "worker", "admission": "bound", "certificates": "direct", "discovery": "token-unsafe",
                "unsafeSkipCAVerification": true, "labels": { "topology.kubernetes.io/zone": "rack-7" },
                "nodes": [
                    { "name": "n1", "address": "192.0.2.7", "match": { "mac": ["52-54-00-12-34-AB"], "board-serial": "007" } },
                    { "name": "n2", "match": { "mac": ["52:54:00:12:34:AC", "52:54:00:12:34:AD"] } },
                ],
            },
        ],
        "kubeadm": { "init": {}, "cluster": { "apiServer": { "certSANs": ["a", "b"] } }, "join": {}, "kubelet": { "maxPods": 200 } },
    });
    assert_eq!(read(FILE, "cluster.yaml").unwrap().to_json(), expected);
}

#[test]
fn error_for_a_kubeadm_config_file_suggests_the_import_command() {
    let failure = read("apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\n", "kubeadm.yaml").unwrap_err();
    assert!(failure.next.unwrap().contains("muster cluster import --kubeadm kubeadm.yaml"));
}

/// The invalid files in `tests/vectors/field`, each with a fragment of the expected error. All
/// other files there are valid.
const REFUSED: &[(&str, &str)] = &[
    ("01-repeated-extra-args-old", "\"service-account-issuer\" is given more than once"),
    ("03-pod-subnet-against-node-mask-a", "10.244.7.0/25 is smaller than one node CIDR"),
    ("03-pod-subnet-against-node-mask-b", "fd00:10:244::/80 is smaller than one node CIDR"),
    ("03-pod-subnet-against-node-mask-c", "fd00:10::/40 is too large"),
    ("04-dual-stack-b", "more than one subnet per IP family"),
    ("04-dual-stack-c", "more than one subnet per IP family"),
    ("04-dual-stack-space", "is not a subnet"),
    ("05-several-nics-node-ip-global", "spec.pools[].nodes[].address"),
    ("09-air-gapped-images-bad", "without https://"),
    ("16-yaml-that-looks-like-numbers", "in quotes"),
    ("16-yaml-that-looks-like-numbers-macs", "write it like 52:54:00:12:34:56"),
    ("16-yaml-that-looks-like-numbers-version", "write it like v1.36.2"),
    ("17-kubeadm-file-given-directly-kubeadm", "is a kubeadm configuration"),
    ("19-endpoints-a", "api.site.example"),
    ("19-endpoints-b", "192.0.2.300"),
    ("19-endpoints-c", "neither a lower-case DNS name"),
    ("19-endpoints-d", "https://"),
    ("19-endpoints-e", "2001:db8::10"),
    ("19-endpoints-f", "neither a lower-case DNS name"),
];

#[test]
fn real_world_files_are_either_accepted_or_rejected_with_an_explanation() {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/vectors/field");
    let mut wrong = Vec::new();
    let mut seen = 0;
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        let outcome = read(&std::fs::read_to_string(&path).unwrap(), name).map_err(|failure| failure.message);
        let together = outcome.iter().flat_map(|spec| muster_kubeadm::cross_field_validation::refusals(spec, None));
        wrong.extend(together.map(|fault| format!("{name}: the server refuses {fault}")));
        let expected = REFUSED.iter().find(|(file, _)| *file == name).map(|(_, expected_text)| *expected_text);
        let is_right = match (&outcome, expected) {
            (Ok(_), None) => true,
            (Err(message), Some(expected_text)) => message.contains(expected_text),
            _ => false,
        };
        if !is_right {
            wrong.push(format!("{name}: {:?}, expected {expected:?}", outcome.err()));
        }
        seen += 1;
    }
    assert!(wrong.is_empty() && seen > REFUSED.len(), "{}", wrong.join("\n"));
}

#[test]
fn cluster_file_is_unchanged_after_it_is_written_and_read_back() {
    let spec = read(FILE, "cluster.yaml").unwrap();
    let written = write(&spec).unwrap();
    assert!(written.starts_with("apiVersion: muster/v1\nkind: Cluster\nmetadata:\n"), "{written}");
    assert_eq!(read(&written, "again.yaml").unwrap(), spec);
}

#[test]
fn unknown_key_error_has_location_and_suggestion() {
    check_refused(
        &FILE.replace("podSubnet", "podSubnets"),
        "cluster.yaml:5:62: unknown key \"podSubnets\"; did you mean \"podSubnet\"? (known here: version, endpoint, \
         virtualIP, podSubnet, serviceSubnet, dnsDomain, csrApproval, clusterInfo, packageRepository)\n\
         \u{20} 5 |   kubernetes: { version",
    );
    check_refused(
        &FILE.replace("count: 3", "flavour: 3"),
        "cluster.yaml:9:44: unknown key \"flavour\" (known here: name, role",
    );
    check_refused(
        &FILE.replace("board-serial", "boardSerial"),
        "cluster.yaml:19:76: unknown key \"boardSerial\"; did you mean",
    );
}

#[test]
fn error_message_marks_the_invalid_value_with_a_caret() {
    let failure = read(&FILE.replace("name: prod", "name: Prod"), "cluster.yaml").unwrap_err();
    assert_eq!(
        failure.message,
        "cluster.yaml:3:19: \"Prod\" is not a DNS-1123 label: it has upper-case letters (lower-case letters, \
         digits and '-', at most 63)\n\u{20} 3 | metadata: { name: Prod }\n\u{20}   |                   ^"
    );
}

#[test]
fn invalid_enum_value_error_lists_valid_values() {
    check_refused(
        &FILE.replace("admission: bound", "admission: anyone"),
        "cluster.yaml:12:18: \"anyone\" is not a valid value; expected one of approve, token, bound",
    );
    check_refused(&FILE.replace("role: worker", "role: master"), "cluster.yaml:11:13: \"master\" is not a valid value");
    check_refused(&FILE.replace("ECDSA-P256 ", "ED25519 "), "cluster.yaml:6:17: \"ED25519\" is not a valid value");
}

#[test]
fn missing_and_mistyped_fields_are_reported() {
    check_refused(&FILE.replace("version: v1.36.2, ", ""), "cluster.yaml:5:");
    check_refused("", "cluster.yaml");
    check_refused(
        &FILE.replace("muster/v1", "muster/v2"),
        "cluster.yaml:1:13: apiVersion is \"muster/v2\", only muster/v1",
    );
    check_refused(&FILE.replace("kind: Cluster", "kind: Pool"), "cluster.yaml:2:7: kind is \"Pool\", only Cluster");
    check_refused(&FILE.replace("init: {}", "init: [1]"), "cluster.yaml:21:");
    check_refused(&FILE.replace("count: 3", "count: three"), "cluster.yaml:9:");
    check_refused(
        &FILE.replace("maxPods: 200", "maxPods: 20000000000000000000"),
        "cluster.yaml:21:100: this number has more than 64 bits: put it in quotes",
    );
    check_refused(&format!("{FILE}kind: Cluster\n"), "cluster.yaml:22:1: duplicate key \"kind\"");
    check_refused(&format!("{FILE}---\n{FILE}"), "cluster.yaml:");
}

#[test]
fn invalid_versions_addresses_and_names_are_rejected_when_the_file_is_read() {
    check_refused(&FILE.replace("v1.36.2", "v1.36"), "cluster.yaml:5:26: \"v1.36\" is not a Kubernetes version");
    check_refused(&FILE.replace(":6443", ""), "cluster.yaml:5:45: endpoint \"k8s.prod\" has no port");
    check_refused(&FILE.replace("/16", "/33"), "cluster.yaml:5:");
    check_refused(&FILE.replace("192.0.2.7", "n1.rack"), "cluster.yaml:19:32: \"n1.rack\" is not an IP address");
    check_refused(&FILE.replace("name: n2", "name: n_2"), "cluster.yaml:20:19: \"n_2\" is not a DNS-1123 subdomain");
}

#[test]
fn duplicate_node_and_pool_names_are_rejected() {
    check_refused(&FILE.replace("name: n2", "name: n1"), "cluster.yaml:20:19: duplicate node \"n1\"");
    check_refused(&FILE.replace("name: worker", "name: cp"), "cluster.yaml:10:13: duplicate pool \"cp\"");
}

#[test]
fn control_plane_pool_cannot_be_configured_to_admit_machines_by_token_alone() {
    check_refused(&FILE.replace("count: 3,", "admission: token,"), "cluster.yaml:9:55: pool \"cp\" has control planes");
    check_refused(
        &FILE.replace("admission: approve", "admission: token"),
        "cluster.yaml:9:7: pool \"cp\" has control planes",
    );
}

#[test]
fn unsafe_token_discovery_requires_explicitly_skipping_ca_verification() {
    check_refused(
        &FILE.replace("      unsafeSkipCAVerification: true\n", ""),
        "cluster.yaml:14:18: token-unsafe lets anyone",
    );
    check_refused(&FILE.replace("token-unsafe", "file"), "cluster.yaml:15:33: unsafeSkipCAVerification only applies");
}

#[test]
fn all_validation_errors_are_reported_together() {
    let text = FILE.replace("name: prod", "name: Prod").replace("name: n2", "name: n1");
    let failure = read(&text, "cluster.yaml").unwrap_err();
    assert!(
        failure.message.contains("cluster.yaml:3:19") && failure.message.contains("cluster.yaml:20:19"),
        "{failure}"
    );
}

#[test]
fn documentation_example_is_valid() {
    let document =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/cluster-file.md")).unwrap();
    let example = document.split("```yaml\n").nth(1).unwrap().split("```").next().unwrap();
    let spec = read(example, "cluster-file.md").unwrap();
    assert_eq!((spec.name.as_str(), spec.pools.len(), spec.pools[0].nodes.len()), ("prod", 2, 3));
}

#[test]
fn kubernetes_manifest_is_rejected_with_an_error_that_names_its_kind() {
    let pod = "apiVersion: v1\nkind: Pod\nmetadata: { name: web }\nspec: { containers: [] }\n";
    check_refused(pod, "cluster.yaml is a Kubernetes Pod, not a cluster file");
    check_refused(&format!("---\n{pod}---\n{pod}"), "cluster.yaml is a Kubernetes Pod");
}
