//! Tests of commands that change clusters, nodes and tokens, or print join commands and snippets.

use muster_proto::admin::v1::{ApplyClusterResponse, Token};

use super::*;

const FILE: &str = "
apiVersion: muster/v1
kind: Cluster
metadata: { name: prod }
spec:
  kubernetes: { version: v1.36.2, endpoint: 'k8s.prod:6443' }
  pools:
    - { name: cp, role: control-plane, admission: bound, nodes: [{ name: cp1 }] }
    - { name: w, role: worker, admission: bound, nodes: [{ name: n1 }, { name: n9 }] }
";

fn mk_file(text: &str) -> (tempfile::TempDir, String) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("cluster.yaml");
    std::fs::write(&path, text).unwrap();
    let path = path.to_str().unwrap().to_owned();
    (directory, path)
}

fn applied(outcome: &str, changes: &[&str]) -> ApplyClusterResponse {
    ApplyClusterResponse {
        outcome: outcome.into(),
        changes: changes.iter().map(|change| (*change).to_owned()).collect(),
        ..ApplyClusterResponse::default()
    }
}

/// Extracts the tokens from the enrolment commands in `out`.
fn tokens_in(out: &str) -> Vec<&str> {
    out.lines().filter_map(|line| line.strip_prefix("echo ")?.split(' ').next()).collect()
}

#[tokio::test]
async fn creating_a_cluster_adds_the_default_pools_and_prints_the_ca_hash() {
    let result = run("cluster create prod --endpoint k8s.prod:6443 --kubernetes v1.36.2", mk_world()).await;
    assert_eq!(result.out, "cluster/prod created\nEndpoint:         k8s.prod:6443\nCA pin:           sha256:aa\n");
    assert!(result.err.starts_with("Next: muster snippet kernel-args"), "{}", result.err);
    let spec = result.fake.world().new_clusters[0].read();
    let roles: Vec<Role> = spec.pools.iter().map(|pool| pool.role).collect();
    assert_eq!((spec.kubernetes.version.as_str(), roles), ("v1.36.2", vec![Role::ControlPlane, Role::Worker]));
}

#[tokio::test]
async fn invalid_arguments_are_rejected_before_calling_server() {
    let cases = [
        ("cluster create Prod --endpoint a:1 --kubernetes v1.36.2", Exit::Invalid),
        ("cluster create prod --endpoint a --kubernetes v1.36.2", Exit::Invalid),
        ("cluster create prod --endpoint a:1 --kubernetes 1.36", Exit::Invalid),
        ("cluster create prod --endpoint a:1 --kubernetes v1.36.2 --key-algorithm DSA", Exit::Invalid),
        ("cluster create prod --endpoint a:1 --kubernetes v1.36.2 --pod-subnet x", Exit::Invalid),
        ("cluster import prod --endpoint a:1 --kubernetes v1.36.2", Exit::Usage),
        ("cluster import prod --endpoint a:1 --pki p", Exit::Usage),
        ("cluster import prod --endpoint a --kubeconfig k", Exit::Invalid),
        ("token create --node N1", Exit::Invalid),
        ("token create --print-join-command", Exit::Usage),
        ("snippet kernel-args --token mst-x", Exit::Usage),
    ];
    for (line, exit) in cases {
        let failure = validate_args(&parse(line).command).unwrap_err();
        assert_eq!(failure.exit, exit, "{line}");
    }
    let refused = validate_args(&parse("token create --print-join-command").command).unwrap_err();
    assert!(refused.next.unwrap().contains("muster node join-command"));
    validate_args(&parse("cluster import p --kubeconfig k").command).unwrap();
}

#[tokio::test]
async fn bulk_adoption_skips_machines_that_do_not_already_run_their_approved_kubernetes_node() {
    use muster_model::facts::{CLUSTER_MEMBER, Finding, MEMBER_MISMATCH, Preflight};
    let mut world = mk_world();
    for (id, check) in [("b1", CLUSTER_MEMBER), ("b2", MEMBER_MISMATCH), ("b3", "Swap")] {
        let findings = vec![Finding {
            check: check.into(),
            message: format!("reported {check}"),
            fatal: true,
            ..Finding::default()
        }];
        let mut node = mk_node(id, id, "Preflight");
        node.preflight = Some(Preflight { findings, ..Preflight::default() }.into());
        world.nodes.push(node);
    }
    let result = run("node adopt --all", world).await;
    assert_eq!(result.failure().exit, Exit::Conflict);
    assert_eq!(result.fake.world().changes, ["adopt b1"]);
    assert!(result.err.contains("b2 was not adopted: reported MemberMismatch"), "{}", result.err);
    assert!(result.err.contains("were skipped (1)"), "{}", result.err);
}

