//! Runs the job with the real tools on loop devices. Only sysfs is made up, because loop devices
//! are never candidates. mdadm is a script, because many kernels for CI lack MD;
//! tests/lab/features/network-boot/real-rack.sh runs the real one.

use std::fs::{self, File};
use std::os::unix::fs::{FileExt, PermissionsExt, symlink};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use muster_model::install::OsInstall;
use muster_model::install::disk::DiskSelector;
use muster_model::maintenance::upgrade::NamedFile;
use sha2::{Digest as _, Sha256};
use tokio_util::sync::CancellationToken;

use super::*;
use crate::facts::disks::tests::{add_disk, write};
use crate::host::RealHost;
use crate::identity::Identity;
use crate::instruction::{JobKind, Key, Mode, Payload};
use crate::report::Failure;
use crate::settings::Settings;

const DISK_BYTES: u64 = 16 << 20;
const ROOT_AT: u64 = 2 << 20;
const ROOT_UUID: &str = "11111111-2222-4333-8444-555555555555";
const ESP_PARTUUID: &str = "aaaaaaaa-2222-4333-8444-555555555555";
/// The number of steps that write to the disk.
const STEPS: usize = 9;
/// The same for a mirror, which adds the copy, the array and another first sector.
const MIRROR_STEPS: usize = STEPS + 3;
/// The serial numbers that select a mirror.
const BOTH: &str = "A,B";

/// Records the offset and size of each member of an array, and holds the members until it is stopped.
const MDADM: &str = r#"#!/bin/sh -e
cd "$(dirname "$0")/.."
[ "$*" != '--stop /dev/md127' ] || exec rm -r sys/block/loop*
for member; do
  case $member in /dev/loop*) ;; *) continue ;; esac
  mkdir -p "sys/block/${member#/dev/}/holders/md127"
  losetup --noheadings --raw --output OFFSET,SIZELIMIT "$member"
done >members
"#;

/// Builds an image of 9 MiB, whose boot loader entry has the kernel arguments in `$1`.
const BUILD_IMAGE: &str = r#"
mkdir -p tree/etc tree/usr/lib/systemd tree/usr/local/sbin
touch tree/usr/lib/systemd/systemd tree/usr/local/sbin/boot-mirror
printf 'UUID=%s / ext4\nPARTUUID=%s /boot/efi vfat\n' $2 $3 >tree/etc/fstab
echo "options $1" >debian-6.12.conf
truncate -s 9M raw
printf 'label: gpt\nstart=1MiB, size=1MiB, type=uefi, uuid=%s\nsize=6MiB, name="my root"\n' $3 | sfdisk -q --no-tell-kernel raw
mformat -i raw@@1M -T 2048 -h 1 -s 32 ::
mmd -i raw@@1M ::/loader ::/loader/entries
mcopy -i raw@@1M debian-6.12.conf ::/loader/entries/
mkfs.ext4 -q -F -U $2 -E offset=2097152,nodiscard -d tree raw 6M
zstd -q raw
"#;

/// A machine that runs from memory, with the empty disk `sda` (ID `A`) and `sdb` (ID `B`), which
/// has data.
struct Rig {
    dir: tempfile::TempDir,
    host: RealHost,
    state_dir: PathBuf,
    root_ca: Vec<u8>,
    loops: Vec<String>,
}

impl Rig {
    fn new() -> Self {
        Self::with_kernel_arguments(&format!("root=UUID={ROOT_UUID}"))
    }

