//! A complete dnsmasq configuration. It sends the PXE firmware of x86 machines to iPXE, and iPXE to
//! the servers' boot script.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use clap::Args;
use ipnet::Ipv4Net;
use muster_model::ClusterSpec;

use crate::exit::{Exit, Failure};

/// The directory of Debian's and Ubuntu's `ipxe` package.
const IPXE_DIRECTORY: &str = "/usr/lib/ipxe";
/// The iPXE build for each client architecture (DHCP option 93): BIOS, and the 2 codes that x86-64
/// UEFI firmware uses. Both builds use the firmware's network driver, so they work with any NIC.
const LOADERS: [(u8, &str); 3] = [(0, "undionly.kpxe"), (7, "snponly.efi"), (9, "snponly.efi")];
/// The length of DHCP's `file` field without its terminator. dnsmasq truncates a longer URL.
const URL_MAX: usize = 127;
/// The longest name of a Linux network interface.
const INTERFACE_MAX: usize = 15;

/// Options of `muster snippet dnsmasq`.
#[derive(Debug, Default, PartialEq, Eq, Args)]
#[command(next_help_heading = "Options for dnsmasq")]
pub struct DnsmasqArgs {
    /// Run as a proxyDHCP server in this subnet, beside the DHCP server that assigns its addresses
    #[arg(long, value_name = "SUBNET", value_parser = parse_subnet, conflicts_with_all = ["range", "router", "dns"])]
    proxy: Option<Ipv4Net>,
    /// Run as the subnet's only DHCP server, and assign these addresses permanently
    #[arg(long, value_name = "FIRST-LAST", value_parser = parse_range, requires_all = ["router", "dns"])]
    range: Option<(Ipv4Addr, Ipv4Addr)>,
    /// Default gateway of the machines, with --range
    #[arg(long, value_name = "ADDRESS")]
    router: Option<Ipv4Addr>,
    /// DNS server of the machines, with --range; repeatable
    #[arg(long, value_name = "ADDRESS")]
    dns: Vec<Ipv4Addr>,
    /// Network interface to listen on [default: all]
    #[arg(long, value_name = "NAME", value_parser = parse_interface)]
    interface: Option<String>,
    /// OS image or boot profile that the machines boot [default: the servers' default]
    #[arg(long, value_name = "NAME", value_parser = parse_image)]
    image: Option<String>,
    /// Directory with undionly.kpxe and snponly.efi [default: /usr/lib/ipxe]
    #[arg(long, value_name = "DIR", value_parser = parse_directory)]
    ipxe_dir: Option<String>,
}

fn parse_subnet(text: &str) -> Result<Ipv4Net, String> {
    text.parse()
        .map(|subnet: Ipv4Net| subnet.trunc())
        .map_err(|_| "expected an IPv4 subnet, such as 192.0.2.0/24".into())
}

fn parse_range(text: &str) -> Result<(Ipv4Addr, Ipv4Addr), String> {
    let range = text.split_once('-').and_then(|(first, last)| Some((first.parse().ok()?, last.parse().ok()?)));
    range
        .filter(|(first, last)| first <= last)
        .ok_or_else(|| "expected 2 IPv4 addresses in ascending order, such as 192.0.2.10-192.0.2.99".into())
}

/// Returns whether `text` is not empty and needs no quoting in dnsmasq's configuration.
fn is_plain(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-/".contains(&byte))
}

fn parse_interface(text: &str) -> Result<String, String> {
    let is_valid = is_plain(text) && !text.contains('/') && text.len() <= INTERFACE_MAX;
    is_valid.then(|| text.to_owned()).ok_or_else(|| "expected the name of a network interface, such as eno1".into())
}

fn parse_image(text: &str) -> Result<String, String> {
    muster_model::names::check_subdomain(text).map(|()| text.to_owned())
}

fn parse_directory(text: &str) -> Result<String, String> {
    let is_valid = is_plain(text) && text.starts_with('/');
    is_valid.then(|| text.to_owned()).ok_or_else(|| "expected an absolute path of letters, digits and ._-".into())
}

impl DnsmasqArgs {
    /// Checks what the parser cannot: that a mode is chosen, and that the range is free.
    pub(super) fn validate(&self) -> Result<(), Failure> {
        if self.proxy.is_none() && self.range.is_none() {
            return Err(Failure::new(Exit::Usage, "dnsmasq needs --proxy or --range").with_next(
                "if the subnet has a DHCP server, add --proxy SUBNET; otherwise add --range FIRST-LAST --router \
                 ADDRESS --dns ADDRESS",
            ));
        }
        let is_in_range =
            |address: &&Ipv4Addr| self.range.is_some_and(|(first, last)| (first..=last).contains(*address));
        match self.router.iter().chain(&self.dns).find(is_in_range) {
            Some(address) => Err(Failure::new(Exit::Usage, format!("--range includes {address}, which is in use"))
                .with_next("choose a range without the router and the DNS servers")),
            None => Ok(()),
        }
    }

    /// Checks whether dnsmasq is to be the DHCP server, and so needs the [`reservations`].
    pub(super) const fn assigns_addresses(&self) -> bool {
        self.range.is_some()
    }