#[tokio::test]
async fn importing_a_cluster_sends_its_ca_certificate_to_the_server() {
    let directory = tempfile::tempdir().unwrap();
    let certificate = mk_ca();
    std::fs::write(directory.path().join("ca.crt"), format!("# a comment\n{certificate}")).unwrap();
    let line = format!("cluster import old --endpoint a:1 --kubernetes v1.31.0 --pki {}", directory.path().display());
    let result = run(&line, mk_world()).await;
    assert!(result.out.starts_with("apiVersion: muster/v1\n"), "{} {:?}", result.out, result.outcome);
    assert!(result.err.contains("cluster/old imported\n"), "{}", result.err);
    assert!(result.err.contains("not in the PKI: "), "{}", result.err);
    let sent = result.fake.world().pki.remove(0);
    assert_eq!((sent.name.as_str(), sent.content.starts_with(b"-----BEGIN CERTIFICATE-----")), ("ca.crt", true));
}

/// Writes a kubeconfig with a token for the current user and a second user's secret.
fn mk_kubeconfig() -> (tempfile::TempDir, String) {
    use base64::Engine as _;
    let ca = base64::engine::general_purpose::STANDARD.encode(mk_ca());
    let text = format!(
        "apiVersion: v1\nkind: Config\ncurrent-context: c\n\
         clusters:\n- name: k\n  cluster:\n    server: https://192.0.2.11:6443\n    certificate-authority-data: {ca}\n\
         contexts:\n- name: c\n  context: {{cluster: k, user: muster}}\n\
         users:\n- name: muster\n  user: {{token: abc}}\n- name: other\n  user: {{token: canary}}\n"
    );
    mk_file(&text)
}

#[tokio::test]
async fn importing_a_cluster_sends_only_the_credentials_of_the_current_kubeconfig_user() {
    let (_directory, path) = mk_kubeconfig();
    let result = run(&format!("cluster import old --kubeconfig {path}"), mk_world()).await;
    assert!(result.out.starts_with("apiVersion: muster/v1\n"), "{} {:?}", result.out, result.outcome);
    assert!(result.err.contains("cluster/old imported\n"), "{}", result.err);
    let world = result.fake.world();
    let sent = world.kubeconfigs[0].clone();
    assert!(sent.contains("abc") && !sent.contains("canary"), "{sent}");
    assert!(world.pki.is_empty());
}

#[tokio::test]
async fn kubeconfig_with_exec_plugin_is_rejected_without_calling_the_server() {
    let (_directory, path) = mk_kubeconfig();
    let text = std::fs::read_to_string(&path).unwrap().replace("{token: abc}", "{exec: {command: aws}}");
    let (_directory, path) = mk_file(&text);
    for line in ["cluster import old", "cluster credentials old"] {
        let result = run(&format!("{line} --kubeconfig {path}"), mk_world()).await;
        let failure = result.outcome.unwrap_err();
        assert_eq!(failure.exit, Exit::Invalid);
        assert!(failure.message.contains("exec is refused"), "{failure}");
        assert!(result.fake.world().kubeconfigs.is_empty());
    }
}

#[tokio::test]
async fn cluster_credentials_command_replaces_the_kubeconfig() {
    let (_directory, path) = mk_kubeconfig();
    let result = run(&format!("cluster credentials old --kubeconfig {path}"), mk_world()).await;
    assert_eq!(result.out, "cluster/old has new credentials\n", "{:?}", result.outcome);
    assert!(result.fake.world().kubeconfigs[0].contains("abc"));
}

fn mk_ca() -> String {
    use muster_secrets::pki::{ClusterPki, KeyAlgorithm};
    let now_ms = noon().as_millisecond().try_into().unwrap();
    let pki = ClusterPki::generate(KeyAlgorithm::EcdsaP256, now_ms).unwrap();
    pki.files["ca.crt"].expose().to_owned()
}