    fn with_kernel_arguments(arguments: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let root_ca = rcgen::generate_simple_self_signed(["root".to_owned()]).unwrap().cert.der().to_vec();
        write(&dir.path().join("bin/mdadm"), MDADM);
        let host = RealHost::new("/".into(), dir.path().join("bin").to_str().unwrap(), String::new());
        let state_dir = dir.path().join("state");
        let mut rig = Self { dir, host, state_dir, root_ca, loops: Vec::new() };
        rig.sh(&format!("set -- '{arguments}' {ROOT_UUID} {ESP_PARTUUID}\n{BUILD_IMAGE}"));
        rig.sh("mkdir -p dev sys/firmware/efi && echo binary >agent && chmod +x bin/mdadm");
        let sectors = (DISK_BYTES / 512).to_string();
        for (name, serial) in [("sda", "A"), ("sdb", "B")] {
            let device = rig.sh(&format!("truncate -s {DISK_BYTES} {name} && losetup --find --show {name}"));
            symlink(&device, rig.path("dev").join(name)).unwrap();
            rig.loops.push(device);
            let attributes = [("size", sectors.as_str()), ("serial", serial), ("queue/logical_block_size", "512")];
            add_disk(rig.dir.path(), name, &attributes);
        }
        rig.sh("mkfs.ext4 -q dev/sdb");
        write(&rig.path("sys/class/dmi/id/product_serial"), "CZ20A\n");
        write(&rig.path("proc/sys/kernel/hostname"), "rack7-3\n");
        rig.boot();
        let keyring = Keyring::open(&rig.state_dir).unwrap();
        keyring.key(1).and(keyring.sealing(1)).unwrap();
        keyring.save_identity(&rig.identity()).unwrap();
        fs::write(rig.state_dir.join("journal.json"), "journal").unwrap();
        rig
    }

