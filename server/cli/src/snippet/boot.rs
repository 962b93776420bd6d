//! Configuration snippets for boot loaders. They load the agent as an extra initramfs, so they work
//! with any OS image.
//!
//! `KERNEL`, `IMAGE` and `ARGUMENTS` are placeholders for the user's own values. Unless a snippet
//! pins the agent's digest, its URLs use the release name `current`, so they still work after
//! Muster is upgraded.

use muster_common::boot::archive;
use serde_json::json;

use super::SnippetInputs;
use super::system::fetch;

/// Returns the URL of the agent's initramfs archive on the first Muster server that serves it.
fn first_archive(inputs: &SnippetInputs<'_>, architecture: &str) -> String {
    inputs.endpoint.boot().urls.first().map(|url| archive(url, architecture)).unwrap_or_default()
}

pub(super) fn ipxe(inputs: &SnippetInputs<'_>) -> String {
    let arguments = format!("ARGUMENTS {}", inputs.kernel_args().join(" "));
    muster_common::boot::ipxe("KERNEL", "IMAGE", &arguments, &inputs.endpoint.boot().urls)
}

/// Renders the GRUB configuration snippet. It names only one Muster server to download the agent
/// from, because GRUB does not try another server after a failed download.
pub(super) fn grub(inputs: &SnippetInputs<'_>) -> String {
    let first = first_archive(inputs, "${grub_cpu}");
    let grub_path =
        first.trim_start_matches("http://").split_once('/').map(|(host, path)| format!("(http,{host})/{path}"));
    format!("linux KERNEL ARGUMENTS {}\ninitrd IMAGE {}", inputs.kernel_args().join(" "), grub_path.unwrap_or_default())
}

pub(super) fn matchbox(inputs: &SnippetInputs<'_>) -> String {
    let initrd = ["IMAGE".to_owned(), first_archive(inputs, "x86_64")];
    let profile = json!({"id": "muster", "name": "muster", "boot": {"kernel": "KERNEL", "initrd": initrd, "args": inputs.kernel_args()}});
    profile.to_string()
}

pub(super) fn terraform(inputs: &SnippetInputs<'_>) -> String {
    let args: Vec<String> = inputs.kernel_args().iter().map(|arg| format!("{arg:?}")).collect();
    let archive = first_archive(inputs, "x86_64");
    format!("locals {{\n  muster_args   = [{}]\n  muster_initrd = {archive:?}\n}}", args.join(", "))
}

/// Renders shell commands that download the agent, verify its digest and build it into an initramfs
/// with dracut.
///
/// The commands share one subshell, because `set -e` has no effect in a subshell that is followed
/// by `&&`.
pub(super) fn dracut(inputs: &SnippetInputs<'_>) -> String {
    format!(
        "(set -e; mkdir -p /run/muster/root; cd /run/muster; {}; cd root; zcat ../$(uname -m).cpio.gz | cpio -idu\n\
         dracut --force --include /run/muster/root / --kernel-cmdline \"{}\")",
        fetch(inputs, "", ".cpio.gz"),
        inputs.kernel_args().join(" ")
    )
}
