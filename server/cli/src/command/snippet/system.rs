//! For systems that are there already, or are being installed: they fetch the agent, check it, and
//! make it a service.

use serde_json::json;

use super::SnippetInputs;

/// Where a token lies until the agent has taken it over: a file system in memory.
const TOKEN_PATH: &str = "/run/muster-token";
const AGENT: &str = "muster-agent-";
/// On Flatcar `/usr/local` is read-only. `/opt` can be written there, and on Fedora CoreOS too.
const IGNITION_PLACE: &str = "/opt/bin/muster-agent";

/// `(architecture, SHA-256)` of each agent.
fn agents<'a>(told: &'a SnippetInputs<'_>) -> impl Iterator<Item = (&'a str, &'a str)> {
    let files = told.endpoint.boot().digests.iter();
    files.filter_map(|(name, digest)| Some((name.strip_prefix(AGENT)?, digest.as_str())))
}

/// The words of `muster-agent install`.
fn install(told: &SnippetInputs<'_>) -> Vec<String> {
    let mut words = vec!["install".to_owned(), "--server".to_owned(), told.endpoint.authorities().join(",")];
    words.extend(["--ca-hash".to_owned(), told.endpoint.pin().to_string()]);
    words.extend(told.role.into_iter().flat_map(|role| ["--role".to_owned(), role.to_owned()]));
    words.extend(told.token.into_iter().flat_map(|_| ["--token-file".to_owned(), TOKEN_PATH.to_owned()]));
    words
}

/// A POSIX shell command that downloads a file of this release into the current folder and verifies
/// it. The file's name is `before`, the architecture, and `after`. The digests are part of the
/// snippet, so they do not travel with the file.
pub(super) fn fetch(told: &SnippetInputs<'_>, before: &str, after: &str) -> String {
    let boot = told.endpoint.boot();
    let from = |url| format!("curl -fsSgO --connect-timeout 20 {url}/boot/{}/{before}$(uname -m){after}", boot.release);
    let files = boot.digests.iter().filter(|(name, _)| name.starts_with(before) && name.ends_with(after));
    let sums: Vec<String> = files.map(|(name, digest)| format!("{digest}  {name}")).collect();
    let urls: Vec<String> = boot.urls.iter().map(from).collect();
    // At a first boot the network or the name server may come late, and nothing runs this again.
    let get = format!("for try in $(seq 24); do {} && break; sleep 5; done", urls.join(" || "));
    format!("{get}; printf \"{}\\n\" | sha256sum -c --ignore-missing", sums.join("\\n"))
}

/// One line for a POSIX shell without single quotes in it.
fn shell(told: &SnippetInputs<'_>) -> String {
    format!(
        "set -e; d=/usr/local/bin; [ -w $d ] || d=/opt/bin; mkdir -p $d; cd $d; {}; \
         mv {AGENT}$(uname -m) muster-agent; chmod 755 muster-agent; ./muster-agent {}",
        fetch(told, AGENT, ""),
        install(told).join(" ")
    )
}

pub(super) fn cloud_init(told: &SnippetInputs<'_>) -> String {
    let mut text = "#cloud-config\n".to_owned();
    if let Some(token) = told.token {
        text += &format!("write_files: [{{path: {TOKEN_PATH}, permissions: \"0600\", content: {}}}]\n", token.expose());
    }
    text + &format!("runcmd:\n  - [sh, -c, '{}']", shell(told))
}

/// Ignition rejects brackets, spaces and quotes in these URLs, so everything except letters, digits
/// and `-._` is percent-encoded.
fn data_url(text: &str) -> String {
    let encoded = text.bytes().map(|byte| match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    });
    format!("data:,{}", encoded.collect::<String>())
}