    /// Renders the configuration. `servers` holds the `http://HOST:PORT` of each Muster server.
    ///
    /// # Errors
    /// Fails if no server has a URL that works with DHCPv4.
    pub(super) fn render(&self, servers: &[String]) -> Result<String, Failure> {
        let mut lines = vec!["# Network boot for Muster. Provides no DNS service.".to_owned(), "port=0".to_owned()];
        lines.extend(self.interface.iter().map(|name| format!("interface={name}\nbind-dynamic")));
        lines.extend(self.proxy.map(proxy));
        lines.extend(self.range.map(|range| self.authoritative(range)));
        lines.push(format!(
            "enable-tftp\n\
             tftp-root={}\n\
             # iPXE identifies itself with option 175, and gets the boot script.\n\
             dhcp-match=set:ipxe,175\n\
             dhcp-boot=tag:ipxe,{}",
            self.ipxe_dir.as_deref().unwrap_or(IPXE_DIRECTORY),
            self.script_url(servers)?
        ));
        Ok(lines.join("\n"))
    }

    fn script_url(&self, servers: &[String]) -> Result<String, Failure> {
        let image = self.image.as_ref().map(|name| format!("/{name}")).unwrap_or_default();
        let mut urls = servers.iter().map(|server| format!("{server}/boot/ipxe{image}"));
        urls.find(|url| !url.contains('[') && url.len() <= URL_MAX).ok_or_else(|| {
            let problem = format!("no server has a boot URL without an IPv6 address and within {URL_MAX} characters");
            Failure::new(Exit::Failed, problem).with_next("set one in server.toml: [boot] urls = […]")
        })
    }

    fn authoritative(&self, (first, last): (Ipv4Addr, Ipv4Addr)) -> String {
        let mut lines = vec![format!(
            "dhcp-authoritative\n\
             # A node must keep its address, in the firmware and in each operating system.\n\
             dhcp-range={first},{last},infinite\n\
             dhcp-ignore-clid"
        )];
        lines.extend(self.router.map(|router| format!("dhcp-option=option:router,{router}")));
        let dns: Vec<String> = self.dns.iter().map(ToString::to_string).collect();
        lines.push(format!("dhcp-option=option:dns-server,{}", dns.join(",")));
        lines.push("# The firmware gets iPXE: architecture 0 is BIOS, and 7 and 9 are UEFI.".to_owned());
        lines.extend(LOADERS.map(|(code, file)| {
            format!("dhcp-match=set:arch{code},option:client-arch,{code}\ndhcp-boot=tag:!ipxe,tag:arch{code},{file}")
        }));
        lines.join("\n")
    }
}

/// Renders a reservation for each listed node that has an IPv4 address. Each line begins with a line break.
pub(super) fn reservations(specs: &[ClusterSpec]) -> String {
    let (mut lines, mut taken) = (Vec::new(), BTreeSet::new());
    let is_mac = |mac: &&str| mac.len() == 17 && mac.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b':');
    for (_, node) in specs.iter().flat_map(ClusterSpec::named_nodes) {
        let Some(address) = node.addresses().find(IpAddr::is_ipv4) else { continue };
        let macs: Vec<&str> = node.selector.macs.iter().map(String::as_str).filter(is_mac).collect();
        lines.push(if macs.is_empty() {
            format!("\n# {} has no reservation, because its entry has no MAC address.", node.name)
        } else if taken.insert(address) {
            format!("\ndhcp-host={},{address},infinite # {}", macs.join(","), node.name)
        } else {
            // dnsmasq would not start.
            format!("\n# {} has no reservation, because a node of another cluster has {address}.", node.name)
        });
    }
    lines.concat()
}

