//! Machines without a disk that boot over a [`Network`]: QEMU's software emulation, DHCP by
//! dnsmasq, kernel and image by busybox, and all else by Muster's own servers. `tests/network-boot`
//! prepares kernel, image and agent.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use tempfile::TempDir;

use super::tools::ip;
use super::{Network, command_in};
use crate::binaries;
use crate::process::{Process, tool};

/// Of the one who hands out addresses, kernel and image, in the middle of the network.
const HOST: u8 = 200;
pub(super) const OVMF: &str = "/usr/share/OVMF/OVMF_CODE_4M.fd";
const IPXE: &str = "/usr/lib/ipxe/ipxe.efi";

/// What machines boot, as `tests/network-boot/prepare.sh` has made it.
#[derive(Debug)]
pub struct BootFiles {
    /// With `vmlinuz` and `image.cpio.zst`.
    pub image: PathBuf,
    /// What a server hands out.
    pub release: PathBuf,
    /// Holds a release that was made for these tests.
    _made: Option<TempDir>,
}

/// Returns the files that machines boot.
///
/// # Errors
/// If a program, the firmware or the image is missing.
pub fn boot_files() -> Result<BootFiles> {
    let image = prepared_image()?;
    let release = prepared().join("release");
    if release.join("SHA256SUMS").exists() {
        return Ok(BootFiles { image, release, _made: None });
    }
    let made = release_of_tests()?;
    Ok(BootFiles { image, release: made.path().join("release"), _made: Some(made) })
}

/// Checks the prerequisites of a QEMU machine and returns the directory of its kernel and image.
pub(super) fn prepared_image() -> Result<PathBuf> {
    for name in ["qemu-system-x86_64", "dnsmasq", "busybox"] {
        tool(name)?;
    }
    let image = prepared().join("image");
    for file in [Path::new(OVMF), Path::new(IPXE), &image.join("image.cpio.zst")] {
        ensure!(file.exists(), "{} is missing; run this test with `tests/run long qemu`", file.display());
    }
    Ok(image)
}

/// The folder that `tests/network-boot/prepare.sh` fills.
fn prepared() -> PathBuf {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/network-boot");
    std::env::var_os("MUSTER_NETWORK_BOOT").map_or(folder, PathBuf::from)
}

/// A release with the agent of these tests, which is no static one and larger: the image has the
/// same C library as Debian 12 here.
fn release_of_tests() -> Result<TempDir> {
    let folder = tempfile::Builder::new().prefix("muster-boot-files-").tempdir()?;
    let (agent, release) = (folder.path().join("muster-agent"), folder.path().join("release"));
    let build = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/boot/build.sh");
    let mut strip = Command::new("strip");
    strip.arg("-o").arg(&agent).arg(&binaries()?.agent);
    let mut make = Command::new(build);
    make.arg(&release).arg(&agent);
    for mut command in [strip, make] {
        ensure!(command.status()?.success(), "{command:?} failed");
    }
    Ok(folder)
}

/// How a machine starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Firmware {
    /// The network card's own iPXE asks for the script.
    Bios,
    /// The firmware fetches iPXE first.
    Uefi,
}

/// A machine that is on, with the services that it boots by. Dropping it turns all of it off.
#[derive(Debug)]
pub struct PoweredOn {
    /// Its SMBIOS UUID.
    pub uuid: String,
    console: PathBuf,
    _processes: Vec<Process>,
}

impl PoweredOn {
    pub(super) fn new(uuid: &str, console: PathBuf, machine: Process) -> Self {
        Self { uuid: uuid.to_owned(), console, _processes: vec![machine] }
    }

    /// What it has written to its serial console, without what moves a cursor.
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
    /// Turns on a machine that takes its address and `script`, a URL, by DHCP. `{files}` in the URL
    /// stands for where kernel and image are.
    ///
    /// # Errors
    /// If a program of it does not start.
    pub fn power_on(&self, firmware: Firmware, files: &BootFiles, script: &str, home: &Path) -> Result<PoweredOn> {
        let hub = self.name.as_str();
        let host = format!("198.18.{}.{HOST}", self.third);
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
        let range = format!("--dhcp-range=198.18.{0}.100,198.18.{0}.150,1h", self.third);
        let script = format!("--dhcp-boot=tag:ipxe,{}", script.replace("{files}", &format!("http://{own_files}")));
        let dhcp = [
            "--no-daemon",
            "--conf-file=/dev/null",
            "--port=0",
            "--interface=bridge",
            "--bind-interfaces",
            "--dhcp-leasefile=/dev/null",
            // Option 175 is iPXE's own (RFC 3679 has it as in use by it).
            "--dhcp-match=set:ipxe,175",
            "--dhcp-boot=tag:!ipxe,ipxe.efi",
            "--enable-tftp",
            "--tftp-root=/usr/lib/ipxe",
            "--user=root",
            &range,
            &script,
        ];
        let dhcp = start("dnsmasq", &dhcp)?;
        let (console, uuid) = (home.join("console"), format!("5ca1ab1e-0000-4000-8000-{:012}", self.third));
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
        Ok(PoweredOn { uuid, console, _processes: vec![machine, dhcp, web] })
    }
}
