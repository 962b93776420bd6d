//! Caches what a binary prints about itself. Each start of kubeadm, the kubelet or kubectl costs about
//! 0.1 s of CPU time, and the preflight checks run several times during a join.

use std::collections::HashMap;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use super::{Call, Output};

type Command = (&'static str, Vec<String>);

/// The latest successful output of each command, with the stamp of the binary that printed it.
#[derive(Debug, Clone, Default)]
pub(super) struct OutputCache(Arc<Mutex<HashMap<Command, (u64, Output)>>>);

impl OutputCache {
    /// Returns the cached output of `call` if its binary still has this `stamp`. Otherwise calls `run`.
    pub(super) async fn get_or_run<F: Future<Output = std::io::Result<Output>>>(
        &self,
        call: Call,
        stamp: u64,
        run: impl FnOnce(Call) -> F,
    ) -> std::io::Result<Output> {
        let entries = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let command = (call.program, call.arguments.clone());
        if let Some((_, output)) = entries().get(&command).filter(|(cached, _)| *cached == stamp) {
            return Ok(output.clone());
        }
        let output = run(call).await?;
        if output.succeeded() {
            entries().insert(command, (stamp, output.clone()));
        }
        Ok(output)
    }
}

/// Checks whether the executable at `path` is the program itself. A script, or a link to a launcher
/// with another name, such as `snap`, can run a new version without changing.
pub(super) fn is_cacheable(path: &Path) -> bool {
    let mut magic = [0; 4];
    File::open(path).and_then(|mut file| file.read_exact(&mut magic)).is_ok()
        && magic == *b"\x7fELF"
        && path.canonicalize().is_ok_and(|target| target.file_name() == path.file_name())
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::time::Duration;

    use tokio_util::sync::CancellationToken;

    use crate::host::machine::RealHost;
    use crate::host::{Call, Host as _};

    #[tokio::test]
    async fn output_is_reused_until_the_binary_is_replaced_and_never_for_a_launcher() {
        let dir = tempfile::tempdir().unwrap();
        let host = RealHost::new("/".into(), dir.path().to_str().unwrap(), String::new());
        let (binary, input) = (dir.path().join("cat"), dir.path().join("input"));
        let print = async |program, content: &str| {
            fs::write(&input, content).unwrap();
            let (arguments, limit) = (vec![input.display().to_string()], Duration::from_secs(60));
            let call = Call { program, arguments, stdin: None, limit, stop: CancellationToken::new() };
            host.run_cached(call).await.unwrap().stdout.concat()
        };
        // Another process writes the binary, because a test thread that forks would keep it open for writing.
        let install = || std::process::Command::new("install").arg("/bin/cat").arg(&binary).status().unwrap();
        assert!(install().success());
        assert_eq!([print("cat", "1").await, print("cat", "2").await], ["1", "1"]);
        fs::rename(&binary, dir.path().join("old")).unwrap();
        assert!(install().success());
        assert_eq!(print("cat", "3").await, "3");
        std::os::unix::fs::symlink(&binary, dir.path().join("launched")).unwrap();
        assert_eq!([print("launched", "4").await, print("launched", "5").await], ["4", "5"]);
    }
}