/// Ignition takes one architecture and one server.
pub(super) fn ignition(told: &SnippetInputs<'_>) -> String {
    let file = |path: &str, mode: u32, source: String, hash: Option<&str>| {
        let mut contents = json!({"source": source});
        if let Some(hash) = hash {
            contents["verification"] = json!({"hash": format!("sha256-{hash}")});
        }
        json!({"path": path, "mode": mode, "contents": contents})
    };
    let boot = told.endpoint.boot();
    let digest = |name: &str| boot.digests.get(name).map(String::as_str);
    let of_release =
        |name: &str| boot.urls.first().map(|url| format!("{url}/boot/{}/{name}", boot.release)).unwrap_or_default();
    let (agent, unit) = ("muster-agent-x86_64", "muster-agent.service");
    let role = told.role.map(|role| format!("role = {role:?}\n")).unwrap_or_default();
    let token = told.token.map(|_| "token_file = \"/etc/muster/token\"\n").unwrap_or_default();
    let settings =
        format!("server = {:?}\nca_hash = \"{}\"\n{role}{token}", told.endpoint.authorities(), told.endpoint.pin());
    let mut files = vec![
        file(IGNITION_PLACE, 0o755, of_release(agent), digest(agent)),
        file("/etc/systemd/system/muster-agent.service", 0o644, of_release(unit), digest(unit)),
        file("/etc/muster/agent.toml", 0o644, data_url(&settings), None),
    ];
    files.extend(told.token.map(|token| file("/etc/muster/token", 0o600, data_url(token.expose()), None)));
    // systemd does not look for programs there.
    let place = format!(
        "[Service]\nExecCondition=\nExecCondition={IGNITION_PLACE} configured\nExecStart=\nExecStart={IGNITION_PLACE} run\n"
    );
    json!({
        "ignition": {"version": "3.3.0"},
        "storage": {"files": files},
        "systemd": {"units": [{"name": unit, "enabled": true, "dropins": [{"name": "place.conf", "contents": place}]}]},
    })
    .to_string()
}

/// A comma in a value is written twice: qemu(1), `-smbios`.
pub(super) fn credentials(told: &SnippetInputs<'_>) -> String {
    let option = |arg: String| format!("-smbios type=11,value=io.systemd.credential:{}", arg.replace(',', ",,"));
    told.kernel_args().into_iter().map(option).collect::<Vec<_>>().join(" \\\n")
}

pub(super) fn ansible(told: &SnippetInputs<'_>) -> String {
    let digests: Vec<String> =
        agents(told).map(|(architecture, digest)| format!("'{architecture}': '{digest}'")).collect();
    let boot = told.endpoint.boot();
    let of_release = |url| format!("{url}/boot/{}/{AGENT}{{{{ ansible_architecture }}}}", boot.release);
    let url = boot.urls.first().map(of_release).unwrap_or_default();
    let sum = format!("sha256:{{{{ {{{}}}[ansible_architecture] }}}}", digests.join(", "));
    // Ansible prints the first line of a failed task and the two lines before it, despite `no_log`.
    // So the token must be in none of them.
    let token = told.token.map(|token| {
        format!(
            "- no_log: true\n  ansible.builtin.copy:\n    content: {}\n    dest: {TOKEN_PATH}\n    mode: \"0600\"\n",
            token.expose()
        )
    });
    let words: Vec<String> = install(told).iter().map(|word| format!("\"{word}\"")).collect();
    format!(
        "{}- ansible.builtin.get_url: {{url: \"{url}\", dest: /usr/local/bin/muster-agent, mode: \"0755\", checksum: \"{sum}\"}}\n\
         - ansible.builtin.command: {{argv: [/usr/local/bin/muster-agent, {}], creates: /etc/muster/agent.toml}}",
        token.unwrap_or_default(),
        words.join(", ")
    )
}

/// Its metadata service hands this to cloud-init.
pub(super) fn tinkerbell(told: &SnippetInputs<'_>) -> String {
    let lines: Vec<String> = cloud_init(told).lines().map(|line| format!("    {line}")).collect();
    format!("spec:\n  userData: |\n{}", lines.join("\n"))
}

/// In a template: `<%= snippet 'muster' %>`, where it runs a shell in the new system.
pub(super) fn foreman(told: &SnippetInputs<'_>) -> String {
    format!("<%#\nkind: snippet\nname: muster\n-%>\n{}", shell_line(told))
}

/// Returns a line to paste into root's shell. The subshells keep `set -e` and `cd` from affecting
/// that shell, and `echo` is a built-in, so the token is in no process's arguments.
pub(super) fn shell_line(told: &SnippetInputs<'_>) -> String {
    let token = told.token.map(|token| format!("(umask 077; echo {} >{TOKEN_PATH}); ", token.expose()));
    format!("{}({})", token.unwrap_or_default(), shell(told))
}
