//! Renders the server configuration as TOML, with a comment that explains each setting.

use std::num::NonZeroU64;
use std::path::PathBuf;

use super::{Backups, Boot, Config, Https, Ports, SealKind, Server};

pub(super) fn print(config: &Config) -> String {
    let Config { server: _, discovery: _, dashboard: _, boot: _, snapshots, backups: _, bmc, seal: _, log, file: _ } =
        config;
    format!(
        r#"# Settings of a Muster server. All keys are optional; these are the effective values.

{server}
{discovery}
{dashboard}
{boot}
[snapshots]
# Maximum total size of all etcd snapshots. A single snapshot may use a quarter of it.
max_size_mib = {max_size_mib}
# Space that etcd snapshots, bundles and OS images leave free for the Raft log on the disk of data_dir.
min_free_mib = {min_free_mib}

{backups}
[bmc]
# Networks in which this server may connect to BMCs, as CIDRs. Use the same value on every voter.
networks = {networks}

{seal}
[log]
# text | json, to standard error
format = {format}
# Log levels per target; MUSTER_LOG overrides it.
level = {level}
# The OpenTelemetry collector that gets a trace of each call, such as http://127.0.0.1:4317. Empty: none.
traces = {traces}
"#,
        server = server(&config.server),
        discovery = discovery(config),
        dashboard = dashboard(config),
        boot = boot(&config.boot),
        max_size_mib = snapshots.max_size_mib,
        min_free_mib = snapshots.min_free_mib,
        backups = backups(&config.backups),
        networks = list(&bmc.networks),
        seal = seal(config),
        format = quoted(&log.format.to_string()),
        level = quoted(&log.level),
        traces = quoted(&log.traces),
    )
}

fn server(server: &Server) -> String {
    let Ports { enrolment, nodes, users, peers, http } = server.ports;
    format!(
        r#"[server]
# Server id, assigned by the fleet and stored in data_dir. If set, it must match the stored id.
{id}
# Directory for the Raft log and snapshots. It must not contain the seal key.
data_dir = {data_dir}
# Address that all listeners bind.
listen = {listen}
# DNS name or address at which machines, users and other servers reach this server.
{advertise}
# HOST:PORT of every server, as advertised to machines, agents and users. Empty: only this server.
enrolment_urls = {enrolment_urls}
node_urls = {node_urls}
user_urls = {user_urls}
# HOST:PORT of other servers' peer listeners. Only needed if all servers changed address at once.
peer_addresses = {peer_addresses}
# How long a learner must keep up before it gets the data keys and becomes a voter.
promote_after = {promote_after}
# Total rate at which this server sends bundles, OS images, boot files and etcd snapshots. 0: no limit.
transfer_mib_per_second = {transfer_rate}

[server.ports]
enrolment = {enrolment}
nodes = {nodes}
users = {users}
# Other servers; mutual TLS.
peers = {peers}
# /livez /readyz /metrics /boot; plain HTTP, serves no secrets.
http = {http}
"#,
        id = optional_id(server.id),
        data_dir = quoted(&server.data_dir.display().to_string()),
        listen = quoted(&server.listen.to_string()),
        advertise = optional("advertise", server.advertise.as_deref(), &server.advertised_host()),
        enrolment_urls = list(&server.enrolment_urls),
        node_urls = list(&server.node_urls),
        user_urls = list(&server.user_urls),
        peer_addresses = list(&server.peer_addresses),
        promote_after = quoted(&server.promote_after.to_string()),
        transfer_rate = server.transfer_mib_per_second,
    )
}

fn discovery(config: &Config) -> String {
    let keys = https(&config.discovery, &config.server, "the fleet's own");
    format!(
        "[discovery]\n# HTTPS for `kubeadm join --discovery-file`, for machines without an agent. Disabled without \
         a port; 9447 is suggested.\n{keys}"
    )
}

fn dashboard(config: &Config) -> String {
    let keys = https(&config.dashboard, &config.server, "none");
    format!(
        "[dashboard]\n# HTTPS for the dashboard on other devices: `muster dashboard --link`. Disabled without a \
         port; 9448 is suggested.\n{keys}"
    )
}

