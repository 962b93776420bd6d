//! Diskless QEMU machines (software emulation) that boot over a [`Network`]. dnsmasq provides DHCP,
//! busybox serves the kernel and image, and Muster's servers provide everything else.
//! `tests/network-boot` prepares the kernel, image and agent.

use std::cell::RefCell;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use tempfile::TempDir;

use super::tools::ip;
use super::{Network, command_in};
use crate::process::{Process, tool};
use crate::{binaries, eventually};

/// Last octet of the address in the hub namespace that serves DHCP, the kernel and the image.
const HOST: u8 = 200;
pub(super) const OVMF: &str = "/usr/share/OVMF/OVMF_CODE_4M.fd";
const IPXE: &str = "/usr/lib/ipxe/ipxe.efi";
/// Time limit for a boot, in case it hangs. Not a performance requirement: the emulated machine takes 90 s when 2 other
/// cores are busy.
const BOOT_TIMEOUT: Duration = Duration::from_secs(600);

/// The files for network boot, as prepared by `tests/network-boot/prepare.sh`.
#[derive(Debug)]
pub struct BootFiles {
    /// Directory that contains `vmlinuz` and `image.cpio.zst`.
    pub image: PathBuf,
    /// Directory of the boot files that a Muster server serves.
    pub release: PathBuf,
    /// Keeps the temporary release directory alive, if one was built.
    _release_dir: Option<TempDir>,
}

/// Returns the files for network boot, building a release if none was prepared.
///
/// # Errors
/// Fails if a required tool, the firmware or the image is missing.
pub fn boot_files() -> Result<BootFiles> {
    let image = prepared_image()?;
    let release = prepared().join("release");
    if release.join("SHA256SUMS").exists() {
        return Ok(BootFiles { image, release, _release_dir: None });
    }
    let release_dir = release_of_tests()?;
    Ok(BootFiles { image, release: release_dir.path().join("release"), _release_dir: Some(release_dir) })
}

/// Checks the prerequisites of a QEMU machine and returns the directory of its kernel and image.
pub(super) fn prepared_image() -> Result<PathBuf> {
    for name in ["qemu-system-x86_64", "dnsmasq", "busybox"] {
        tool(name)?;
    }
    let image = prepared().join("image");
    for file in [Path::new(OVMF), Path::new(IPXE), &image.join("image.cpio.zst")] {
        ensure!(file.exists(), "{} is missing; run this test with `tests/run qemu`", file.display());
    }
    Ok(image)
}

/// Returns the output directory of `tests/network-boot/prepare.sh`.
fn prepared() -> PathBuf {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/network-boot");
    std::env::var_os("MUSTER_NETWORK_BOOT").map_or(directory, PathBuf::from)
}

/// Builds boot files from the agent under test. That agent is dynamically linked and larger than a
/// release build. It runs because the image has the same C library as a Debian 12 host.
fn release_of_tests() -> Result<TempDir> {
    let directory = tempfile::Builder::new().prefix("muster-boot-files-").tempdir()?;
    let (agent, release) = (directory.path().join("muster-agent"), directory.path().join("release"));
    let build = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/boot/build.sh");
    let mut strip = Command::new("strip");
    strip.arg("-o").arg(&agent).arg(&binaries()?.agent);
    let mut make = Command::new(build);
    make.arg(&release).arg(&agent);
    for mut command in [strip, make] {
        ensure!(command.status()?.success(), "{command:?} failed");
    }
    Ok(directory)
}

/// The firmware with which a machine boots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Firmware {
    /// Legacy BIOS: the NIC's built-in iPXE requests the boot script.
    Bios,
    /// UEFI: the firmware chainloads iPXE first.
    Uefi,
}

/// A running QEMU machine and its boot services. Dropping it kills them all.
#[derive(Debug)]
pub struct VirtualMachine {
    /// The machine's SMBIOS UUID.
    pub uuid: String,
    console: PathBuf,
    qemu: RefCell<Process>,
    _services: Vec<Process>,
}

impl VirtualMachine {
    pub(super) fn new(uuid: &str, console: PathBuf, machine: Process) -> Self {
        Self { uuid: uuid.to_owned(), console, qemu: RefCell::new(machine), _services: Vec::new() }
    }

