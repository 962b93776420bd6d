//! Tests against the real apt and rpm of Debian 12 and 13, which are beside `K8S_LAB`. Requires root.
//!
//! These have apt 2.6 with GnuPG and apt 3 with Sequoia, and rpm with its own OpenPGP parser and with Sequoia.

use std::process::Command;

use muster_model::enums::{OsUpdates, SoftwareSource};
use muster_model::maintenance::patch::Package;
use muster_model::release::repository::{PackageRepository, SigningKey};
use rustix::fs::{FlockOperation, fcntl_lock};

use super::*;
use crate::host::RealHost;
use crate::jobs::os_updates::Packages;
use crate::jobs::update::packages::Manager;

const RELEASES: [&str; 2] = ["bookworm", "trixie"];

/// A copy of a root file system, with a signing key.
struct Machine {
    release: &'static str,
    root: tempfile::TempDir,
    kubeadm: Kubeadm,
    job: Job,
    reporter: JobReporter,
}

fn message<T>(outcome: Result<T, JobResult>) -> String {
    match outcome {
        Err(JobResult::Failed(failure)) => failure.message,
        Err(_) => panic!("the job stopped without being cancelled"),
        Ok(_) => String::new(),
    }
}

impl Machine {
    fn new(release: &'static str) -> Self {
        let managers = crate::lab_program("../../managers");
        let root = tempfile::tempdir_in(&managers).unwrap();
        // Nothing writes to the linked files in /usr.
        let copy = r#"chmod 755 "$1"; cp -al usr "$1"; cp -a bin sbin lib lib64 dev etc root run tmp var "$1"; mkdir "$1/fixtures""#;
        let mut shell = Command::new("sh");
        assert!(
            shell
                .args(["-ec", copy, "sh"])
                .arg(root.path())
                .current_dir(managers.join(release))
                .status()
                .unwrap()
                .success()
        );
        let kubeadm = Kubeadm::new(Arc::new(RealHost::new(root.path().to_owned(), "/usr/bin", String::new())));
        let job = mk_job(PrepareUpdate, JobArgument::None, Payload::default());
        let reporter = JobReporter::new(job.key.clone(), tokio::sync::mpsc::channel(1).0);
        let machine = Self { release, root, kubeadm, job, reporter };
        machine.shell("create_key; rm -f /etc/apt/sources.list.d/*; : >/etc/apt/sources.list");
        machine
    }

    /// Runs commands that must succeed, and returns their output. No gpg-agent outlives their PID namespace.
    fn shell(&self, commands: &str) -> String {
        let script = format!("{}\ncd /fixtures\n{commands}", include_str!("package_managers.sh"));
        let mut shell = Command::new("unshare");
        shell.args(["--pid", "--fork", "chroot"]).arg(self.root.path()).args(["bash", "-euc", &script]);
        let output = shell.env_remove("TMPDIR").output().unwrap();
        assert!(output.status.success(), "{}: {commands}: {}", self.release, String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    /// Returns an upgrade from a repository in /fixtures, with the copies of the key that `keys` names.
    fn upgrade(&self, repository: &str, keys: &str) -> Upgrade<'_> {
        self.shell(&format!("cat {keys} >key"));
        let signing_key = Some(SigningKey { url: "/fixtures/key".to_owned(), sha256: String::new() });
        let target = Target {
            version: NEW.to_owned(),
            software: Some(SoftwareSource::Packages),
            package_repository: Some(PackageRepository { url: format!("file:///fixtures/{repository}"), signing_key }),
            ..Target::default()
        };
        Upgrade::new(&self.kubeadm, &self.job, &self.reporter, target)
    }

    /// Returns the error of a check for kubeadm's package, or an empty string.
    async fn check(&self, repository: &str, keys: &str) -> String {
        message(Box::pin(self.upgrade(repository, keys).check_packages(&[binaries::KUBEADM])).await)
    }

    fn packages(&self) -> Packages<'_> {
        Packages::new(self.kubeadm.host.as_ref(), &self.job.stop, &self.reporter).unwrap()
    }

    /// Returns the versions that a canary would install.
    async fn updates(&self) -> Vec<String> {
        let resolved = Box::pin(self.packages().resolve(OsUpdates::All)).await.unwrap();
        resolved.into_iter().map(|package| package.version).collect()
    }
}

#[tokio::test]
#[ignore = "e2e: needs root, apt and rpm"]
async fn rpm_gets_the_extended_copy_of_a_key_and_never_loses_it() {
    for machine in RELEASES.map(Machine::new) {
        machine.shell("signed_rpm; gpg_at now --export >extended.gpg");
        let stored = || machine.shell("rpm --query gpg-pubkey --queryformat '%{DESCRIPTION}' | gpg_at now --show-keys");
        let import = async |keys| {
            Box::pin(machine.upgrade("rpm", keys).configure_repository(Manager::Dnf("dnf"))).await.unwrap();
            assert!(stored().contains("[expires: ") && !stored().contains("[expired: "), "{keys}: {}", stored());
            machine.shell("rpm --checksig signed.rpm");
        };
        for keys in ["extended.asc", "extended.gpg", "expired.asc extended.asc"] {
            machine.shell("rpm --erase --allmatches gpg-pubkey || true; rpm --import expired.asc");
            assert!(stored().contains("[expired: "));
            import(keys).await;
        }
        import("expired.asc").await;
    }
}