    fn identity(&self) -> Identity {
        Identity::new("node-1", "fleet-1", 1, 1, &[], &self.root_ca)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn try_sh(&self, script: &str) -> std::process::Output {
        let mut command = Command::new("sh");
        command.args(["-ec", script]).current_dir(self.dir.path()).env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
        command.output().unwrap()
    }

    fn sh(&self, script: &str) -> String {
        let output = self.try_sh(script);
        assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    fn unmount_all(&self) {
        self.try_sh(
            "umount state/os-install/root mnt || true
             for disk in dev/*; do losetup -n -O NAME -j $disk | xargs -r losetup -d; done",
        );
    }

    /// Starts the machine from the network: only the settings exist, and the image's download is
    /// done.
    fn boot(&self) {
        self.unmount_all();
        self.sh("rm -rf state && mkdir -p state/os-install && cp raw.zst state/os-install/disk.raw.zst");
        let servers = vec!["boot.example.org".parse().unwrap()];
        let mut settings = Settings::new(servers, self.identity().pin().unwrap(), self.state_dir.clone());
        settings.device_key.tpm = Some("/dev/tpmrm0".into());
        settings.save().unwrap();
    }

    async fn cut_power(&self) {
        self.boot();
        self.installer().recover().await;
    }

    fn installer(&self) -> Installer<'_> {
        let (root, program) = (self.dir.path().to_owned(), self.path("agent"));
        Installer { host: &self.host, root, state_dir: &self.state_dir, program, runs_from_memory: true }
    }

    fn job(&self, step: &str, serial: &str, wipe: &str) -> Job {
        let content = fs::read(self.path("raw.zst")).unwrap();
        let input = OsInstall {
            image: NamedFile { sha256: hex::encode(Sha256::digest(content)), ..NamedFile::default() },
            disk: DiskSelector { serial: serial.to_owned(), ..DiskSelector::default() },
            mirror: serial == BOTH,
            wipe: wipe.split(' ').map(str::to_owned).collect(),
        };
        mk_job(step, input, &self.state_dir)
    }

    async fn install(&self, step: &str, serial: &str, wipe: &str) -> Result<String, String> {
        let job = self.job(step, serial, wipe);
        Box::pin(self.installer().install(&job, &mk_reporter(&job))).await.map_err(|result| format!("{result:?}"))
    }

    /// Runs the first `steps` steps of `job-1`, and then stops without any cleanup.
    async fn interrupt_after(&self, steps: usize, serial: &str, wipe: &str) {
        let (installer, job, begun) = (self.installer(), self.job("job-1", serial, wipe), AtomicUsize::new(0));
        let reporter = mk_reporter(&job);
        let (installation, _) = Box::pin(installer.prepare(&job, &reporter)).await.unwrap();
        let on_step =
            |_: &str| if begun.fetch_add(1, Ordering::Relaxed) == steps { Err(JobResult::Stopped) } else { Ok(()) };
        let mut result = Box::pin(installer.write(&installation, &job, &reporter, &on_step)).await;
        if result.is_ok() {
            result = Box::pin(installer.make_bootable(&installation, &on_step)).await;
        }
        let all = if serial == BOTH { MIRROR_STEPS } else { STEPS };
        assert_eq!(result, if steps < all { Err(JobResult::Stopped) } else { Ok(()) }, "after {steps} steps");
    }

    fn content(&self, disk: &str) -> Vec<u8> {
        fs::read(self.path("dev").join(disk)).unwrap()
    }

    fn overwrite(&self, disk: &str, offset: u64, bytes: &[u8]) {
        File::options().write(true).open(self.path("dev").join(disk)).unwrap().write_all_at(bytes, offset).unwrap();
    }

    fn is_bootable(&self, disk: &str) -> bool {
        self.try_sh(&format!("blkid -p -s PTTYPE -o value dev/{disk}")).stdout == b"gpt\n"
    }

    fn keys(&self) -> Vec<u8> {
        record::pack(&self.state_dir).unwrap().to_vec()
    }

    /// Checks that `disk` holds a valid system with the identity `keys`, and mounts it at `mnt`.
    fn assert_installed(&self, disk: &str, keys: &[u8]) {
        assert!(self.is_bootable(disk));
        let verified = self.sh(&format!("sfdisk --verify dev/{disk} 2>&1"));
        assert!(verified.contains("No errors detected") && !verified.contains("GPT"), "{verified}");
        assert_eq!(self.sh(&format!("losetup -j dev/{disk}")), "");
        self.sh(&format!(
            "e2fsck -fn 'dev/{disk}?offset={ROOT_AT}' && mkdir -p mnt && mount -o loop,offset={ROOT_AT} dev/{disk} mnt"
        ));
        assert!(*record::pack(&self.path("mnt/var/lib/muster-agent")).unwrap() == keys);
    }

    /// Checks that both disks hold the same system in partitions of their own, which fill them.
    fn assert_mirrored(&self, keys: &[u8]) {
        let (start, size) = (ROOT_AT, DISK_BYTES - ROOT_AT - (1 << 20));
        self.sh(&format!("cmp -i 1M -n {} dev/sda dev/sdb && ! ls -d sys/block/loop*", 7 << 20));
        assert_eq!(self.sh("cat members"), format!("{start} {size}\n{start} {size}"));
        for disk in ["sda", "sdb"] {
            assert_eq!(self.sh(&format!("partx -gbo SIZE -n 2 - dev/{disk}")), size.to_string());
            self.assert_installed(disk, keys);
            self.unmount_all();
        }
        let ids = self.sh("for disk in dev/*; do sfdisk --disk-id $disk; partx -go UUID - $disk; done | sort -u");
        assert_eq!(ids.lines().count(), 6, "{ids}");
    }

    /// Asserts that the job fails with `expected` in its message, and changes no disk.
    async fn assert_refused(&self, serial: &str, wipe: &str, expected: &str) {
        let before = ["sda", "sdb"].map(|disk| self.content(disk));
        let error = self.install("job-9", serial, wipe).await.unwrap_err();
        assert!(error.contains(expected), "{error}");
        assert!(before == ["sda", "sdb"].map(|disk| self.content(disk)), "{error}");
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        self.unmount_all();
        self.try_sh(&format!("losetup -d {}", self.loops.join(" ")));
    }
}

fn mk_job(step: &str, input: OsInstall, state_dir: &Path) -> Job {
    Job {
        key: Key { attempt: 1, step: step.to_owned() },
        kind: JobKind::InstallOs,
        mode: Mode::Fresh,
        node_name: "w1".to_owned(),
        kubernetes_version: String::new(),
        payload: Payload::default(),
        argument: JobArgument::OsInstall(Box::new(input)),
        config_path: None,
        limit: None,
        state_dir: state_dir.to_owned(),
        stop: CancellationToken::new(),
    }
}

fn mk_reporter(job: &Job) -> JobReporter {
    JobReporter::new(job.key.clone(), tokio::sync::mpsc::channel(1).0)
}

#[tokio::test]
async fn cluster_member_is_refused() {
    for trace in ["var/lib/etcd/member/wal", "etc/kubernetes/kubelet.conf"] {
        let root = tempfile::tempdir().unwrap();
        write(&root.path().join(trace), "");
        let kubeadm = Kubeadm::new(Arc::new(RealHost::new(root.path().to_owned(), "", String::new())));
        let job = mk_job("job-1", OsInstall::default(), root.path());
        let reporter = mk_reporter(&job);
        let result = Box::pin(kubeadm.execute(job, &reporter)).await;
        assert!(matches!(result, JobResult::Failed(Failure { cause: Cause::AlreadyJoined, .. })), "{result:?}");
    }
}

#[tokio::test]
#[ignore = "e2e: needs root and loop devices"]
async fn empty_disk_gets_the_system_the_agent_and_its_identity_and_is_data_afterwards() {
    let rig = Rig::new();
    let (keys, other_disk) = (rig.keys(), rig.content("sdb"));
    rig.install("job-1", "A", "").await.unwrap();
    assert_eq!(Stage::load(&rig.state_dir), Some(Stage::Written));
    assert!(!rig.installer().release_key().unwrap());
    rig.assert_installed("sda", &keys);

    let read = |path: &str| fs::read_to_string(rig.path("mnt").join(path)).unwrap();
    let mode = |path: &str| fs::metadata(rig.path("mnt").join(path)).unwrap().permissions().mode() & 0o777;
    assert_eq!(["usr/local/bin/muster-agent", "etc/hostname"].map(read), ["binary\n", "rack7-3\n"]);
    assert_eq!(read("var/lib/muster-agent/journal.json"), "journal");
    assert_eq!(["var/lib/muster-agent", "var/lib/muster-agent/identity-1.key"].map(mode), [0o700, 0o600]);
    assert!(rig.path("mnt/etc/systemd/system/multi-user.target.wants/muster-agent.service").is_symlink());
    let settings = read("etc/muster/agent.toml");
    assert!(settings.contains("boot.example.org") && settings.contains("sha256:") && !settings.contains("tpm"));

    let root = rig.sh(&format!("blkid -p -O {ROOT_AT} -s UUID -o value dev/sda"));
    let esp = rig.sh("sfdisk --part-uuid dev/sda 1").to_lowercase();
    assert!(root != ROOT_UUID && esp != ESP_PARTUUID);
    assert_ne!(rig.sh("sfdisk --disk-id dev/sda"), rig.sh("sfdisk --disk-id raw"));
    assert_eq!(rig.sh("sfdisk --part-label dev/sda 2"), "my root");
    assert_eq!(read("etc/fstab"), format!("UUID={root} / ext4\nPARTUUID={esp} /boot/efi vfat\n"));
    assert_eq!(rig.sh("mtype -i dev/sda@@1M ::/loader/entries/debian-6.12.conf"), format!("options root=UUID={root}"));

    // The installed system starts while the job is still open.
    let state_dir = rig.path("mnt/var/lib/muster-agent");
    let installed = Installer { state_dir: &state_dir, runs_from_memory: false, ..rig.installer() };
    installed.recover().await;
    assert_eq!(Stage::load(&state_dir), Some(Stage::Booted));
    let job = rig.job("job-1", "A", "");
    Box::pin(installed.install(&job, &mk_reporter(&job))).await.unwrap();
    assert!(installed.release_key().unwrap());
    assert!(rig.content("sda")[32 << 10..1 << 20] == vec![0; (1 << 20) - (32 << 10)], "the record is erased");

    rig.cut_power().await;
    assert_eq!(rig.keys(), b"");
    rig.assert_refused("A", "", "muster node wipe-disk w1 A").await;
    assert!(rig.content("sdb") == other_disk);
}

#[tokio::test]
#[ignore = "e2e: needs root and loop devices"]
async fn disk_with_data_is_overwritten_only_with_consent_for_that_disk() {
    let rig = Rig::new();
    rig.assert_refused("", "B", "2 disks match").await;
    rig.assert_refused("B", "", "(signatures: ext4). To destroy the data, run `muster node wipe-disk w1 B`").await;
    rig.assert_refused("B", "A", "muster node wipe-disk w1 B").await;
    for offset in [0, 3 << 20, DISK_BYTES - 1] {
        rig.overwrite("sda", offset, &[1]);
        rig.assert_refused("A", "B", "its start or end is not zero").await;
        rig.overwrite("sda", offset, &[0]);
    }
    // sysfs does not show these users.
    rig.sh("mkdir mnt && mount -o ro dev/sdb mnt");
    rig.assert_refused("B", "B", "exclusively").await;
    rig.sh("umount mnt && losetup -f dev/sdb");
    rig.assert_refused("B", "B", "is in use by /dev/loop").await;
    rig.unmount_all();

    let set = |attribute: &str, value| write(&rig.path("sys/block").join(attribute), value);
    set("sdb/queue/logical_block_size", "4096");
    rig.assert_refused("B", "B", "sectors of 4096 bytes").await;
    set("sdb/queue/logical_block_size", "512");
    set("sda/serial", "B");
    set("sda/ro", "1");
    for consent in ["B", ""] {
        rig.assert_refused("B", consent, "no unique WWID or serial number").await;
    }
    set("sda/serial", "A");

    rig.install("job-1", "B", "B").await.unwrap();
    rig.assert_installed("sdb", &rig.keys());
    assert!(rig.content("sda") == vec![0; 16 << 20]);
}

#[tokio::test]
#[ignore = "e2e: needs root and loop devices"]
async fn damaged_or_unsuitable_image_changes_no_disk() {
    let rig = Rig::new();
    rig.overwrite("sda", 0, &[1]);
    rig.sh("echo damage >>state/os-install/disk.raw.zst");
    rig.assert_refused("A", "A", "cannot download").await;
    for (edit, expected) in [
        ("cp raw whole && truncate -s 4M raw", "the image is truncated"),
        ("mv whole raw && sfdisk -q --no-tell-kernel --delete raw 1", "needs an EFI system partition"),
        (
            "truncate -s 20M raw && echo 'label: gpt\n,1M,U\n,1M' | sfdisk -q --no-tell-kernel raw",
            "the image needs 20.9 MB",
        ),
        ("head -c 2M /dev/zero >raw", "has no GPT"),
    ] {
        rig.sh(&format!("{edit} && zstd -qf raw && cp raw.zst state/os-install/disk.raw.zst"));
        rig.assert_refused("A", "A", expected).await;
    }
}

#[tokio::test]
#[ignore = "e2e: needs root and loop devices"]
async fn image_that_finds_its_root_by_label_keeps_its_uuids() {
    let rig = Rig::with_kernel_arguments("root=LABEL=root");
    rig.install("job-1", "A", "").await.unwrap();
    assert_eq!(rig.sh(&format!("blkid -p -O {ROOT_AT} -s UUID -o value dev/sda")), ROOT_UUID);
    assert_eq!(rig.sh("sfdisk --part-uuid dev/sda 1").to_lowercase(), ESP_PARTUUID);
}

#[tokio::test]
#[ignore = "e2e: needs root and loop devices"]
async fn power_cut_after_each_step_is_recovered_with_the_same_identity() {
    for steps in 1..=STEPS {
        let rig = Rig::new();
        let (keys, other_disk) = (rig.keys(), rig.content("sdb"));
        rig.interrupt_after(steps, "A", "").await;
        assert_eq!(rig.is_bootable("sda"), steps == STEPS, "after {steps} steps");
        rig.cut_power().await;
        // The second step saves the identity.
        assert!(rig.keys() == if steps < 2 { Vec::new() } else { keys }, "after {steps} steps");
        rig.install("job-1", "A", "").await.unwrap();
        rig.assert_installed("sda", &rig.keys());
        assert!(rig.content("sdb") == other_disk);
    }
}

#[tokio::test]
#[ignore = "e2e: needs root and loop devices"]
async fn mirror_needs_consent_for_each_disk_with_data_and_an_image_that_supports_it() {
    let rig = Rig::new();
    rig.assert_refused(BOTH, "A", "`muster node wipe-disk w1 B`").await;
    rig.overwrite("sda", 0, &[1]);
    for consent in ["", "A", "B"] {
        rig.assert_refused(BOTH, consent, "`muster node wipe-disk w1 A B`").await;
    }
    rig.install("job-1", BOTH, "A B").await.unwrap();
    rig.assert_mirrored(&rig.keys());

    rig.sh(&format!("rm -r tree/usr/local && mkfs.ext4 -q -F -E offset={ROOT_AT},nodiscard -d tree raw 6M"));
    rig.sh("zstd -qf raw && cp raw.zst state/os-install/disk.raw.zst");
    assert!(rig.install("job-2", BOTH, "A B").await.unwrap_err().contains("cannot boot from a mirror"));
    assert!(!rig.is_bootable("sda") && !rig.is_bootable("sdb"));
}

#[tokio::test]
#[ignore = "e2e: needs root and loop devices"]
async fn power_cut_after_each_step_of_a_mirror_is_recovered_without_consent() {
    for steps in 1..=MIRROR_STEPS {
        let rig = Rig::new();
        rig.overwrite("sdb", 0, &vec![0; 16 << 20]);
        let keys = rig.keys();
        rig.interrupt_after(steps, BOTH, "").await;
        let bootable = ["sda", "sdb"].map(|disk| rig.is_bootable(disk));
        assert_eq!(bootable, [steps >= MIRROR_STEPS - 1, steps == MIRROR_STEPS], "after {steps} steps");
        rig.cut_power().await;
        assert!(rig.keys() == if steps < 2 { Vec::new() } else { keys }, "after {steps} steps");
        rig.install("job-1", BOTH, "").await.unwrap();
        rig.assert_mirrored(&rig.keys());
    }
}

#[tokio::test]
#[ignore = "e2e: needs root and loop devices"]
async fn agent_crash_after_each_step_of_a_wipe_is_recovered() {
    for steps in 1..=STEPS {
        let rig = Rig::new();
        rig.interrupt_after(steps, "B", "B").await;
        // Until the third step has erased it, the old content needs consent.
        if steps < 3 {
            rig.assert_refused("B", "", "wipe-disk").await;
        }
        rig.install("job-1", "B", if steps < 3 { "B" } else { "" }).await.unwrap();
        rig.assert_installed("sdb", &rig.keys());
    }
}

#[tokio::test]
#[ignore = "e2e: needs root and loop devices"]
async fn finished_installation_that_has_not_booted_is_not_written_again_and_pins_the_key() {
    let rig = Rig::new();
    rig.install("job-1", "A", "").await.unwrap();
    let written = rig.content("sda");
    rig.cut_power().await;
    assert_eq!(Stage::load(&rig.state_dir), Some(Stage::Recorded), "no reboot is due");
    assert!(!rig.installer().release_key().unwrap());
    rig.assert_refused("A", "", "a finished installation").await;
    rig.install("job-1", "A", "").await.unwrap();
    assert!(rig.content("sda") == written);
    rig.install("job-2", "A", "A").await.unwrap();
    assert!(rig.content("sda") != written);
}

#[tokio::test]
#[ignore = "e2e: needs root and loop devices"]
async fn unfinished_installation_is_data_on_other_hardware_or_after_a_format() {
    let rig = Rig::new();
    rig.interrupt_after(4, "A", "").await;
    write(&rig.path("sys/class/dmi/id/product_serial"), "CZ20B\n");
    rig.cut_power().await;
    assert_eq!(rig.keys(), b"");
    rig.assert_refused("A", "", "wipe-disk").await;
    write(&rig.path("sys/class/dmi/id/product_serial"), "CZ20A\n");
    // mkswap leaves the first sector zero, and the record in place.
    rig.sh("mkswap -q dev/sda");
    rig.assert_refused("A", "", "signatures: swap").await;
}

#[tokio::test]
#[ignore = "e2e: needs root and loop devices"]
async fn identity_is_not_restored_after_a_key_rotation_or_with_another_root_ca() {
    let rig = Rig::new();
    rig.interrupt_after(4, "A", "").await;
    assert!(rig.installer().release_key().unwrap());
    rig.cut_power().await;
    assert_eq!(rig.keys(), b"");

    let forged = rcgen::generate_simple_self_signed(["root".to_owned()]).unwrap();
    let forged = rig.identity().with_root(forged.cert.der()).unwrap();
    Keyring::open(&rig.state_dir).unwrap().save_identity(&forged).unwrap();
    rig.interrupt_after(4, "A", "").await;
    rig.cut_power().await;
    assert_eq!(rig.keys(), b"");
}