    /// Polls `probe` like [`eventually`], for as long as a boot may take.
    ///
    /// # Errors
    /// Fails with the console's output on a timeout, or as soon as QEMU has exited.
    pub fn wait_for<T>(&self, what: &str, mut probe: impl FnMut() -> Result<T, String>) -> Result<T> {
        let result = eventually(what, BOOT_TIMEOUT, || {
            // Before the probe, which must see the machine's last output.
            let exit = self.qemu.borrow_mut().try_wait();
            match (probe(), exit) {
                (Ok(value), _) => Ok(Ok(value)),
                (Err(status), Ok(None)) => Err(status),
                (Err(status), Ok(Some(code))) => {
                    Ok(Err(anyhow!("{what}: QEMU exited with {code}; last seen: {status}")))
                }
                (Err(_), Err(error)) => Ok(Err(error)),
            }
        });
        result.flatten().with_context(|| format!("the machine's console:\n{}", self.console()))
    }

    /// Returns the machine's serial console output without escape sequences.
    pub fn console(&self) -> String {
        let text = String::from_utf8_lossy(&fs::read(&self.console).unwrap_or_default()).replace('\r', "");
        let mut parts = text.split('\x1b');
        let first = parts.next().unwrap_or_default().to_owned();
        // An escape sequence ends with its first letter.
        parts.fold(first, |text, part| {
            text + part.split_once(|letter: char| letter.is_ascii_alphabetic()).map_or("", |(_, rest)| rest)
        })
    }
}

impl Network {
    /// Starts a machine that obtains its address and the boot script URL `script` by DHCP.
    /// `{files}` in the URL expands to the base URL of the kernel and image.
    ///
    /// # Errors
    /// Fails if QEMU, dnsmasq or busybox cannot be started.
    pub fn power_on(&self, firmware: Firmware, files: &BootFiles, script: &str, home: &Path) -> Result<VirtualMachine> {
        let hub = self.name.as_str();
        let host = format!("198.18.{}.{HOST}", self.subnet);
        let own_files = format!("{host}:8088");
        ip(&["-n", hub, "address", "replace", &format!("{host}/24"), "dev", "bridge"])?;
        ip(&["-n", hub, "link", "set", "lo", "up"])?;
        ip(&["-n", hub, "tuntap", "add", "machine", "mode", "tap"])?;
        ip(&["-n", hub, "link", "set", "machine", "master", "bridge", "up"])?;
        let start = |program: &str, args: &[&str]| {
            let path = tool(program)?;
            let mut command = command_in(hub, &path, home)?;
            command.args(args);
            Process::start(command, "", &home.join(format!("{program}.log")))
        };
        let image = files.image.to_string_lossy();
        let web = start("busybox", &["httpd", "-f", "-p", &own_files, "-h", &image])?;
        let range = format!("--dhcp-range=198.18.{0}.100,198.18.{0}.150,1h", self.subnet);
        let script = format!("--dhcp-boot=tag:ipxe,{}", script.replace("{files}", &format!("http://{own_files}")));
        let dhcp = [
            "--no-daemon",
            "--conf-file=/dev/null",
            "--port=0",
            "--interface=bridge",
            "--bind-interfaces",
            "--dhcp-leasefile=/dev/null",
            // DHCP option 175 identifies iPXE (listed as in use by RFC 3679).
            "--dhcp-match=set:ipxe,175",
            "--dhcp-boot=tag:!ipxe,ipxe.efi",
            "--enable-tftp",
            "--tftp-root=/usr/lib/ipxe",
            "--user=root",
            &range,
            &script,
        ];
        let dhcp = start("dnsmasq", &dhcp)?;
        let (console, uuid) = (home.join("console"), format!("5ca1ab1e-0000-4000-8000-{:012}", self.subnet));
        let serial = format!("file:{}", console.display());
        let mut args = vec![
            "-m",
            "1024",
            "-accel",
            "tcg,thread=multi",
            "-smp",
            "2",
            "-display",
            "none",
            "-serial",
            &serial,
            "-no-reboot",
            "-uuid",
            &uuid,
            "-netdev",
            "tap,id=n0,ifname=machine,script=no,downscript=no",
            "-device",
            "virtio-net-pci,netdev=n0,mac=52:54:00:12:34:56",
            "-boot",
            "n",
        ];
        if firmware == Firmware::Uefi {
            args.extend(["-drive", "if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.fd"]);
        }
        let machine = start("qemu-system-x86_64", &args)?;
        Ok(VirtualMachine { uuid, console, qemu: RefCell::new(machine), _services: vec![dhcp, web] })
    }
}
