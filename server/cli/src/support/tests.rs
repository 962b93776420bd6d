use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use super::*;
use crate::args::DoctorArgs;
use crate::common_args::Format;
use crate::console::testing::mk_console;

fn mk_args(file: PathBuf) -> SupportArgs {
    SupportArgs { file, host: DoctorArgs::default(), log_file: None }
}

async fn make(args: &SupportArgs) -> (Result<Exit, Failure>, String, String) {
    let (mut console, written) = mk_console(Format::Table);
    let (globals, environment) = (Globals::default(), Environment::default());
    let outcome = run(args, &HostInspection::NoServer, &globals, &environment, &mut console).await;
    (outcome, written.out(), written.err())
}

#[tokio::test]
async fn support_bundle_lists_what_it_could_not_collect_if_no_server_is_configured() {
    let directory = tempfile::tempdir().unwrap();
    let log = directory.path().join("log");
    std::fs::write(&log, format!("token mst-abcdefgh-{}\n", "k".repeat(43))).unwrap();
    let args = SupportArgs { log_file: Some(log), ..mk_args(directory.path().join("a.tar.gz")) };
    let (outcome, printed, stderr) = make(&args).await;
    assert_eq!(outcome, Ok(Exit::Done));
    assert!(printed.contains("the fleet") && printed.contains("HOME is not set"), "{printed}");
    assert!(printed.contains("private keys"), "the excluded items are not listed: {printed}");
    assert!(printed.contains("not anonymous") && stderr.contains("read it before you send it"), "{printed}{stderr}");
    assert_eq!(std::fs::metadata(&args.file).unwrap().permissions().mode() & 0o777, 0o600);

    let unpacked = flate2::read::GzDecoder::new(std::fs::File::open(&args.file).unwrap());
    let mut archive = tar::Archive::new(unpacked);
    let mut texts = std::collections::BTreeMap::new();
    for entry in archive.entries().unwrap() {
        let mut entry = entry.unwrap();
        let path = entry.path().unwrap().display().to_string();
        texts.insert(path, std::io::read_to_string(&mut entry).unwrap());
    }
    assert_eq!(texts["muster-support/host/server.log"], "token mst-abcdefgh-(left out)\n");
    assert!(printed.starts_with(&texts["muster-support/CONTENTS.txt"]));
}

#[test]
fn truncated_log_keeps_only_whole_lines() {
    let directory = tempfile::tempdir().unwrap();
    let log = directory.path().join("log");
    let half = "abcdef.0123";
    std::fs::write(&log, format!("{half}\n{}{half}", "a line\n".repeat(700_000))).unwrap();
    let text = collect::read_log_tail(&log).unwrap();
    assert!(text.starts_with("a line\n") && text.ends_with("\na line\n"), "{}", text.len());
}

#[tokio::test]
async fn existing_file_is_not_overwritten() {
    let directory = tempfile::tempdir().unwrap();
    let args = mk_args(directory.path().join("a.tar.gz"));
    std::fs::write(&args.file, "mine").unwrap();
    assert_eq!(make(&args).await.0.unwrap_err().exit, Exit::Conflict);
    assert_eq!(std::fs::read_to_string(&args.file).unwrap(), "mine");
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 1);
}

#[test]
fn support_bundle_redacts_drift_values_and_secret_kubelet_settings() {
    use muster_model::Preflight;
    use muster_model::configuration::difference::Difference;
    use muster_proto::admin::v1::{Cluster, ClusterConfiguration, Condition, Node};

    let conditions = vec![Condition { r#type: "Drifted".into(), message: "canary".into(), ..Condition::default() }];
    let json = r#"{"pools":[{"name":"w","kubelet":{"staticPodURLHeader":{"X-Key":["canary"]}}}]}"#;
    let (drift, keep) = (vec!["canary".to_owned()], "canary".to_owned());
    let mut cluster = Cluster {
        spec: serde_json::from_str(json).unwrap(),
        configuration: Some(ClusterConfiguration { drift, keep, ..ClusterConfiguration::default() }),
        conditions: conditions.clone(),
        ..Cluster::default()
    };
    let drift = vec![Difference { value: Some("canary".into()), ..Difference::of_file("/etc/kubernetes/a") }];
    let preflight = Some(Preflight { drift, ..Preflight::default() }.into());
    let mut node = Node { preflight, conditions, ..Node::default() };
    secrets::redact_cluster(&mut cluster);
    secrets::redact_node(&mut node);
    let text = serde_json::json!([cluster, node]).to_string();
    assert!(!text.contains("canary") && text.contains("/etc/kubernetes/a"), "{text}");
}
