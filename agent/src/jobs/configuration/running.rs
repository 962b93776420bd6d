//! Compares what runs, and what the next boot would apply, with the node's files. These checks are cheap: jobs observe
//! their effects with them, and the agent repeats them on a joined node.

use std::collections::BTreeMap;

use muster_model::host::HostSettings;

use super::host::{SYSCTL_FILE, read_sysctl, sysctl_path};
use super::manifest;
use crate::clients::api::items;
use crate::host::content::read_text;
use crate::host::static_pods::Pod;
use crate::host::{Host, PROXY_FILE};

/// What a user must do if a static Pod does not run with its manifest.
pub(crate) const STATIC_POD_FIX: &str =
    "remove copies of the manifest from /etc/kubernetes/manifests, check the kubelet's staticPodPath, and restart it";
/// What a user must do if something undoes a host setting.
pub(crate) const HOST_FIX: &str = "remove the cause on the machine, or leave that setting out of the cluster file";
/// The parents of `sysctl.d` and `modprobe.d`. A file hides those of the same name in the later ones (sysctl.d(5)).
const CONFIGURATION_ROOTS: [&str; 4] = ["/etc", "/run", "/usr/local/lib", "/usr/lib"];

/// Describes a flag in which the process of `pod` differs from its manifest. Returns `None` if they match, or if
/// the Pod does not run. Values are left out, because they may be secret.
pub(crate) fn outdated_flag(host: &dyn Host, pod: Pod) -> Option<String> {
    let running = host.process_words(pod.process(host)?.pid, "cmdline")?;
    let (path, name) = (pod.manifest(), pod.name);
    let manifest = manifest::parse(&read_text(host, &path));
    let container = items(&manifest["spec"]["containers"]).iter().find(|it| it["name"] == name)?;
    let words = items(&container["command"]).iter().chain(items(&container["args"]));
    let written: Vec<&str> = words.filter_map(|word| word.as_str()).filter(|word| word.starts_with("--")).collect();
    let flag_name = |word: &str| word.split(['=', ' ']).next().unwrap_or_default().to_owned();
    let has_flag = |word: &str| running.iter().any(|it| flag_name(it) == flag_name(word));
    // A wrapper, such as `sh -c` or a script in the image, may add and rename flags.
    let program = |word: &str| word.rsplit('/').next().map(str::to_owned);
    let is_wrapped = container["command"][0].as_str().and_then(program) != program(running.first()?);
    // The kubelet expands `$(NAME)`.
    let mut literal = written.iter().copied().filter(|word| !word.contains('$') && (!is_wrapped || has_flag(word)));
    let missing = literal.find(|word| !running.iter().any(|it| it == word));
    let mut extra = running.iter().filter(|word| word.starts_with("--") && !is_wrapped).map(|word| flag_name(word));
    let flag = missing.map(flag_name);
    let flag = flag.or_else(|| extra.find(|flag| written.iter().all(|word| flag_name(word) != *flag)))?;
    Some(format!("{name} runs with another {flag} than {path} has"))
}

/// Returns the paths of the `.conf` files in the directories called `directory`, by file name.
fn drop_ins(host: &dyn Host, directory: &str) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    for root in CONFIGURATION_ROOTS.iter().rev() {
        let names = host.files(&format!("{root}/{directory}")).unwrap_or_default();
        let names = names.into_iter().filter(|name| name.ends_with(".conf"));
        all.extend(names.map(|name| (name.clone(), format!("{root}/{directory}/{name}"))));
    }
    all
}

/// Returns the keys that systemd-sysctl sets after those of the host settings, each with its file.
pub(crate) fn sysctl_overrides(host: &dyn Host) -> BTreeMap<String, String> {
    let own = SYSCTL_FILE.rsplit('/').next().unwrap_or_default();
    let mut all = BTreeMap::new();
    for (_, path) in drop_ins(host, "sysctl.d").into_iter().filter(|(name, _)| name.as_str() > own) {
        let text = read_text(host, &path);
        let settings = text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';']));
        let keys = settings.filter_map(|line| Some(line.split_once('=')?.0.trim().trim_start_matches('-').to_owned()));
        all.extend(keys.map(|key| (key, path.clone())));
    }
    all
}

