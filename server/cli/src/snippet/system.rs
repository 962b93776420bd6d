//! Snippets for systems that are already installed or being installed. They download the agent,
//! verify it and install it as a service.

use serde_json::json;

use super::SnippetInputs;

/// The tmpfs path at which an install script stores the enrolment token for the agent to read.
const TOKEN_PATH: &str = "/run/muster-token";
const AGENT: &str = "muster-agent-";
/// The agent's install path for Ignition. `/usr/local` is read-only on Flatcar, whereas `/opt` is
/// writable on both Flatcar and Fedora CoreOS.
const IGNITION_AGENT_PATH: &str = "/opt/bin/muster-agent";

/// Returns the `(architecture, SHA-256)` of each agent binary.
fn agents<'a>(inputs: &'a SnippetInputs<'_>) -> impl Iterator<Item = (&'a str, &'a str)> {
    let files = inputs.endpoint.boot().digests.iter();
    files.filter_map(|(name, digest)| Some((name.strip_prefix(AGENT)?, digest.as_str())))
}

/// Returns the arguments that run `muster-agent install`.
fn install(inputs: &SnippetInputs<'_>) -> Vec<String> {
    let mut words = vec!["install".to_owned(), "--server".to_owned(), inputs.endpoint.authorities().join(",")];
    words.extend(["--ca-hash".to_owned(), inputs.endpoint.pin().to_string()]);
    words.extend(inputs.role.into_iter().flat_map(|role| ["--role".to_owned(), role.to_owned()]));
    words.extend(inputs.token.into_iter().flat_map(|_| ["--token-file".to_owned(), TOKEN_PATH.to_owned()]));
    words
}

/// Returns a POSIX shell command that downloads a file of the agent release into the current
/// directory and verifies its digest. The file name is `{before}{architecture}{after}`. The
/// expected digests are embedded in the command instead of being downloaded with the file.
pub(super) fn fetch(inputs: &SnippetInputs<'_>, before: &str, after: &str) -> String {
    let boot = inputs.endpoint.boot();
    let from = |url| format!("curl -fsSgO --connect-timeout 20 {url}/boot/{}/{before}$(uname -m){after}", boot.release);
    let files = boot.digests.iter().filter(|(name, _)| name.starts_with(before) && name.ends_with(after));
    let sums: Vec<String> = files.map(|(name, digest)| format!("{digest}  {name}")).collect();
    let urls: Vec<String> = boot.urls.iter().map(from).collect();
    // Retry, because the network or DNS may come up late on first boot and this command runs only
    // once.
    let get = format!("for try in $(seq 24); do {} && break; sleep 5; done", urls.join(" || "));
    format!("{get}; printf \"{}\\n\" | sha256sum -c --ignore-missing", sums.join("\\n"))
}

/// Returns a one-line POSIX shell command that installs the agent. It contains no single quotes.
fn shell(inputs: &SnippetInputs<'_>) -> String {
    format!(
        "set -e; d=/usr/local/bin; [ -w $d ] || d=/opt/bin; mkdir -p $d; cd $d; {}; \
         mv {AGENT}$(uname -m) muster-agent; chmod 755 muster-agent; ./muster-agent {}",
        fetch(inputs, AGENT, ""),
        install(inputs).join(" ")
    )
}

pub(super) fn cloud_init(inputs: &SnippetInputs<'_>) -> String {
    let mut text = "#cloud-config\n".to_owned();
    if let Some(token) = inputs.token {
        text += &format!("write_files: [{{path: {TOKEN_PATH}, permissions: \"0600\", content: {}}}]\n", token.expose());
    }
    text + &format!("runcmd:\n  - [sh, -c, '{}']", shell(inputs))
}

/// Encodes `text` as a `data:` URL. Ignition rejects brackets, spaces and quotes in these URLs, so
/// everything except letters, digits and `-._` is percent-encoded.
fn data_url(text: &str) -> String {
    let encoded = text.bytes().map(|byte| match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    });
    format!("data:,{}", encoded.collect::<String>())
}

