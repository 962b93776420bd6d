//! Runs curl and other download tools, and reads the checksums that projects publish beside their files.

use std::io::ErrorKind;
use std::process::{Command, Stdio};

use muster_model::artifact;

use crate::console::plain;
use crate::exit::{Exit, Failure};

/// The size limit of a checksum file, in bytes.
pub(crate) const CHECKSUMS_BYTES_MAX: u64 = 1024 * 1024;

/// Downloads `checksum_url`, and returns the SHA-256 that it has for the file at `url`.
///
/// # Errors
/// Fails if the download fails, or has no such digest.
pub(crate) fn published_checksum(checksum_url: &str, url: &str) -> Result<String, Failure> {
    let checksums = output(curl(checksum_url).args(["--max-filesize", &CHECKSUMS_BYTES_MAX.to_string()]));
    let checksums = checksums.map_err(|why| unavailable(checksum_url, &why))?;
    let sha256 = checksum_in(&String::from_utf8_lossy(&checksums), url);
    sha256.ok_or_else(|| Failure::new(Exit::Failed, format!("{checksum_url} has no SHA-256 for {url}")))
}

/// Returns the SHA-256 of the file at `url` from its checksum file, which holds either only a digest, or the
/// output of `sha256sum`, possibly within a PGP message.
pub(crate) fn checksum_in(text: &str, url: &str) -> Option<String> {
    let is_own = |name: &str| name.trim_start_matches('*').rsplit('/').next() == url.rsplit('/').next();
    let mut digests = text.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        let digest = words.next()?.to_ascii_lowercase();
        words.next().is_none_or(is_own).then_some(digest)
    });
    digests.find(|digest| artifact::is_sha256(digest))
}

/// Returns the failure of a download.
pub(crate) fn unavailable(url: &str, why: &str) -> Failure {
    Failure::new(Exit::Failed, format!("cannot download {url}: {why}"))
        .with_next("check the version, the mirror and the network")
}

/// Returns a command that downloads `url`. It follows no redirect from HTTPS to HTTP.
pub(crate) fn curl(url: &str) -> Command {
    let mut command = Command::new("curl");
    command.args(["--silent", "--show-error", "--fail", "--location", "--globoff", "--netrc-optional", "--retry", "3"]);
    // A stalled transfer counts as a timeout, which curl retries.
    command.args(["--connect-timeout", "30", "--speed-limit", "1", "--speed-time", "60"]);
    if url.starts_with("https:") {
        command.args(["--proto-redir", "=https"]);
    }
    command.args(["--url", url]);
    command
}

/// Runs a command and returns its standard output. The error is the last error message that it printed.
pub(crate) fn output(command: &mut Command) -> Result<Vec<u8>, String> {
    let program = command.get_program().display().to_string();
    let output = command.stdin(Stdio::null()).output().map_err(|error| match error.kind() {
        ErrorKind::NotFound => format!("{program} is not installed"),
        _ => format!("cannot run {program}: {error}"),
    })?;
    if output.status.success() {
        return Ok(output.stdout);
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    // curl follows a certificate error with a paragraph of advice, and kubeadm each error with a line.
    let last = (errors.lines().rfind(|line| line.starts_with("curl: ("))).or_else(|| {
        errors.lines().rfind(|line| !line.trim().is_empty() && !line.starts_with("To see the stack trace"))
    });
    // skopeo logs `time="…" level=fatal msg="…"`.
    let unquoted = |line: &str| Some(line.split_once(" msg=\"")?.1.strip_suffix('"')?.replace("\\\"", "\""));
    let message = last.map(|line| plain(&unquoted(line).unwrap_or_else(|| line.to_owned())));
    Err(message.unwrap_or_else(|| format!("{program} ended with {}", output.status)))
}