#[tokio::test]
async fn apply_prints_an_enrolment_command_for_each_listed_node_that_has_not_enrolled() {
    let (_directory, path) = mk_file(FILE);
    let mut world = mk_world();
    world.nodes[0].cluster = "prod".into();
    world.applied = applied("configured", &["pool w: count 1 -> 2"]);
    let result = run(&format!("cluster apply -f {path}"), world).await;
    let lines: Vec<&str> = result.out.lines().collect();
    assert_eq!(lines[..3], ["cluster/prod configured", "  pool w: count 1 -> 2", "# cp1 (control-plane)"]);
    assert_eq!(lines[4], "# n9 (worker)");
    assert_eq!(lines.len(), 6, "{}", result.out);
    let tokens = tokens_in(&result.out);
    for (line, token) in [lines[3], lines[5]].into_iter().zip(&tokens) {
        assert_eq!(
            line,
            format!("echo {token} | muster-agent run --server https://192.0.2.1:9443 --ca-hash {PIN} --token-file -")
        );
    }
    // A token is sent for every named node, but only the accepted ones are printed.
    let world = result.fake.world();
    let request = &world.apply_requests[0];
    assert_eq!((request.tokens.len(), request.token_ttl_seconds, request.replace_tokens), (3, 86_400, false));
    for (node, token) in ["cp1", "n9"].into_iter().zip(&tokens) {
        let sent = request.tokens.iter().find(|sent| sent.node == node).unwrap();
        assert_eq!(
            (sent.id.as_str(), &sent.key_sha256),
            (&token[4..12], &muster_trust::token_key_sha256(token).to_vec())
        );
        assert!(!request.request_id.contains(token));
    }
    assert_eq!(world.changes, ["apply dry_run=false"], "all in one command");
}

#[tokio::test]
async fn apply_replaces_a_valid_token_only_if_the_new_tokens_flag_is_set() {
    let (_directory, path) = mk_file(FILE);
    let token = |id: &str, node: &str, state: &str| Token {
        id: id.into(),
        node_name: node.into(),
        state: muster_proto::admin::v1::token::State::from_str_name(state).unwrap().into(),
        kind: "enrolment".into(),
        ..Token::default()
    };
    let world = || World {
        status: mk_status(),
        tokens: vec![token("old11111", "n1", "Live"), token("old99999", "n9", "Spent")],
        applied: applied("unchanged", &[]),
        ..World::default()
    };
    let result = run(&format!("cluster apply -f {path}"), world()).await;
    assert!(result.err.contains("n1: token old11111 was created earlier and is still valid"), "{}", result.err);
    assert_eq!(tokens_in(&result.out).len(), 2, "{}", result.out);

    let result = run(&format!("cluster apply -f {path} --new-tokens"), world()).await;
    assert!(result.fake.world().apply_requests[0].replace_tokens);
    assert_eq!(tokens_in(&result.out).len(), 3, "{}", result.out);
}

#[tokio::test]
async fn apply_dry_run_prints_changes_and_creates_no_token() {
    let (_directory, path) = mk_file(FILE);
    let world = World { applied: applied("created", &["cluster prod: new"]), ..mk_world() };
    let result = run(&format!("cluster apply --dry-run -f {path}"), world).await;
    assert_eq!(result.out, "cluster/prod created (dry run)\n  cluster prod: new\n");
    assert_eq!(result.err, format!("Next: muster cluster apply -f {path}\n"));
    assert_eq!(result.fake.world().changes, ["apply dry_run=true"]);
    assert!(result.fake.world().apply_requests[0].tokens.is_empty());
}

#[tokio::test]
async fn apply_json_output_includes_enrolment_commands() {
    let (_directory, path) = mk_file(FILE);
    let world = World { applied: applied("created", &[]), status: mk_status(), ..World::default() };
    let result = run(&format!("cluster apply -o json -f {path}"), world).await;
    let value: serde_json::Value = serde_json::from_str(&result.out).unwrap();
    assert_eq!((&value["kind"], &value["outcome"]), (&"ApplyClusterResponse".into(), &"created".into()));
    assert_eq!(value["enrolments"].as_array().unwrap().len(), 3);
    assert!(value["enrolments"][0]["command"].as_str().unwrap().starts_with("echo mst-"));
}

#[tokio::test]
async fn invalid_cluster_file_changes_nothing() {
    let (_directory, path) = mk_file(&FILE.replace("endpoint", "endpiont"));
    let result = run(&format!("cluster apply -f {path}"), mk_world()).await;
    assert_eq!(result.failure().exit, Exit::Invalid);
    assert!(result.failure().message.contains("did you mean \"endpoint\""), "{}", result.failure());
    assert!(result.fake.world().changes.is_empty());
    let result = run("cluster apply -f /nonexistent", mk_world()).await;
    assert_eq!(result.failure().exit, Exit::Invalid);
}

