//! Machines without a disk that start in seconds, also when they are emulated: QEMU is handed the
//! kernel, and an image with nothing but the agent. All have one UUID, serial number and MAC
//! address, each in a network of its own behind NAT.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use tempfile::TempDir;

use super::boot::{OVMF, prepared_image};
use super::{NetworkHost, PoweredOn, command_in};
use crate::process::{Process, tool};
use crate::{EnrolmentEndpoint, Swtpm, binaries};

const UUID: &str = "5ca1ab1e-0000-4000-8000-000000000038";

/// What a machine has that outlives the power.
#[derive(Debug)]
pub enum Board<'a> {
    /// A TPM. It starts by BIOS.
    Tpm(&'a mut Swtpm),
    /// A file with the variables of OVMF, which is made if it is missing.
    Uefi(&'a Path),
}

/// The kernel of `tests/network-boot`, and the image of `tests/network-boot/small.sh`.
#[derive(Debug)]
pub struct SmallImage(TempDir);

impl SmallImage {
    /// Builds the image.
    ///
    /// # Errors
    /// As [`super::boot_files`].
    pub fn new() -> Result<Self> {
        let image = prepared_image()?;
        let folder = tempfile::Builder::new().prefix("muster-small-image-").tempdir()?;
        let mut make = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("network-boot/small.sh"));
        make.arg(folder.path()).arg(image).arg(&binaries()?.agent);
        ensure!(make.status()?.success(), "{make:?} failed");
        Ok(Self(folder))
    }

    /// Turns on a machine beside `host`. `name` tells its console from others.
    ///
    /// # Errors
    /// If QEMU or swtpm do not start.
    pub fn power_on(
        &self,
        name: &str,
        board: Board<'_>,
        host: &NetworkHost,
        fleet: &EnrolmentEndpoint,
    ) -> Result<PoweredOn> {
        let home = self.0.path();
        let console: PathBuf = home.join(format!("{name}.console"));
        let mut qemu = command_in(&host.namespace, &tool("qemu-system-x86_64")?, home)?;
        qemu.args([
            "-machine",
            "q35",
            "-m",
            "256",
            "-accel",
            "tcg",
            "-cpu",
            "qemu64,+rdrand",
            "-nodefaults",
            "-display",
            "none",
            "-no-reboot",
        ]);
        qemu.args(["-uuid", UUID, "-smbios", "type=1,serial=S-38", "-netdev", "user,id=n0"]);
        qemu.args(["-device", "virtio-net-pci,netdev=n0,mac=52:54:00:00:00:38,romfile="]);
        qemu.arg("-serial").arg(format!("file:{}", console.display()));
        qemu.arg("-kernel").arg(prepared_image()?.join("vmlinuz")).arg("-initrd").arg(home.join("image.cpio"));
        let quick = "quiet panic=-1 mitigations=off cryptomgr.notests random.trust_cpu=on no_timer_check";
        qemu.arg("-append")
            .arg(format!("console=ttyS0 {quick} muster.server={} muster.ca={}", fleet.server, fleet.pin));
        match board {
            Board::Tpm(tpm) => {
                tpm.power_on_for_qemu()?;
                qemu.arg("-chardev").arg(format!("socket,id=c0,path={}", tpm.socket()));
                qemu.args(["-tpmdev", "emulator,id=t0,chardev=c0", "-device", "tpm-crb,tpmdev=t0"]);
            }
            Board::Uefi(variables) => {
                if !variables.exists() {
                    fs::copy(OVMF.replace("CODE", "VARS"), variables)?;
                }
                qemu.arg("-drive").arg(format!("if=pflash,format=raw,readonly=on,file={OVMF}"));
                qemu.arg("-drive").arg(format!("if=pflash,format=raw,file={}", variables.display()));
            }
        }
        // What QEMU itself says goes to the same place.
        let machine = Process::start(qemu, "", &console)?;
        Ok(PoweredOn::new(UUID, console, machine))
    }
}
