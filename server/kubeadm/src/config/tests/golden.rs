//! Golden tests for rendered files, which are stored in `config/golden/`. A change here changes the
//! configuration of every machine.
//!
//! After an intended change, run these tests with `UPDATE_GOLDEN=1` and review the diff.

use std::path::PathBuf;

use serde_json::Value;

use super::super::*;
use super::fixtures::{init, join_control_plane, join_worker};

/// One Kubernetes version for each kubeadm API version.
const VERSIONS: [(&str, &str); 3] = [("v1beta2", "v1.21.14"), ("v1beta3", "v1.30.4"), ("v1beta4", "v1.36.2")];

fn check(name: &str, rendered: Result<Rendered, ConfigError>) {
    let found = rendered.unwrap().file;
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("src/config/golden").join(name);
    #[expect(clippy::disallowed_methods, reason = "test-only switch read from the environment")]
    let update = std::env::var_os("UPDATE_GOLDEN").is_some();
    if update {
        std::fs::write(&path, found.expose()).unwrap();
    }
    let expected = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    assert_eq!(found.expose(), expected, "{name}");
}

#[test]
fn init_config_matches_golden_files() {
    for (api, version) in VERSIONS {
        check(&format!("init-{api}.yaml"), render_init(&init(version)));
    }
}

#[test]
fn worker_join_config_matches_golden_files() {
    for (api, version) in VERSIONS {
        check(&format!("join-worker-{api}.yaml"), render_join(&join_worker(version)));
    }
}

#[test]
fn control_plane_join_config_matches_golden_files() {
    for (api, version) in VERSIONS {
        check(&format!("join-control-plane-{api}.yaml"), render_join(&join_control_plane(version)));
    }
}

#[test]
fn join_command_run_in_a_posix_shell_pipes_the_rendered_config_to_kubeadm() {
    let mut inputs = join_control_plane("v1.36.2");
    inputs.node.kubelet_args.push(("note".into(), r"it's \n and $HOME".into()));
    let line = render_join_command(&inputs).unwrap();
    // Use a real shell, with kubeadm stubbed by a function that prints its input.
    let script = format!("kubeadm() {{ echo \"$@\" >&2; cat \"$3\"; }}\n{}", line.expose());
    let shell = std::process::Command::new("sh").arg("-c").arg(script).output().unwrap();
    assert!(String::from_utf8_lossy(&shell.stderr).starts_with("join --config /dev/stdin"));
    let read: Value = serde_json::from_slice(&shell.stdout).unwrap();
    let file: Value = serde_saphyr::from_str(render_join(&inputs).unwrap().file.expose()).unwrap();
    assert_eq!(read, file);
}