#[tokio::test]
async fn token_create_prints_the_secret_but_sends_only_a_hash_to_the_server() {
    let result = run("token create --pool w --uses 3 --selector serial=S1", mk_world()).await;
    let lines: Vec<&str> = result.out.lines().collect();
    assert_eq!(tokens_in(&result.out), [lines[0]]);
    let world = result.fake.world();
    let request = &world.new_tokens[0];
    assert_eq!((request.cluster.as_str(), request.pool.as_str(), request.uses), ("prod", "w", 3));
    assert_eq!(request.selector, ["serial=S1"]);
    assert_eq!(request.key_sha256, muster_trust::token_key_sha256(lines[0]).to_vec());
    assert!(!result.err.contains(lines[0]), "{}", result.err);
}

#[tokio::test]
async fn creating_a_token_bound_to_a_node_prints_only_the_enrolment_command() {
    let result = run("token create --node n5 --ttl 1h", mk_world()).await;
    assert_eq!(result.out.lines().count(), 1);
    assert_eq!(tokens_in(&result.out).len(), 1);
    let request = result.fake.world().new_tokens.remove(0);
    assert_eq!((request.node_name.as_str(), request.uses, request.ttl_seconds), ("n5", 1, 3600));
}

#[tokio::test]
async fn token_create_warns_if_machines_that_use_the_token_will_still_need_approval() {
    let admits_by = |admission: &str| {
        let mut world = mk_world();
        let spec = ClusterSpec { admission: admission.parse().ok(), ..mk_spec("prod") };
        world.clusters[0].spec = Some((&spec).into());
        world
    };
    for (line, admission, waits) in [
        ("token create --pool w", "", true),
        ("token create --pool w", "approve", true),
        ("token create --pool w", "token", false),
        ("token create --pool w", "bound", true),
        ("token create --pool w --node n1", "bound", false),
    ] {
        let result = run(line, admits_by(admission)).await;
        assert_eq!(result.err.contains("still need your approval"), waits, "{line}, {admission}: {}", result.err);
    }
}

#[tokio::test]
async fn creating_a_token_with_json_output_prints_the_token_and_its_enrolment_command() {
    let result = run("token create -o json", mk_world()).await;
    let value: serde_json::Value = serde_json::from_str(&result.out).unwrap();
    let token = value["token"].as_str().unwrap();
    assert_eq!(value["kind"], "EnrolmentToken");
    assert_eq!(value["stored"]["id"], token[4..12]);
    assert!(value["command"].as_str().unwrap().contains(token));
    assert_eq!(run("token create -o name", mk_world()).await.failure().exit, Exit::Usage);
}

#[tokio::test]
async fn cluster_option_is_required_only_with_multiple_clusters() {
    let several = || World { clusters: vec![mk_cluster("prod"), mk_cluster("lab")], ..mk_world() };
    let result = run("token create", several()).await;
    assert_eq!(result.failure().exit, Exit::Usage);
    assert!(result.failure().message.contains("lab, prod"), "{}", result.failure());
    let result = run("token create --cluster lab", several()).await;
    assert_eq!(result.fake.world().new_tokens[0].cluster, "lab");
    let none = World { clusters: Vec::new(), ..mk_world() };
    assert_eq!(run("token create", none).await.failure().exit, Exit::Conflict);
}

#[tokio::test]
async fn token_revoke_accepts_prefix_and_requires_confirmation() {
    let token = Token { id: "abcd1234".into(), ..Token::default() };
    let world = || World { tokens: vec![token.clone()], ..mk_world() };
    assert_eq!(run("token revoke abcd", world()).await.failure().exit, Exit::Usage);
    let result = run("token revoke abcd --yes", world()).await;
    assert_eq!(result.out, "token/abcd1234 revoked\n");
    assert_eq!(result.fake.world().changes, ["revoke-token abcd1234"]);
    let result = run("token renew abcd --ttl 2h", world()).await;
    assert_eq!(result.fake.world().changes, ["renew-token abcd1234 7200"]);
}

#[tokio::test]
async fn approval_request_includes_the_key_fingerprint_and_the_revision_of_the_machines_facts() {
    let line = format!("node approve aa --fingerprint sha256:{} --role worker --name n5", "ab".repeat(32));
    let result = run(&line, mk_world()).await;
    assert_eq!((result.outcome.is_ok(), result.out.as_str()), (true, "node/aa01 approved\n"));
    assert_eq!(result.err, "Next: muster wait node/aa01 --for phase=Ready\n");
    let approval = result.fake.world().approvals.remove(0);
    assert_eq!((approval.node.as_str(), approval.facts_revision), ("aa01", 3));
    assert_eq!(approval.key_fingerprint, format!("sha256:{}", "ab".repeat(32)));
    assert_eq!((approval.cluster.as_str(), approval.pool.as_str(), approval.name.as_str()), ("prod", "w", "n5"));
}