fn https(section: &Https, server: &Server, instead: &str) -> String {
    let Https { port, url, certificate, key } = section;
    let default_url = section.authority(server).unwrap_or_else(|| "none".to_owned());
    format!(
        r#"{port}
# External HOST:PORT, if it differs: a load balancer, or the name in the certificate.
{url}
# PEM files of a web certificate that clients trust; reloaded every minute.
{certificate}
{key}
"#,
        port = port.map_or_else(|| "# port = …   (not set: off)".to_owned(), |port| format!("port = {port}")),
        url = optional("url", url.as_deref(), &default_url),
        certificate = optional("certificate", path(certificate), instead),
        key = optional("key", path(key), instead),
    )
}

fn boot(boot: &Boot) -> String {
    format!(
        r#"[boot]
# Directory with the agent's network boot files, as installed by the package.
files = {files}
# HOST:PORT of every voter's HTTP listener, as written into boot scripts. Empty: the enrolment hosts, with this server's port.
urls = {urls}
# The uploaded OS image that /boot/ipxe boots. Empty: the only one.
image = {image}
# Kernel URL, initramfs URL and extra kernel arguments for /boot/ipxe. Use the same values on every voter.
kernel = {kernel}
initrd = {initrd}
args = {args}
# The same three keys for each /boot/ipxe/NAME. In a file they may be sections: [boot.profiles.NAME]
profiles = {profiles}
"#,
        files = quoted(&boot.files.display().to_string()),
        urls = list(&boot.urls),
        image = quoted(&boot.image),
        kernel = quoted(&boot.kernel),
        initrd = quoted(&boot.initrd),
        args = quoted(&boot.args),
        profiles = toml::Value::try_from(&boot.profiles).map_or_else(|_| "{}".to_owned(), |table| table.to_string()),
    )
}

fn backups(backups: &Backups) -> String {
    let destination = backups.destination.as_ref().map(ToString::to_string);
    format!(
        r#"[backups]
# Where the leader writes backups: a directory, or s3://BUCKET/PREFIX?endpoint=URL&region=REGION.
{destination}
# The public key that `muster fleet backup key FILE` prints.
{recipient}
# Time between backups, and the number to keep. Use the same values for these 4 keys on every voter.
interval = {interval}
keep = {keep}
# File with aws_access_key_id and aws_secret_access_key, and PEM file with the S3 server's CA.
{credentials}
{ca}
"#,
        destination = optional("destination", destination.as_deref(), "no scheduled backups"),
        recipient = optional("recipient", backups.recipient.as_deref(), "none"),
        interval = quoted(&backups.interval.to_string()),
        keep = backups.keep,
        credentials = optional("s3_credentials_file", path(&backups.s3_credentials_file), "the AWS_* variables"),
        ca = optional("s3_ca_file", path(&backups.s3_ca_file), "the host's CA bundle"),
    )
}

fn path(path: &Option<PathBuf>) -> Option<&str> {
    path.as_ref().and_then(|path| path.to_str())
}

fn seal(config: &Config) -> String {
    let (kind, instead) = match config.seal.kind {
        SealKind::File => ("file", config.seal_path().display().to_string()),
        SealKind::Credential => ("credential", "the credential seal-key".to_owned()),
        SealKind::Command => ("command", "none".to_owned()),
        SealKind::Passphrase => ("passphrase", "the credential seal-passphrase, or a prompt".to_owned()),
    };
    format!(
        "[seal]\n# credential (systemd) | file | command | passphrase\nkind = {kind}\n# A program that prints the key, and its arguments.\ncommand = {command}\n{path}\n{previous}\n",
        kind = quoted(kind),
        command = list(&config.seal.command),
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
        || "# id = …   (not set; default: the one in data_dir, 1 for a new fleet)".to_owned(),
        |id| format!("id = {id}"),
    )
}

/// Renders an optional setting as a TOML line. If `value` is `None`, renders a comment that shows
/// `instead` as the default.
fn optional(key: &str, value: Option<&str>, instead: &str) -> String {
    match value {
        Some(value) => format!("{key} = {}", quoted(value)),
        None => format!("# {key} = …   (not set; default: {instead})"),
    }
}
