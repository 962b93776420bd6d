//! Builds the enrolment command to run on a machine. It contains the server URLs, the CA pin and a
//! token, which is passed on standard input.

use std::collections::BTreeMap;
use std::path::Path;

use muster_proto::admin::v1::Token;
use muster_trust::Pin;
use serde::Serialize;
use zeroize::Zeroizing;

use crate::client::Session;
use crate::common_args::Format;
use crate::console::{Console, Document, format_timestamp, plain};
use crate::exit::{Exit, Failure};
use crate::muster_token::MusterToken;
use crate::new_file::SecretFile;

/// The enrolment URLs, and the CA pin that machines use to authenticate the fleet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EnrolmentEndpoint {
    urls: Vec<String>,
    pin: Pin,
    boot: BootFiles,
}

/// The locations from which machines download the agent. If the servers offer no agent release, the
/// machine's image must include the agent.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct BootFiles {
    /// `http://HOST:PORT` of each server.
    pub(crate) urls: Vec<String>,
    /// The name of the agent release, which is part of each download URL.
    pub(crate) release: String,
    /// The SHA-256 digest of each file in the agent release, by file name.
    pub(crate) digests: BTreeMap<String, String>,
}

impl EnrolmentEndpoint {
    /// Fetches the enrolment URLs and the agent's download locations from a server, and combines
    /// them with the root CA pin that `session` trusts.
    ///
    /// # Errors
    /// Fails if the server returns no enrolment URL, or a value that is unsafe to paste into a
    /// shell.
    pub async fn fetch_from_server(session: &Session) -> Result<Self, Failure> {
        let status = session.status().await?;
        let release = status.boot.unwrap_or_default();
        let digests = release.files.into_iter().map(|file| (file.name, file.sha256)).collect();
        let boot = BootFiles { urls: status.boot_urls, release: release.name, digests };
        Ok(Self { boot: boot.checked()?, ..Self::new(status.enrolment_urls, &session.pin_or(&status.root_pin))? })
    }

    fn new(urls: Vec<String>, pin: &str) -> Result<Self, Failure> {
        let failed = |message: String| Failure::new(Exit::Failed, message);
        if urls.is_empty() {
            return Err(failed("the server advertises no enrolment address".to_owned())
                .with_next("set advertise in the server's configuration"));
        }
        if let Some(bad) = urls.iter().find(|url| !is_plain_url(url)) {
            return Err(failed(format!("the server returned an invalid enrolment address: {}", plain(bad))));
        }
        let pin = pin.parse().map_err(|error| failed(format!("the server's root pin is invalid: {error}")))?;
        Ok(Self { urls, pin, boot: BootFiles::default() })
    }

    /// Returns the `host:port` of each server, for the kernel command line.
    pub(crate) fn authorities(&self) -> Vec<&str> {
        self.urls.iter().map(|url| url.trim_start_matches("https://").trim_end_matches('/')).collect()
    }

    /// Returns the agent's download locations.
    pub(crate) fn boot(&self) -> &BootFiles {
        &self.boot
    }

    /// Returns the unquoted arguments of `muster-agent run`.
    pub(crate) fn arguments(&self) -> Vec<String> {
        let servers = self.urls.iter().flat_map(|url| ["--server".to_owned(), url.clone()]);
        servers.chain(["--ca-hash".to_owned(), self.pin.to_string()]).collect()
    }

    /// Returns the pin of the fleet's root CA.
    pub(crate) fn pin(&self) -> Pin {
        self.pin
    }

    /// Returns the enrolment command for one machine. The command pipes the token from the shell
    /// built-in `echo`, which keeps the token out of the process list.
    pub fn line(&self, token: &MusterToken) -> Zeroizing<String> {
        Zeroizing::new(format!("echo {} | {}", token.expose(), self.command()))
    }

    /// Returns the enrolment command for a machine that has its token in the file at `path`.
    pub(crate) fn line_for_file(&self, path: &Path) -> String {
        reading_file(&self.command(), path)
    }

