//! URLs and iPXE scripts with which network-booted machines download the agent.

/// Returns the URL of the agent's initramfs archive. `server` is `http://HOST:PORT`, and
/// `architecture` is the boot loader's name for the architecture. The URL always refers to the
/// server's current release, so boot scripts need no change after an upgrade.
pub fn archive(server: &str, architecture: &str) -> String {
    format!("{server}/boot/current/{architecture}.cpio.gz")
}

/// Returns an iPXE script that boots the `kernel` URL with the space-separated initrd URLs in
/// `images`. The script loads the agent from the first of `servers` that has it.
///
/// The script names each initrd in an `initrd=` argument, which Linux's EFI stub needs. These
/// arguments are harmless on BIOS machines and where iPXE passes all files automatically. `netX` is
/// the network device that the machine booted from.
pub fn ipxe(kernel: &str, images: &str, arguments: &str, servers: &[String]) -> String {
    let archives = servers.iter().map(|server| format!("initrd --name muster {}", archive(server, "${buildarch}")));
    let name = |at: usize| if at == 0 { "image".to_owned() } else { format!("image{}", at + 1) };
    let (mut named, mut loaded) = (String::new(), String::new());
    for (at, url) in images.split_whitespace().enumerate() {
        named.extend(["initrd=", &name(at), " "]);
        loaded.extend(["initrd --name ", &name(at), " ", url, "\n"]);
    }
    format!(
        "kernel {kernel} {named}initrd=muster BOOTIF=01-${{netX/mac:hexhyp}} {arguments}\n\
         {loaded}{}\n\
         boot",
        archives.collect::<Vec<_>>().join(" || ")
    )
}
