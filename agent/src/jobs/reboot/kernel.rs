//! Compares the running kernel with the installed ones.

use std::io::Read as _;

use muster_model::maintenance::patch::KERNEL_BOOT_FAILED;

use crate::host::Host;
use crate::host::content::read_text;
use crate::preflight::Finding;

/// The mount points at which the Boot Loader Specification expects the boot entries.
const BOOT_PARTITIONS: [&str; 3] = ["/boot/efi", "/efi", "/boot"];
/// The length of the start of an x86 kernel that has its version.
const SETUP_BYTES_MAX: u64 = 64 << 10;
/// The size below which a file holds no kernel and no archive, in bytes.
const BOOT_FILE_BYTES_MIN: u64 = 128;

fn running(host: &dyn Host) -> String {
    read_text(host, "/proc/sys/kernel/osrelease").trim().to_owned()
}

/// Returns the numbers in a release, which order the kernels of one flavour.
fn numbers(release: &str) -> Vec<u64> {
    release.split(|ch: char| !ch.is_ascii_digit()).filter_map(|digits| digits.parse().ok()).collect()
}

/// Returns the words that distinguish a flavour, such as `rt` and `amd64`, without the distribution's release.
fn flavour(release: &str) -> Vec<&str> {
    let is_release = |word: &str| {
        let number = ["deb", "bpo", "el", "fc"].iter().find_map(|prefix| word.strip_prefix(prefix)).unwrap_or(word);
        number.chars().all(|ch| ch.is_ascii_digit())
    };
    release.split(['.', '-', '+', '_', '~']).filter(|word| !is_release(word)).collect()
}

/// Returns the installed kernels of the running flavour that are newer than the running one, oldest first.
fn newer(host: &dyn Host) -> Vec<String> {
    let running = running(host);
    // A container, or a machine that boots from the network, does not run a kernel of its own.
    if !host.exists(&format!("/boot/vmlinuz-{running}")) {
        return Vec::new();
    }
    let files = host.files("/boot").unwrap_or_default();
    let mut all: Vec<String> = files.iter().filter_map(|it| it.strip_prefix("vmlinuz-")).map(str::to_owned).collect();
    all.retain(|release| flavour(release) == flavour(&running) && numbers(release) > numbers(&running));
    all.sort_by_key(|release| numbers(release));
    all
}

/// Returns the paths of the boot entries.
pub(super) fn boot_entries(host: &dyn Host) -> Vec<String> {
    let entries = |partition| {
        let directory = format!("{partition}/loader/entries");
        host.files(&directory).unwrap_or_default().into_iter().map(move |name| format!("{directory}/{name}"))
    };
    BOOT_PARTITIONS.into_iter().flat_map(entries).collect()
}

/// Returns the boot entry of `release` that has no tries left, unless it has another that can boot.
fn bad_entry(entries: &[String], release: &str) -> Option<String> {
    let counter = |path: &String| Some(path.strip_suffix(".conf")?.rsplit_once(&format!("-{release}"))?.1.to_owned());
    let mut own = entries.iter().filter_map(|path| Some((path, counter(path)?)));
    let is_bad = |counter: &str| counter == "+0" || counter.starts_with("+0-");
    let can_boot = own.clone().any(|(_, it)| it.is_empty() || (it.starts_with('+') && !is_bad(&it)));
    own.find(|(_, counter)| is_bad(counter)).filter(|_| !can_boot).map(|(path, _)| path.clone())
}

/// Checks whether the file of the running kernel has been replaced by another build of the same release.
/// Only x86 has the build's version in a header (Linux, Documentation/arch/x86/boot.rst).
fn is_rebuilt(host: &dyn Host, release: &str) -> Option<bool> {
    let mut setup = Vec::new();
    host.open_regular(&format!("/boot/vmlinuz-{release}")).ok()?.take(SETUP_BYTES_MAX).read_to_end(&mut setup).ok()?;
    let offset = setup.get(0x202..0x210)?.strip_prefix(b"HdrS")?.last_chunk().copied().map(u16::from_le_bytes)?;
    let text = setup.get(usize::from(offset) + 0x200..)?.split(|byte| *byte == 0).next()?;
    let build = std::str::from_utf8(text).ok()?.strip_prefix(release)?;
    Some(!build.contains(read_text(host, "/proc/sys/kernel/version").trim()))
}

/// Returns the release of the kernel that the next boot starts, if that is not the running kernel.
pub(crate) fn pending(host: &dyn Host) -> Option<String> {
    let entries = boot_entries(host);
    let next = newer(host).into_iter().rfind(|release| bad_entry(&entries, release).is_none());
    next.or_else(|| Some(running(host)).filter(|release| is_rebuilt(host, release) == Some(true)))
}

/// Returns a warning if the boot loader has given up on the newest kernel.
pub(crate) fn failed_boot(host: &dyn Host) -> Option<Finding> {
    let newest = newer(host).pop()?;
    let entry = bad_entry(&boot_entries(host), &newest)?;
    let seen = format!("the kernel {newest} did not boot, and {entry} has no tries left");
    let fix = format!(
        "install a newer kernel, or remove this one. To try it again: `kernel-install add {newest} \
         /boot/vmlinuz-{newest} /boot/initrd.img-{newest}`"
    );
    Some(Finding::warning(KERNEL_BOOT_FAILED, &seen, &fix))
}

/// Returns a kernel or an initramfs of the next boot that is missing or cut short. A damaged entry can hang
/// systemd-boot 257, and a machine that hangs does not fall back.
pub(super) fn incomplete_boot_file(host: &dyn Host) -> Option<String> {
    let release = pending(host)?;
    let entry = boot_entries(host).into_iter().find(|path| path.contains(&format!("-{release}+")))?;
    let (partition, text) = (entry.split_once("/loader/")?.0, read_text(host, &entry));
    let files = text.lines().filter_map(|line| line.split_once(char::is_whitespace));
    let paths =
        files.filter(|(key, _)| ["linux", "initrd"].contains(key)).map(|(_, path)| path.trim().trim_start_matches('/'));
    paths.map(|path| format!("{partition}/{path}")).find(|path| host.size(path) < BOOT_FILE_BYTES_MIN)
}

/// Returns a boot partition that /etc/fstab lists, but that is not mounted. The boot loader would not
/// find a kernel that is installed meanwhile.
pub(crate) fn unmounted_boot_partition(host: &dyn Host) -> Option<&'static str> {
    let lists = |table: &str, partition| {
        let entries = read_text(host, table);
        entries
            .lines()
            .filter(|it| !it.trim_start().starts_with('#'))
            .any(|it| it.split_whitespace().nth(1) == partition)
    };
    BOOT_PARTITIONS.into_iter().find(|it| lists("/etc/fstab", Some(*it)) && !lists("/proc/mounts", Some(*it)))
}