    fn command(&self) -> String {
        let arguments: Vec<String> = self.arguments().iter().map(|argument| quoted(argument)).collect();
        format!("muster-agent run {} --token-file -", arguments.join(" "))
    }

    /// Returns the command that joins a host to the fleet as a server.
    pub(crate) fn server_join_command(&self, token: &MusterToken) -> Zeroizing<String> {
        let urls: Vec<String> = self.urls.iter().map(|url| quoted(url)).collect();
        let (token, urls, pin) = (token.expose(), urls.join(" "), self.pin);
        Zeroizing::new(format!("echo {token} | muster server join {urls} --ca {pin} --token-file -"))
    }
}

impl BootFiles {
    /// Checks that all values contain only safe characters, because they are embedded in scripts
    /// and configuration files.
    fn checked(self) -> Result<Self, Failure> {
        let is_plain =
            |text: &String| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-:/[]".contains(&byte));
        let texts = self
            .urls
            .iter()
            .chain([&self.release])
            .chain(self.digests.iter().flat_map(|(name, digest)| [name, digest]));
        let bad = texts.into_iter().find(|text| !is_plain(text)).cloned();
        match bad {
            Some(bad) => {
                Err(Failure::new(Exit::Failed, format!("the server returned an invalid boot file: {}", plain(&bad))))
            }
            None => Ok(self),
        }
    }
}

/// Changes a command that ends in `--token-file -`, and may be fed by `echo`, to read the file at `path`.
fn reading_file(command: &str, path: &Path) -> String {
    let command = command.rsplit(" | ").next().unwrap_or_default().trim_end_matches('-');
    format!("{command}'{}'", path.display().to_string().replace('\'', r"'\''"))
}

/// Prints a locally generated token and its enrolment command. `stored` is the servers' record of
/// the token, which does not contain the secret. With `to`, the token goes to that file instead.
///
/// # Errors
/// Fails if standard output cannot be written.
pub(crate) fn print_token(
    kind: &'static str,
    token: &MusterToken,
    command: &str,
    stored: &Token,
    to: Option<SecretFile<'_>>,
    console: &mut Console,
) -> Result<(), Failure> {
    #[derive(Serialize)]
    struct CreatedToken<'a> {
        token: &'a str,
        command: &'a str,
        /// The token record that the servers store.
        stored: &'a Token,
    }
    if let Some(file) = to {
        let command = &reading_file(command, file.write(token.expose())?);
        return console.print_result(kind, &CreatedToken { token: "", command, stored }, command, command);
    }
    if !console.is_human_readable() {
        return console.document(&Document::new(kind, &CreatedToken { token: token.expose(), command, stored }));
    }
    // For a token bound to one node, print only the command.
    if console.is_quiet() || stored.node_name.is_empty() {
        console.data(token.expose())?;
    }
    if !console.is_quiet() {
        console.data(command)?;
    }
    console
        .info(&format!("The token is shown only once. It expires at {}.", format_timestamp(stored.expires.as_ref())));
    Ok(())
}

/// Rejects `-o name` for commands that create a token. That format omits the token's secret, which
/// cannot be retrieved later.
///
/// # Errors
/// Returns [`Exit::Usage`] for that format.
pub(crate) fn reject_name_format(console: &Console) -> Result<(), Failure> {
    match console.format {
        Format::Name => Err(Failure::new(Exit::Usage, "-o name would omit the token, which is shown only once")),
        Format::Json | Format::Yaml | Format::Table | Format::Wide => Ok(()),
    }
}

/// Checks that `url` is an HTTPS URL with only a host and port, and is safe in a shell or kernel
/// command line.
fn is_plain_url(url: &str) -> bool {
    let rest = url.strip_prefix("https://").map(|rest| rest.strip_suffix('/').unwrap_or(rest));
    rest.is_some_and(|rest| {
        !rest.is_empty() && rest.bytes().all(|b| b.is_ascii_alphanumeric() || b".-:[]".contains(&b))
    })
}

