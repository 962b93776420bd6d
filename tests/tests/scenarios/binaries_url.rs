//! Tests `--binaries-url` against a real HTTPS server. The lab's `upgrade-blockers.sh` tests the machines' downloads.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use muster_tests::repository::root;
use muster_tests::{ClusterFile, Fleet, Output, WebCa};
use sha2::{Digest as _, Sha256};
use tempfile::TempDir;

use crate::maintenance::form_cluster;

const PROGRAMS: [&str; 3] = ["kubeadm", "kubelet", "kubectl"];
const ARCH: &str = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };

/// An HTTPS server with the checksums of 1.37.0 and 1.38.0.
struct Site {
    directory: TempDir,
    server: Child,
    template: String,
}

fn checksum(version: &str, name: &str) -> String {
    hex::encode(Sha256::digest(format!("{name} {version}")))
}

impl Site {
    /// Starts a server on 127.0.0.1, with a certificate for `name`.
    fn start(authority: &WebCa, name: &str) -> Result<Self> {
        let directory = tempfile::tempdir()?;
        let [certificate, key, log] = ["crt", "key", "log"].map(|file| directory.path().join(file));
        authority.certify(name, &certificate, &key)?;
        let mut command = Command::new(root().join("tests/lab/fixtures/https-files.py"));
        command.args(["127.0.0.1", "0"]).arg(directory.path()).args([certificate, key]);
        let server = command.stdout(Stdio::piped()).stderr(File::create(&log)?).spawn()?;
        let mut site = Self { directory, server, template: String::new() };
        let mut port = String::new();
        BufReader::new(site.server.stdout.take().context("no output")?).read_line(&mut port)?;
        ensure!(!port.is_empty(), "the server did not start: {}", fs::read_to_string(&log)?);
        site.template = format!("https://127.0.0.1:{}/v{{version}}-{{arch}}-{{name}}", port.trim());
        for version in ["1.37.0", "1.38.0"] {
            for program in PROGRAMS {
                fs::write(site.file(version, &format!("{program}.sha256")), checksum(version, program))?;
            }
        }
        Ok(site)
    }

    fn file(&self, version: &str, name: &str) -> PathBuf {
        self.directory.path().join(format!("v{version}-{ARCH}-{name}"))
    }

    fn requests(&self) -> Result<usize> {
        Ok(fs::read_to_string(self.directory.path().join("log"))?.matches("\"GET ").count())
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        // The server may have ended already.
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}

/// Creates a CA that the curl of the fleet's CLI trusts.
fn trusted_ca(fleet: &Fleet) -> Result<WebCa> {
    let (authority, home) = (WebCa::new()?, fleet.servers[0].home());
    fs::write(home.join("web-ca.crt"), authority.pem()?)?;
    fs::write(home.join(".curlrc"), format!("cacert = \"{}\"\n", home.join("web-ca.crt").display()))?;
    Ok(authority)
}

fn upgrade(fleet: &Fleet, template: &str, options: &[&str]) -> Result<Output> {
    fleet.muster(&[&["cluster", "upgrade", "prod", "--binaries-url", template], options].concat())
}

fn lists_checksums(plan: &str, version: &str) -> bool {
    PROGRAMS.iter().all(|name| plan.contains(&format!("sha256:{}  https://", checksum(version, name))))
}

#[test]
#[ignore = "e2e: slow"]
fn plans_show_the_published_checksums_of_each_version_and_fetch_them_once_for_all_clusters() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let site = Site::start(&trusted_ca(&fleet)?, "127.0.0.1")?;
    let (mut files, mut machines) = (Vec::new(), Vec::new());
    for (cluster, node) in [("prod", "cp1"), ("test", "cp2")] {
        let file = ClusterFile::new(cluster).pool("cp", "control-plane", "bound", &[node]);
        let mut machine = fleet.machine(node)?;
        machine.paste(&file.apply(&fleet.servers[0])?[0].line, "")?;
        machines.push(machine);
        fleet.run_ok(&["wait", &format!("cluster/{cluster}"), "--for", "control-planes=1", "--timeout", "2m"])?;
        let path = fleet.servers[0].home().join(format!("{cluster}-next.yaml"));
        fs::write(&path, file.text().replace("v1.36.2", "v1.37.0"))?;
        files.push(path.display().to_string());
    }
    let apply = ["cluster", "apply", "-f", &files[0], "-f", &files[1], "--dry-run", "--binaries-url", &site.template];
    let both = fleet.muster(&apply)?;
    let plans = format!("{}{}", both.stdout, both.stderr);
    ensure!(both.code == 0 && plans.matches(&checksum("1.37.0", "kubelet")).count() == 2, "{both:?}");
    ensure!(site.requests()? == PROGRAMS.len(), "{} requests", site.requests()?);

    let two_steps = upgrade(&fleet, &site.template, &["--via", "v1.37.0", "--to", "v1.38.0", "--dry-run"])?;
    ensure!(["1.37.0", "1.38.0"].iter().all(|it| lists_checksums(&two_steps.stdout, it)), "{two_steps:?}");

    let before = site.requests()?;
    let done = upgrade(&fleet, &site.template, &["--to", "v1.37.0", "--yes", "--timeout", "2m"])?;
    ensure!(done.code == 0 && lists_checksums(&done.stderr, "1.37.0"), "{done:?}");
    ensure!(site.requests()? == before + PROGRAMS.len(), "the upgrade must use the checksums of its plan");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn upgrade_does_not_start_without_verified_checksums() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let _machines = form_cluster(&fleet, &["cp1"], &["w1"], 0)?;
    let authority = trusted_ca(&fleet)?;
    let fails = |template: &str, cause: &str| -> Result<()> {
        let refused = upgrade(&fleet, template, &["--to", "v1.37.0", "--yes", "--no-wait"])?;
        ensure!(refused.code != 0 && refused.stderr.contains(cause), "expected {cause:?}: {refused:?}");
        Ok(())
    };
    // curl's exit code 60 means that it cannot verify the certificate.
    for impostor in [Site::start(&WebCa::new()?, "127.0.0.1")?, Site::start(&authority, "other.example")?] {
        fails(&impostor.template, "curl: (60)")?;
        ensure!(impostor.requests()? == 0);
    }
    let site = Site::start(&authority, "127.0.0.1")?;
    fails(&site.template.replace("https:", "http:"), "must use HTTPS")?;
    let published = site.file("1.37.0", "kubelet.sha256");
    for malformed in ["", "<html>Sign in</html>", &checksum("1.37.0", "kubelet")[1..]] {
        fs::write(&published, malformed)?;
        fails(&site.template, "kubelet.sha256 has no SHA-256")?;
    }
    fs::remove_file(&published)?;
    fails(&site.template, "error: 404")?;
    // Exit code 1 means that the protocol is disabled, so no connection was tried.
    fs::write(site.file("1.37.0", "kubelet.sha256.location"), "http://127.0.0.1:1/kubelet.sha256")?;
    fails(&site.template, "curl: (1)")?;
    ensure!(!fleet.run_ok(&["get", "operations"])?.contains("upgrade"));
    Ok(())
}