/// Renders the Ignition configuration, which is limited to one architecture and one server.
pub(super) fn ignition(inputs: &SnippetInputs<'_>) -> String {
    let file = |path: &str, mode: u32, source: String, hash: Option<&str>| {
        let mut contents = json!({"source": source});
        if let Some(hash) = hash {
            contents["verification"] = json!({"hash": format!("sha256-{hash}")});
        }
        json!({"path": path, "mode": mode, "contents": contents})
    };
    let boot = inputs.endpoint.boot();
    let digest = |name: &str| boot.digests.get(name).map(String::as_str);
    let of_release =
        |name: &str| boot.urls.first().map(|url| format!("{url}/boot/{}/{name}", boot.release)).unwrap_or_default();
    let (agent, unit) = ("muster-agent-x86_64", "muster-agent.service");
    let role = inputs.role.map(|role| format!("role = {role:?}\n")).unwrap_or_default();
    let token = inputs.token.map(|_| "token_file = \"/etc/muster/token\"\n").unwrap_or_default();
    let settings =
        format!("server = {:?}\nca_hash = \"{}\"\n{role}{token}", inputs.endpoint.authorities(), inputs.endpoint.pin());
    let mut files = vec![
        file(IGNITION_AGENT_PATH, 0o755, of_release(agent), digest(agent)),
        file("/etc/systemd/system/muster-agent.service", 0o644, of_release(unit), digest(unit)),
        file("/etc/muster/agent.toml", 0o644, data_url(&settings), None),
    ];
    files.extend(inputs.token.map(|token| file("/etc/muster/token", 0o600, data_url(token.expose()), None)));
    // systemd does not search `/opt/bin`, so the drop-in uses absolute paths.
    let place = format!(
        "[Service]\nExecCondition=\nExecCondition={IGNITION_AGENT_PATH} configured\nExecStart=\nExecStart={IGNITION_AGENT_PATH} run\n"
    );
    json!({
        "ignition": {"version": "3.3.0"},
        "storage": {"files": files},
        "systemd": {"units": [{"name": unit, "enabled": true, "dropins": [{"name": "place.conf", "contents": place}]}]},
    })
    .to_string()
}

/// Renders QEMU options that pass the agent's enrolment settings as systemd credentials. Commas in
/// values are doubled; see `-smbios` in qemu(1).
pub(super) fn credentials(inputs: &SnippetInputs<'_>) -> String {
    let option = |arg: String| format!("-smbios type=11,value=io.systemd.credential:{}", arg.replace(',', ",,"));
    inputs.kernel_args().into_iter().map(option).collect::<Vec<_>>().join(" \\\n")
}

pub(super) fn ansible(inputs: &SnippetInputs<'_>) -> String {
    let digests: Vec<String> =
        agents(inputs).map(|(architecture, digest)| format!("'{architecture}': '{digest}'")).collect();
    let boot = inputs.endpoint.boot();
    let of_release = |url| format!("{url}/boot/{}/{AGENT}{{{{ ansible_architecture }}}}", boot.release);
    let url = boot.urls.first().map(of_release).unwrap_or_default();
    let sum = format!("sha256:{{{{ {{{}}}[ansible_architecture] }}}}", digests.join(", "));
    // Ansible prints the first line of a failed task and the 2 lines before it, despite `no_log`.
    // The token must not appear in those lines.
    let token = inputs.token.map(|token| {
        format!(
            "- no_log: true\n  ansible.builtin.copy:\n    content: {}\n    dest: {TOKEN_PATH}\n    mode: \"0600\"\n",
            token.expose()
        )
    });
    let words: Vec<String> = install(inputs).iter().map(|word| format!("\"{word}\"")).collect();
    format!(
        "{}- ansible.builtin.get_url: {{url: \"{url}\", dest: /usr/local/bin/muster-agent, mode: \"0755\", checksum: \"{sum}\"}}\n\
         - ansible.builtin.command: {{argv: [/usr/local/bin/muster-agent, {}], creates: /etc/muster/agent.toml}}",
        token.unwrap_or_default(),
        words.join(", ")
    )
}

/// Renders the user data of a Tinkerbell `Hardware` object, which the metadata service passes to
/// cloud-init.
pub(super) fn tinkerbell(inputs: &SnippetInputs<'_>) -> String {
    let lines: Vec<String> = cloud_init(inputs).lines().map(|line| format!("    {line}")).collect();
    format!("spec:\n  userData: |\n{}", lines.join("\n"))
}

/// Renders a Foreman snippet that installs the agent. Include it with `<%= snippet 'muster' %>` in
/// a shell section of a provisioning template.
pub(super) fn foreman(inputs: &SnippetInputs<'_>) -> String {
    format!("<%#\nkind: snippet\nname: muster\n-%>\n{}", shell_line(inputs))
}

/// Returns a one-line command that installs the agent when pasted into a root shell. The command
/// does not change that shell's state or expose the enrolment token in the process list.
pub(super) fn shell_line(inputs: &SnippetInputs<'_>) -> String {
    let token = inputs.token.map(|token| format!("(umask 077; echo {} >{TOKEN_PATH}); ", token.expose()));
    format!("{}({})", token.unwrap_or_default(), shell(inputs))
}