/// Quotes an argument that contains IPv6 brackets, which some shells treat as a glob pattern.
fn quoted(argument: &str) -> String {
    if argument.contains(['[', ']']) { format!("'{argument}'") } else { argument.to_owned() }
}

#[cfg(test)]
pub(crate) mod testing {
    use super::{BootFiles, EnrolmentEndpoint};

    pub(crate) const PIN: &str = "sha256:e1aa6649e300beb13400cdf1e600a2496462a09b52b6fe03417cdcf838b32d68";

    /// Creates an endpoint with the given server URLs.
    pub(crate) fn mk_endpoint(urls: &[&str]) -> EnrolmentEndpoint {
        EnrolmentEndpoint::new(urls.iter().map(|url| (*url).to_owned()).collect(), PIN).unwrap()
    }

    /// Creates an endpoint with 2 servers that serve the agent binaries of a release.
    pub(crate) fn mk_endpoint_with_agents() -> EnrolmentEndpoint {
        let names = ["muster-agent-aarch64", "muster-agent-x86_64", "muster-agent.service", "x86_64.cpio.gz"];
        let boot = BootFiles {
            urls: vec!["http://192.0.2.1:9080".into(), "http://192.0.2.2:9080".into()],
            release: "0.1.0-3f2a9c1b".into(),
            digests: names
                .into_iter()
                .zip(["a", "b", "c", "d"])
                .map(|(name, digit)| (name.into(), digit.repeat(64)))
                .collect(),
        };
        EnrolmentEndpoint { boot, ..mk_endpoint(&["https://192.0.2.1:9443", "https://192.0.2.2:9443"]) }
    }
}

#[cfg(test)]
mod tests {
    use super::testing::{PIN, mk_endpoint};
    use super::*;

    fn mk_token() -> MusterToken {
        MusterToken::parse(&format!("mst-abcd1234-{}", "x".repeat(32))).unwrap()
    }

    #[test]
    fn enrolment_command_passes_token_on_stdin() {
        let endpoint = mk_endpoint(&["https://192.0.2.1:9443"]);
        assert_eq!(
            *endpoint.line(&mk_token()),
            format!(
                "echo mst-abcd1234-{} | muster-agent run --server https://192.0.2.1:9443 --ca-hash {PIN} --token-file -",
                "x".repeat(32)
            )
        );
    }

    #[test]
    fn generated_enrolment_command_is_a_valid_agent_command_line() {
        use clap::Parser as _;
        let line = mk_endpoint(&["https://192.0.2.1:9443", "https://192.0.2.2:9443"]).line(&mk_token());
        let (_, command) = line.split_once(" | ").unwrap();
        muster_agent::cli::Cli::try_parse_from(command.split(' ')).unwrap();
    }

    #[test]
    fn enrolment_command_lists_all_servers_and_quotes_ipv6_urls() {
        let endpoint = mk_endpoint(&["https://a:9443", "https://[2001:db8::1]:9443"]);
        assert!(endpoint.line(&mk_token()).contains("--server https://a:9443 --server 'https://[2001:db8::1]:9443' "));
        assert_eq!(endpoint.authorities(), ["a:9443", "[2001:db8::1]:9443"]);
    }

    #[test]
    fn unsafe_or_invalid_endpoint_values_are_rejected() {
        for url in
            ["https://a;reboot", "https://$(reboot)", "http://a:1", "https://a:1 --token x", "https://a'b", "https://"]
        {
            assert!(EnrolmentEndpoint::new(vec![url.into()], PIN).is_err(), "{url}");
        }
        assert!(EnrolmentEndpoint::new(vec!["https://a:1".into()], "sha256:00").is_err());
        let boot = |url: &str| BootFiles { urls: vec![url.into()], ..BootFiles::default() };
        assert!(boot("http://a:9080").checked().is_ok() && boot("http://a:9080/$(reboot)").checked().is_err());
        assert!(EnrolmentEndpoint::new(Vec::new(), PIN).is_err());
    }
}
