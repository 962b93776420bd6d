//! Renders the settings as a file with a comment on each.

use std::num::NonZeroU64;
use std::path::PathBuf;

use super::{Boot, Config, Https, Ports, SealKind, Server};

pub(super) fn print(config: &Config) -> String {
    let Config { server: _, discovery: _, dashboard: _, boot: _, snapshots, seal: _, log, file: _ } = config;
    format!(
        r#"# Settings of a Muster server. Every key may be left out; what is printed here is in force.

{server}
{discovery}
{dashboard}
{boot}
[snapshots]
# Of clusters' etcd: the most for all of them together. One may have a quarter of that.
ceiling_mib = {ceiling_mib}
# What they leave free on the disk of data_dir, for the log.
keep_free_mib = {keep_free_mib}

{seal}
[log]
# text | json, to standard error
format = {format}
# Per target; MUSTER_LOG overrides it.
level = {level}
# The OpenTelemetry collector that gets a trace of each call, such as http://127.0.0.1:4317. Empty: none.
traces = {traces}
"#,
        server = server(&config.server),
        discovery = discovery(config),
        dashboard = dashboard(config),
        boot = boot(&config.boot),
        ceiling_mib = snapshots.ceiling_mib,
        keep_free_mib = snapshots.keep_free_mib,
        seal = seal(config),
        format = quoted(&log.format.to_string()),
        level = quoted(&log.level),
        traces = quoted(&log.traces),
    )
}

fn server(server: &Server) -> String {
    let Ports { enrolment, nodes, operators, peers, http } = server.ports;
    format!(
        r#"[server]
# Among the servers of the fleet: given by the fleet and remembered in data_dir. Written out, it must be that one.
{id}
# Log and snapshots. The seal key must not be in here.
data_dir = {data_dir}
# What every listener binds.
listen = {listen}
# DNS name or address by which machines, operators and other servers reach it.
{advertise}
# HOST:PORT of every server, as told to machines, agents and operators. Empty: this one alone.
enrolment_urls = {enrolment_urls}
node_urls = {node_urls}
operator_urls = {operator_urls}
# HOST:PORT of other servers' peer listeners. Only needed when all have moved at once: they find each other otherwise.
peer_addresses = {peer_addresses}
# How long a server must have kept up before it gets the data keys and its vote.
promote_after = {promote_after}

[server.ports]
enrolment = {enrolment}
nodes = {nodes}
operators = {operators}
# Other servers; mutual TLS.
peers = {peers}
# /livez /readyz /metrics /boot, in the clear and without a secret.
http = {http}
"#,
        id = optional_id(server.id),
        data_dir = quoted(&server.data_dir.display().to_string()),
        listen = quoted(&server.listen.to_string()),
        advertise = optional("advertise", server.advertise.as_deref(), &server.advertised_host()),
        enrolment_urls = list(&server.enrolment_urls),
        node_urls = list(&server.node_urls),
        operator_urls = list(&server.operator_urls),
        peer_addresses = list(&server.peer_addresses),
        promote_after = quoted(&server.promote_after.to_string()),
    )
}

fn discovery(config: &Config) -> String {
    let keys = https(&config.discovery, &config.server, "the fleet's own");
    format!(
        "[discovery]\n# HTTPS for `kubeadm join --discovery-file`, for machines without an agent. Off without a port; 9447 is free among Muster's.\n{keys}"
    )
}

fn dashboard(config: &Config) -> String {
    let keys = https(&config.dashboard, &config.server, "none");
    format!(
        "[dashboard]\n# HTTPS for the fleet's pages on other devices: `muster dashboard --link`. Off without a port; 9448 is free among Muster's.\n{keys}"
    )
}

fn https(section: &Https, server: &Server, instead: &str) -> String {
    let Https { port, url, certificate, key } = section;
    let place = section.authority(server).unwrap_or_else(|| "none".to_owned());
    format!(
        r#"{port}
# HOST:PORT by which others reach it, if that is another one: of a load balancer, or what the certificate says.
{url}
# PEM files of a web certificate that others trust; looked at again every minute.
{certificate}
{key}
"#,
        port = port.map_or_else(|| "# port = …   (not set: off)".to_owned(), |port| format!("port = {port}")),
        url = optional("url", url.as_deref(), &place),
        certificate = optional("certificate", path(certificate), instead),
        key = optional("key", path(key), instead),
    )
}

fn boot(boot: &Boot) -> String {
    format!(
        r#"[boot]
# What machines fetch that boot over the network: agents, as the package brings them.
files = {files}
# HOST:PORT of every voter's HTTP listener, as written into boot scripts. Empty: where machines enrol, with this server's port.
urls = {urls}
# What /boot/ipxe boots: the URLs of a kernel and of its image, and further kernel arguments. The same on every voter.
kernel = {kernel}
initrd = {initrd}
args = {args}
# The same three keys for each /boot/ipxe/NAME. In a file they may be sections: [boot.profiles.NAME]
profiles = {profiles}
"#,
        files = quoted(&boot.files.display().to_string()),
        urls = list(&boot.urls),
        kernel = quoted(&boot.kernel),
        initrd = quoted(&boot.initrd),
        args = quoted(&boot.args),
        profiles = toml::Value::try_from(&boot.profiles).map_or_else(|_| "{}".to_owned(), |table| table.to_string()),
    )
}

fn path(path: &Option<PathBuf>) -> Option<&str> {
    path.as_ref().and_then(|path| path.to_str())
}

fn seal(config: &Config) -> String {
    let (kind, instead) = match config.seal.kind {
        SealKind::File => ("file", config.seal_path().display().to_string()),
        SealKind::Credential => ("credential", "the credential seal-key".to_owned()),
        SealKind::Passphrase => ("passphrase", "the credential seal-passphrase, or asked for".to_owned()),
    };
    format!(
        "[seal]\n# credential (systemd) | file | passphrase\nkind = {kind}\n{path}\n{previous}\n",
        kind = quoted(kind),
        path = optional("path", path(&config.seal.path), &instead),
        previous = optional("previous", path(&config.seal.previous), "none"),
    )
}

fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}

fn list(items: &[String]) -> String {
    toml::Value::from(items.to_vec()).to_string()
}

fn optional_id(id: Option<NonZeroU64>) -> String {
    id.map_or_else(
        || "# id = …   (not set; in force: the one in data_dir, 1 for a new fleet)".to_owned(),
        |id| format!("id = {id}"),
    )
}

/// Renders an optional key. An unset key becomes a comment that shows the effective value.
fn optional(key: &str, value: Option<&str>, instead: &str) -> String {
    match value {
        Some(value) => format!("{key} = {}", quoted(value)),
        None => format!("# {key} = …   (not set; in force: {instead})"),
    }
}