/// Returns the file that keeps systemd-modules-load from loading `module`. `modprobe` loads it nevertheless.
fn blacklist(host: &dyn Host, module: &str) -> Option<String> {
    let entry = ["blacklist".to_owned(), module.replace('-', "_")];
    let lists = |line: &str| line.split_whitespace().map(|word| word.replace('-', "_")).eq(entry.iter().cloned());
    // A module that is built in has no such file.
    let is_loadable = host.exists(&format!("/sys/module/{}/initstate", entry[1]));
    drop_ins(host, "modprobe.d").into_values().find(|path| is_loadable && read_text(host, path).lines().any(lists))
}

/// Describes a host setting that the next boot would not apply, with the file that is to blame.
pub(crate) fn lost_at_boot(host: &dyn Host, settings: &HostSettings) -> Option<String> {
    let overrides = sysctl_overrides(host);
    let of_sysctl = settings.sysctl_values().find_map(|(key, _)| {
        let (_, file) = overrides.iter().find(|(other, _)| sysctl_path(other) == sysctl_path(key))?;
        Some(format!("at the next boot, {file} would override the sysctl {key}"))
    });
    of_sysctl.or_else(|| {
        let mut modules = settings.kernel_modules.iter();
        modules.find_map(|it| Some(format!("at the next boot, {} would block the module {it}", blacklist(host, it)?)))
    })
}

/// Describes a sysctl for which the kernel has accepted a number but granted less, as it does for huge pages.
pub(crate) fn reduced_sysctl(host: &dyn Host, settings: &HostSettings) -> Option<String> {
    settings.sysctl_values().find_map(|(key, value)| {
        let (wanted, granted) = (value.parse::<u128>().ok()?, read_sysctl(host, key).parse::<u128>().ok()?);
        (granted < wanted).then(|| format!("the kernel has reduced the sysctl {key} from {wanted} to {granted}"))
    })
}

/// Describes a variable of the proxy that the running containerd lacks. Its value may contain a password.
pub(crate) fn missing_proxy(host: &dyn Host) -> Option<String> {
    let (wanted, running) =
        (read_text(host, PROXY_FILE), host.process_words(host.process_id("containerd")?, "environ")?);
    let name = wanted.lines().find(|line| !running.iter().any(|it| it == line))?.split('=').next()?;
    Some(format!("containerd runs with another {name} than {PROXY_FILE} has: see `systemctl cat containerd`"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::host::RealHost;

    #[test]
    fn only_a_later_file_or_a_blacklist_undoes_a_setting_at_boot() {
        let root = tempfile::tempdir().unwrap();
        let host = RealHost::new(root.path().to_owned(), "", String::new());
        let write = |path: &str, text: &str| host.write_atomic(path, 0o600, text.as_bytes()).unwrap();
        let settings = json!({ "sysctls": { "vm.swappiness": 1 }, "kernelModules": ["usb-storage"] });
        let settings: HostSettings = serde_json::from_value(settings).unwrap();
        write("/etc/sysctl.d/99-sysctl.conf", "vm.swappiness=60");
        write("/etc/sysctl.d/zz.conf.bak", "vm.swappiness=60");
        write("/usr/lib/sysctl.d/zz.conf", "# vm.swappiness=60\n -vm/swappiness = 60");
        let expected = "at the next boot, /usr/lib/sysctl.d/zz.conf would override the sysctl vm.swappiness";
        assert_eq!(lost_at_boot(&host, &settings).unwrap(), expected);
        write("/etc/sysctl.d/zz.conf", "");
        write("/etc/modprobe.d/site.conf", "blacklist  usb_storage");
        assert_eq!(lost_at_boot(&host, &settings), None, "the file is hidden, and the module is built in");
        write("/sys/module/usb_storage/initstate", "live");
        assert!(lost_at_boot(&host, &settings).unwrap().contains("/etc/modprobe.d/site.conf would block"));
    }
}