#[tokio::test]
#[ignore = "e2e: needs root, apt and rpm"]
async fn apt_accepts_old_and_new_repositories_with_both_copies_of_an_extended_key() {
    for machine in RELEASES.map(Machine::new) {
        machine.shell("deb old kubeadm 1.34.3-1.1; cp -r old new; publish old '-50 days'; publish new '-1 day'");
        // apt 3 wants the copy from the time of the signature, and apt 2.6 one that is valid now.
        let refused =
            machine.check("old", if machine.release == "trixie" { "extended.asc" } else { "expired.asc" }).await;
        assert!(refused.contains("signingKey") && refused.contains("both copies"), "{}: {refused}", machine.release);
        for keys in ["expired.asc extended.asc", "extended.asc expired.asc"] {
            for repository in ["old", "new"] {
                assert_eq!(machine.check(repository, keys).await, "", "{}: {repository}, {keys}", machine.release);
            }
        }
        let refused = machine.check("new", "expired.asc").await;
        assert!(refused.contains("both copies"), "{}, with earlier lists: {refused}", machine.release);
        let absent = machine.check("absent", "extended.asc").await;
        assert!(absent.contains("packageRepository") && !absent.contains("both copies"), "{absent}");
    }
}

#[tokio::test]
#[ignore = "e2e: needs root, apt and rpm"]
async fn held_dependency_is_named() {
    for machine in RELEASES.map(Machine::new) {
        machine.shell(
            "deb own cri-tools 1; deb own kubeadm 1.33.4-1.1; dpkg --install own/*; apt-mark hold cri-tools kubeadm
             deb new cri-tools 2; deb new kubeadm 1.34.3-1.1 'Depends: cri-tools (>= 2)'; publish new '-1 day'",
        );
        let refused = machine.check("new", "extended.asc").await;
        assert!(refused.ends_with("run `apt-mark unhold cri-tools`"), "{}: {refused}", machine.release);
        machine.shell("apt-mark unhold cri-tools");
        assert_eq!(machine.check("new", "extended.asc").await, "");
    }
}

#[tokio::test]
#[ignore = "e2e: needs root, apt and rpm"]
async fn list_update_and_hold_wait_for_their_locks() {
    for machine in RELEASES.map(Machine::new) {
        machine.shell("deb own kubeadm 1; deb own kubelet 1; deb own kubectl 1; dpkg --install own/*");
        machine.shell("publish own '-1 day'; use_repository own");
        let (upgrade, packages) = (machine.upgrade("own", "extended.asc"), machine.packages());
        let locks = ["var/lib/apt/lists/lock", "var/lib/dpkg/lock-frontend"].map(|path| {
            let file = std::fs::File::create(machine.root.path().join(path)).unwrap();
            fcntl_lock(&file, FlockOperation::LockExclusive).unwrap();
            file
        });
        let (mut refresh, mut hold) = (Box::pin(packages.refresh()), Box::pin(upgrade.hold_packages()));
        tokio::select! {
            outcome = &mut refresh => panic!("the update has not waited: {outcome:?}"),
            outcome = &mut hold => panic!("the hold has not waited: {outcome:?}"),
            () = sleep(Duration::from_secs(4)) => drop(locks),
        }
        assert_eq!(tokio::join!(refresh, hold), (Ok(()), Ok(())));
        assert_eq!(machine.shell("apt-mark showhold"), "kubeadm\nkubectl\nkubelet");
    }
}

#[tokio::test]
#[ignore = "e2e: needs root, apt and rpm"]
async fn version_is_withdrawn_only_by_an_index_with_a_newer_date() {
    for machine in RELEASES.map(Machine::new) {
        machine.shell(
            "deb own tool 1; dpkg --install own/*; publish own '-3 days'; cp -r own earlier
             deb own tool 2; publish own '-2 days'; use_repository own",
        );
        assert_eq!(machine.updates().await, ["2"]);
        machine.shell("rm -r own; cp -r earlier own");
        assert_eq!(machine.updates().await, ["2"], "the manual's warning is outdated");
        machine.shell("publish own '-1 day'");
        assert!(machine.updates().await.is_empty());
    }
}

#[tokio::test]
#[ignore = "e2e: needs root, apt and rpm"]
async fn phased_update_is_deferred_only_by_the_canary() {
    for machine in RELEASES.map(Machine::new) {
        machine.shell(
            "deb own tool 1; dpkg --install own/*; deb own tool 2 'Phased-Update-Percentage: 0'; publish own '-1 day'
             use_repository own; echo 'APT::Machine-ID \"1\"; Dir::Bin::ischroot \"/bin/false\";' >/etc/apt/apt.conf.d/machine",
        );
        assert!(machine.updates().await.is_empty(), "{}", machine.release);
        let of_canary = [Package::parse("tool:all=2").unwrap()];
        assert_eq!(Box::pin(machine.packages().download(&of_canary)).await.unwrap(), of_canary);
    }
}