fn proxy(subnet: Ipv4Net) -> String {
    let services = LOADERS.map(|(code, file)| format!("pxe-service=tag:!ipxe,{code},\"Muster\",{file}"));
    format!(
        "# Another DHCP server assigns the addresses.\n\
         dhcp-range={},proxy,{}\n\
         # The firmware gets iPXE: architecture 0 is BIOS, and 7 and 9 are UEFI.\n\
         {}",
        subnet.network(),
        subnet.netmask(),
        services.join("\n")
    )
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::process::Command;

    use clap::Parser;

    use super::*;
    use crate::snippet::args::SnippetArgs;

    const PROXY: &str = "dnsmasq --proxy 192.0.2.7/24";
    const RANGE: &str = "dnsmasq --range 192.0.2.10-192.0.2.99 --router 192.0.2.1 --dns 192.0.2.2 --dns 192.0.2.3 \
                         --interface eno1 --image debian --ipxe-dir /srv/tftp";

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: SnippetArgs,
    }

    fn render_for(line: &str, servers: &[&str]) -> Result<String, String> {
        let words = std::iter::once("snippet").chain(line.split(' '));
        let args = Line::try_parse_from(words).map_err(|error| error.to_string())?.args;
        let servers: Vec<String> = servers.iter().map(ToString::to_string).collect();
        crate::snippet::validate_args(&args)
            .and_then(|()| args.dnsmasq.render(&servers))
            .map_err(|why| format!("{why:?}"))
    }

    fn render(line: &str) -> Result<String, String> {
        render_for(line, &["http://[2001:db8::1]:9080", "http://192.0.2.2:9080"])
    }

    fn assert_lines(text: &str, expected: &[&str]) {
        for line in expected {
            assert!(text.lines().any(|found| found == *line), "{line} is not in:\n{text}");
        }
    }

    #[test]
    fn a_proxy_assigns_no_addresses() {
        let text = render(PROXY).unwrap();
        assert_lines(
            &text,
            &[
                "port=0",
                "dhcp-range=192.0.2.0,proxy,255.255.255.0",
                "pxe-service=tag:!ipxe,0,\"Muster\",undionly.kpxe",
                "pxe-service=tag:!ipxe,7,\"Muster\",snponly.efi",
                "dhcp-boot=tag:ipxe,http://192.0.2.2:9080/boot/ipxe",
            ],
        );
        assert!(text.matches("dhcp-range").count() == 1 && !text.contains("authoritative"), "{text}");
    }

    #[test]
    fn an_authoritative_server_configures_the_network() {
        assert_lines(
            &render(RANGE).unwrap(),
            &[
                "interface=eno1",
                "dhcp-range=192.0.2.10,192.0.2.99,infinite",
                "dhcp-option=option:router,192.0.2.1",
                "dhcp-option=option:dns-server,192.0.2.2,192.0.2.3",
                "tftp-root=/srv/tftp",
                "dhcp-boot=tag:!ipxe,tag:arch7,snponly.efi",
                "dhcp-boot=tag:ipxe,http://192.0.2.2:9080/boot/ipxe/debian",
            ],
        );
    }

    fn mk_reservations() -> String {
        let spec = serde_json::json!({ "name": "a", "kubernetes": {}, "pools": [{ "name": "w", "role": "worker", "nodes": [
            { "name": "w1", "address": "2001:db8::7,192.0.2.7", "match": { "mac": ["52:54:00:00:00:01", "52:54:00:00:00:02"] } },
            { "name": "w2", "address": "192.0.2.8", "match": { "serial": "S2" } },
            { "name": "w3", "match": { "mac": "52:54:00:00:00:03" } },
        ] }] });
        let spec = ClusterSpec::from_json(&spec.to_string()).unwrap();
        reservations(&[spec.clone(), spec])
    }

    #[test]
    fn each_address_with_a_mac_address_is_reserved_once() {
        let text = mk_reservations();
        assert_lines(
            &text,
            &[
                "dhcp-host=52:54:00:00:00:01,52:54:00:00:00:02,192.0.2.7,infinite # w1",
                "# w2 has no reservation, because its entry has no MAC address.",
            ],
        );
        assert_eq!(text.matches("dhcp-host").count(), 1, "{text}");
    }

    #[test]
    fn invalid_options_are_refused() {
        for (line, problem) in [
            ("dnsmasq", "--proxy or --range"),
            ("dnsmasq --proxy 2001:db8::/64", "IPv4 subnet"),
            ("dnsmasq --proxy 192.0.2.0/24 --dns 192.0.2.1", "cannot be used with"),
            ("dnsmasq --range 192.0.2.10-192.0.2.99", "--router"),
            ("dnsmasq --range 192.0.2.99-192.0.2.10", "ascending order"),
            ("dnsmasq --range 192.0.2.1-192.0.2.9 --router 192.0.2.1 --dns 192.0.2.53", "includes 192.0.2.1,"),
            ("dnsmasq --proxy 192.0.2.0/24 --interface a\nport=53", "network interface"),
            ("dnsmasq --proxy 192.0.2.0/24 --image a,b", "--image"),
            ("dnsmasq --proxy 192.0.2.0/24 --ipxe-dir tftp", "absolute path"),
            ("dnsmasq --proxy 192.0.2.0/24 --token-file token", "no token or role"),
            ("ipxe --proxy 192.0.2.0/24", "only to dnsmasq"),
        ] {
            let error = render(line).unwrap_err();
            assert!(error.contains(problem), "{line}: {error}");
        }
    }

    #[test]
    fn a_url_that_dnsmasq_would_truncate_is_refused() {
        let server = |length: usize| format!("http://{}", "a".repeat(length - "http:///boot/ipxe".len()));
        assert!(render_for(PROXY, &[&server(URL_MAX)]).is_ok());
        assert!(render_for(PROXY, &[&server(URL_MAX + 1)]).unwrap_err().contains("127 characters"));
    }

    #[test]
    #[ignore = "e2e: needs dnsmasq"]
    fn dnsmasq_accepts_both_forms() {
        for line in [PROXY, RANGE] {
            let mut file = tempfile::NamedTempFile::new().unwrap();
            writeln!(file, "{}{}", render(line).unwrap(), mk_reservations()).unwrap();
            let output = Command::new("dnsmasq").args(["--test", "-C"]).arg(file.path()).output().unwrap();
            assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        }
    }
}