#[tokio::test]
async fn fingerprint_mismatch_approves_nothing() {
    let line = format!("node approve aa --fingerprint sha256:{}", "cd".repeat(32));
    let result = run(&line, mk_world()).await;
    assert_eq!(result.failure().exit, Exit::Conflict);
    assert!(result.fake.world().approvals.is_empty());
}

#[tokio::test]
async fn interactive_approval_shows_full_fingerprint() {
    let result = run_with("node approve aa", mk_world(), Some("n\n")).await;
    assert_eq!(result.failure().exit, Exit::Failed);
    assert!(result.err.contains(&"ab".repeat(32)) && result.err.contains("Reported by the machine"), "{}", result.err);
    assert!(result.fake.world().approvals.is_empty());
    let result = run_with("node approve aa", mk_world(), Some("y\n")).await;
    assert_eq!(result.fake.world().approvals.len(), 1);
    let result = run("node approve aa", mk_world()).await;
    assert_eq!(result.failure().exit, Exit::Usage);
}

#[tokio::test]
async fn only_irreversible_node_actions_require_confirmation() {
    let result = run("node retry n1", mk_world()).await;
    assert_eq!(result.out, "node/7f3c retried\n");
    assert_eq!(result.fake.world().changes, ["retry 7f3c"]);
    for (action, done) in [("lock", "locked"), ("unlock", "unlocked")] {
        let result = run(&format!("node {action} n1 --reason why"), mk_world()).await;
        assert_eq!(result.out, format!("node/7f3c {done}\n"));
        assert_eq!(result.fake.world().changes, [format!("{action} 7f3c why")]);
    }
    for (action, done, call) in [("deny", "denied", "deny"), ("remove --forget", "forgotten", "forget")] {
        let refused = run(&format!("node {action} n1"), mk_world()).await;
        assert_eq!(refused.failure().exit, Exit::Usage);
        assert!(refused.fake.world().changes.is_empty());
        let result = run(&format!("node {action} n1 --yes"), mk_world()).await;
        assert_eq!(result.out, format!("node/7f3c {done}\n"));
        assert_eq!(result.fake.world().changes, [format!("{call} 7f3c")]);
    }
}

#[tokio::test]
async fn join_command_prints_the_kubeadm_command_and_explains_how_the_csr_is_approved() {
    let result = run("node join-command --role control-plane", mk_world()).await;
    assert_eq!(result.out, "kubeadm join …\n");
    assert!(result.err.contains("This command contains a secret"), "{}", result.err);
    assert!(result.err.contains("needs manual approval"), "{}", result.err);
    assert_eq!(result.fake.world().changes, ["join-command prod control-plane 7200"]);
    let named = run("node join-command --node-name w1", mk_world()).await;
    assert!(named.err.contains("for node w1 only"), "{}", named.err);
    assert_eq!(named.fake.world().changes, ["join-command prod  7200 w1"], "its role is the cluster file's");
    let fetched = run("node join-command --discovery https-embedded", mk_world()).await;
    assert_eq!(fetched.out, "SSL_CERT_FILE=x kubeadm join https-embedded …\n");
    assert!(fetched.err.contains("muster server ca"), "{}", fetched.err);
    let bad = run("node join-command --node-name W1", mk_world()).await;
    assert_eq!(bad.failure().exit, Exit::Invalid);
    assert!(bad.fake.world().changes.is_empty());
}

#[tokio::test]
async fn generated_kernel_arguments_contain_the_server_address_and_ca_hash() {
    let result = run("snippet kernel-args", mk_world()).await;
    assert_eq!(result.out, format!("muster.server=192.0.2.1:9443 muster.ca={PIN}\n"));
    let (_directory, path) = mk_file(&format!("mst-abcd1234-{}\n", "x".repeat(32)));
    let result = run(&format!("snippet kernel-args --token-file {path}"), mk_world()).await;
    assert!(result.err.contains("/proc/cmdline"), "{}", result.err);
    let result = run("snippet kernel-args -o json", mk_world()).await;
    let value: serde_json::Value = serde_json::from_str(&result.out).unwrap();
    assert_eq!(
        (&value["kind"], &value["text"]),
        (&"Snippet".into(), &format!("muster.server=192.0.2.1:9443 muster.ca={PIN}").into())
    );
    let (_directory, path) = mk_file("not a token");
    assert_eq!(run(&format!("snippet cloud-init --token-file {path}"), mk_world()).await.failure().exit, Exit::Invalid);
}
