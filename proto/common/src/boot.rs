//! How machines that boot over the network find the agent: what a server hands out, and what
//! scripts ask it for.

/// Where the archive for an initramfs is, at a server's `http://HOST:PORT`, by a boot loader's own
/// name of the architecture. It is that of the server's present release: a script that asks for it
/// outlives every upgrade.
pub fn archive(server: &str, architecture: &str) -> String {
    format!("{server}/boot/current/{architecture}.cpio.gz")
}

/// The lines of an iPXE script that boots `kernel` with `image`, a URL each, and the agent from the
/// first of `servers` that has it.
///
/// Linux's EFI stub takes what `initrd=` names; where iPXE hands it all files by itself, and on
/// BIOS machines, the names do no harm. `netX` is the network device that the machine has booted
/// from.
pub fn ipxe(kernel: &str, image: &str, arguments: &str, servers: &[String]) -> String {
    let archives = servers.iter().map(|server| format!("initrd --name muster {}", archive(server, "${buildarch}")));
    format!(
        "kernel {kernel} initrd=image initrd=muster BOOTIF=01-${{netX/mac:hexhyp}} {arguments}\n\
         initrd --name image {image}\n\
         {}\n\
         boot",
        archives.collect::<Vec<_>>().join(" || ")
    )
}
