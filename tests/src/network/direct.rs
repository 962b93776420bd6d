//! Diskless QEMU machines that boot in seconds, even under emulation, because QEMU directly loads
//! the kernel and an image that contains only the agent. All machines share one UUID, serial number
//! and MAC address, and each is behind its own NAT.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use tempfile::TempDir;

use super::boot::{OVMF, prepared_image};
use super::{NetworkHost, VirtualMachine, command_in};
use crate::process::{Process, tool};
use crate::{EnrolmentEndpoint, Swtpm, binaries};

const UUID: &str = "5ca1ab1e-0000-4000-8000-000000000038";

/// The storage of a machine that persists across power cycles.
#[derive(Debug)]
pub enum Board<'a> {
    /// A TPM. The machine boots with BIOS.
    Tpm(&'a mut Swtpm),
    /// An OVMF variables file, which is created if missing.
    Uefi(&'a Path),
}

/// A minimal boot image built by `tests/network-boot/small.sh`, for use with the kernel from
/// `tests/network-boot`.
#[derive(Debug)]
pub struct SmallImage(TempDir);

impl SmallImage {
    /// Builds the image.
    ///
    /// # Errors
    /// Fails if a prerequisite of [`super::boot_files`] is missing or the build fails.
    pub fn new() -> Result<Self> {
        let image = prepared_image()?;
        let directory = tempfile::Builder::new().prefix("muster-small-image-").tempdir()?;
        let mut make = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("network-boot/small.sh"));
        make.arg(directory.path()).arg(image).arg(&binaries()?.agent);
        ensure!(make.status()?.success(), "{make:?} failed");
        Ok(Self(directory))
    }

    /// Starts a machine in the network namespace of `host`. `name` identifies its console file.
    ///
    /// # Errors
    /// Fails if QEMU or swtpm cannot be started.
    pub fn power_on(
        &self,
        name: &str,
        board: Board<'_>,
        host: &NetworkHost,
        fleet: &EnrolmentEndpoint,
    ) -> Result<VirtualMachine> {
        let home = self.0.path();
        let console: PathBuf = home.join(format!("{name}.console"));
        let mut qemu = command_in(&host.namespace, &tool("qemu-system-x86_64")?, home)?;
        qemu.args([
            "-machine",
            "q35",
            // The root file system may take half of the free memory, and holds an unoptimised agent.
            "-m",
            "512",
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
        // QEMU's own output goes to the console file too.
        let machine = Process::start(qemu, "", &console)?;
        Ok(VirtualMachine::new(UUID, console, machine))
    }
}
