//! URLs and iPXE scripts with which network-booted machines download the agent.

/// Returns the URL of the agent's initramfs archive. `server` is `http://HOST:PORT`, and
/// `architecture` is the boot loader's name for the architecture. The URL always refers to the
/// server's current release, so boot scripts need no change after an upgrade.
pub fn archive(server: &str, architecture: &str) -> String {
    format!("{server}/boot/current/{architecture}.cpio.gz")
}

/// Returns an iPXE script that boots a machine with the Muster agent.
///
/// `kernel` is the kernel's URL, and `arguments` is added to its command line. `images` holds
/// space-separated initrd URLs. The agent is downloaded from the first of `servers` that has it.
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
