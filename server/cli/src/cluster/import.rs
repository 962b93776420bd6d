//! `muster cluster import`: imports an existing cluster from its kubeconfig, its PKI, or both.

mod scope;

use std::path::Path;

use muster_kubeadm::kubeadm_file::{self, ConvertedConfig};
use muster_model::{ClusterSpec, Kubernetes, names::check_label};
use muster_proto::admin::v1::{ImportClusterRequest, PkiFile, SetClusterCredentialsRequest};
use muster_secrets::pki;
use muster_secrets::pki::kubeconfig::{BYTES_MAX, ClusterLogin};
use zeroize::Zeroizing;

use super::create::check_settings;
use super::file;
use super::{add_machines_hint, warn, with_name_conflict_hint};
use crate::client::{Session, request_id};
use crate::cluster::args::{CredentialsArgs, ImportArgs};
use crate::console::{Console, plain, read_file};
use crate::exit::{Exit, Failure};
use crate::show;

/// Validates the arguments without contacting a server.
pub(super) fn check(args: &ImportArgs) -> Result<(), Failure> {
    let usage = |message: &str| Failure::new(Exit::Usage, message);
    if args.kubeconfig.is_none() {
        if args.pki.is_none() {
            let message =
                "--kubeconfig FILE is needed, or --pki DIR: the cluster's /etc/kubernetes/pki, or a copy of it";
            return Err(usage(message));
        }
        if args.endpoint.is_none() || args.kubernetes.is_none() {
            let next = "pass both options, or --kubeconfig FILE to read their values from the cluster";
            return Err(usage("--endpoint HOST:PORT and --kubernetes VERSION are needed").with_next(next));
        }
    }
    // Omitted values come from the cluster, so placeholders are checked instead.
    let (endpoint, version) = (args.endpoint.as_deref(), args.kubernetes.as_deref());
    let subnets = [&args.pod_subnet, &args.service_subnet];
    check_settings(
        args.name.as_deref().unwrap_or_default(),
        endpoint.unwrap_or("left.out:1"),
        version.unwrap_or("v1.36.2"),
        subnets,
    )
}

pub(crate) async fn run(args: ImportArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let pki = args.pki.as_deref().map(|directory| read_pki(directory, console)).transpose()?.unwrap_or_default();
    let kubeconfig = args.kubeconfig.as_deref().map(|path| read_kubeconfig(path, console)).transpose()?;
    let name = args.name.clone().unwrap_or_default();
    let has_etcd_key = pki.iter().any(|it| it.name == pki::file::ETCD_CA_KEY);
    let request = ImportClusterRequest {
        request_id: request_id(),
        spec: Some((&spec(args)).into()),
        pki,
        kubeconfig: kubeconfig.map(|given| given.render().expose().to_owned()).unwrap_or_default(),
    };
    let bar = console.spinner("inspecting the cluster");
    let imported = session.call(async |client| client.clusters().import_cluster(request.clone()).await).await;
    bar.finish_and_clear();
    let imported = imported.map_err(|failure| with_name_conflict_hint(failure, &name))?;
    let stored = show::spec(&imported);
    let running = imported.spec_with_local_changes.as_ref().map(|spec| spec.read());
    let text = cluster_file(&stored, running.as_ref())?;
    let name = format!("cluster/{}", plain(&show::cluster_name(&imported)));
    console.print_result("Cluster", &imported, &name, &text)?;
    console.info(&format!("{name} imported"));
    warn(&imported, console);
    for line in scope::describe(&imported, has_etcd_key) {
        console.info(&plain(&line));
    }
    console.next(&plain(&format!(
        "save the cluster file, enrol each machine with `muster snippet shell`, approve it under its Node's name, \
         and run `muster node adopt --all --cluster {}`",
        stored.name
    )));
    console.info(&format!("To add new machines: {}", add_machines_hint(&imported, session).await));
    Ok(())
}

/// The header comment of a generated cluster file. It explains the commented-out lines, which are
/// static Pod settings that are missing from the `kubeadm-config` `ConfigMap`.
const LOCAL_CHANGES_HEADER: &str = "\
## The lines that start with a single # are flags and volumes of the static Pods that are not in kubeadm-config.
## To keep them, remove the # and the space after it, and apply this file.
";

/// Renders the `stored` spec as a cluster file. Settings that exist only in the `running` spec are
/// included as commented-out lines, which the user can uncomment to keep them.
fn cluster_file(stored: &ClusterSpec, running: Option<&ClusterSpec>) -> Result<String, Failure> {
    let stored = file::write(stored)?;
    let Some(running) = running else { return Ok(stored) };
    let (mut text, mut remaining) = (LOCAL_CHANGES_HEADER.to_owned(), stored.lines().peekable());
    for line in file::write(running)?.lines() {
        let mark = if remaining.next_if(|next| *next == line).is_some() { "" } else { "# " };
        text.extend([mark, line, "\n"]);
    }
    // The uncommented lines must be the whole stored spec, even if `running` lacks some of them.
    text.extend(remaining.flat_map(|line| [line, "\n"]));
    Ok(text)
}

/// kubeadm's default cluster name.
const KUBEADM_DEFAULT_NAME: &str = "kubernetes";

/// Converts a kubeadm configuration to a cluster file and prints it (`muster cluster import
/// --kubeadm`). Does not contact a server.
pub(crate) fn print_cluster_file(path: &Path, name: Option<String>, console: &mut Console) -> Result<Exit, Failure> {
    let invalid = |why: &str| Failure::new(Exit::Invalid, format!("{}: {why}", path.display()));
    let content = Zeroizing::new(read_file(path, file::BYTES_MAX, console)?);
    let text = Zeroizing::new(muster_common::text::read(&content));
    let ConvertedConfig { mut spec, excluded, warnings } =
        kubeadm_file::read(&text).map_err(|error| invalid(&plain(&error.to_string())))?;
    if let Some(name) = name {
        spec.name = name;
    } else if spec.name == KUBEADM_DEFAULT_NAME {
        console.warn(
            "warning: the cluster has kubeadm's default name; choose a unique one: muster cluster import NAME \
             --kubeadm FILE",
        );
    } else if let Err(problem) = check_label(&spec.name) {
        console.warn(&format!(
            "warning: {}; choose another name: muster cluster import NAME --kubeadm FILE",
            plain(&problem)
        ));
    }
    console.data(file::write(&spec)?.trim_end())?;
    for field in &excluded {
        console.info(&format!("left out {}", plain(field)));
    }
    warnings.iter().for_each(|warning| console.warn(&format!("warning: {}", plain(warning))));
    if spec.kubernetes.endpoint.is_empty() {
        console.warn(
            "warning: the file has no controlPlaneEndpoint; set spec.kubernetes.endpoint to a load balancer or a \
             virtual IP",
        );
    }
    console.next("save the output as FILE, then: muster cluster apply --dry-run -f FILE");
    Ok(Exit::Done)
}

/// Replaces the kubeconfig of an imported cluster (`muster cluster credentials`).
pub(super) async fn replace_credentials(
    args: &CredentialsArgs,
    chosen: Option<&str>,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let kubeconfig = read_kubeconfig(&args.kubeconfig, console)?;
    let cluster = match args.name.as_deref().or(chosen) {
        Some(name) => name.to_owned(),
        None => session.chosen_cluster(None).await?.id,
    };
    let request = SetClusterCredentialsRequest {
        request_id: request_id(),
        cluster,
        kubeconfig: kubeconfig.render().expose().to_owned(),
    };
    let bar = console.spinner("inspecting the cluster");
    let changed = session.call(async |client| client.clusters().set_cluster_credentials(request.clone()).await).await;
    bar.finish_and_clear();
    let cluster = changed?;
    let name = plain(&show::cluster_name(&cluster));
    let message = format!("cluster/{name} has new credentials");
    console.print_result("Cluster", &cluster, &format!("cluster/{name}"), &message)?;
    warn(&cluster, console);
    console.next(&format!("muster describe cluster {name}"));
    Ok(())
}

/// Builds the spec of an imported cluster from the arguments. The spec has no pools, because the
/// server adds them during the import.
fn spec(args: ImportArgs) -> ClusterSpec {
    let kubernetes = Kubernetes {
        version: args.kubernetes.unwrap_or_default(),
        endpoint: args.endpoint.unwrap_or_default(),
        pod_subnet: args.pod_subnet.unwrap_or_default(),
        service_subnet: args.service_subnet.unwrap_or_default(),
        dns_domain: args.dns_domain.unwrap_or_default(),
        csr_approval: args.csr_approval,
        ..Kubernetes::default()
    };
    ClusterSpec { name: args.name.unwrap_or_default(), kubernetes, ..ClusterSpec::default() }
}

/// Reads and validates a kubeconfig. Only its current context is kept, so that unrelated
/// credentials never leave this machine.
fn read_kubeconfig(path: &Path, console: &mut Console) -> Result<ClusterLogin, Failure> {
    let invalid = |message: String| Failure::new(Exit::Invalid, format!("{}: {}", path.display(), plain(&message)));
    let content = Zeroizing::new(read_file(path, BYTES_MAX as u64, console)?);
    let text = Zeroizing::new(muster_common::text::read(&content));
    let kubeconfig = ClusterLogin::parse(&text).map_err(|error| invalid(error.to_string()))?;
    let now_ms = u64::try_from(console.now().as_millisecond()).unwrap_or(0);
    kubeconfig.check_dates(now_ms).map_err(|error| invalid(error.to_string()))?;
    Ok(kubeconfig)
}

/// Reads and validates the files in a kubeadm PKI directory that all control-plane nodes share.
/// Files specific to one node are skipped.
fn read_pki(directory: &Path, console: &mut Console) -> Result<Vec<PkiFile>, Failure> {
    let invalid = |message: String| Failure::new(Exit::Invalid, message);
    let files = pki::read_dir(directory).map_err(|error| invalid(format!("cannot read the PKI: {error}")))?;
    let now_ms = u64::try_from(console.now().as_millisecond()).unwrap_or(0);
    let imported = pki::import(&files, now_ms)
        .map_err(|error| invalid(format!("{}: {}", directory.display(), plain(&error.to_string()))))?;
    report(&imported.report, console);
    let files = imported.pki.files.iter();
    Ok(files.map(|(name, file)| PkiFile { name: (*name).to_owned(), content: file.expose().into() }).collect())
}

fn report(report: &pki::ImportReport, console: &mut Console) {
    if !report.missing.is_empty() {
        console.info(&format!(
            "not in the PKI: {}; operations that need these files will be rejected",
            report.missing.join(", ")
        ));
    }
    for ca in &report.cas {
        if ca.key == pki::KeyReport::External {
            let file = ca.ca.certificate_file();
            console.info(&format!("{file} has no private key: treating it as an external CA"));
        }
        let now_ms = u64::try_from(console.now().as_millisecond()).unwrap_or(0);
        for certificate in ca.certificates.iter().filter(|certificate| certificate.expires_soon) {
            let when = if certificate.not_after_ms < now_ms { "has expired" } else { "expires within 90 days" };
            console.warn(&format!("warning: {} {when}", plain(&certificate.subject)));
        }
    }
}

#[cfg(test)]
mod tests {
    use muster_secrets::pki::{ClusterPki, KeyAlgorithm};

    use super::*;
    use crate::common_args::Format;
    use crate::console::testing::{mk_console, noon};

    fn mk_directory() -> tempfile::TempDir {
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(directory.path().join("etcd")).unwrap();
        let now_ms = noon().as_millisecond().try_into().unwrap();
        for (name, file) in ClusterPki::generate(KeyAlgorithm::EcdsaP256, now_ms).unwrap().files {
            std::fs::write(directory.path().join(name), file.expose()).unwrap();
        }
        directory
    }

    #[test]
    fn imported_cluster_file_lists_local_changes_as_comments_that_are_valid_when_uncommented() {
        let spec = |cluster: serde_json::Value| {
            let kubernetes = serde_json::json!({ "version": "v1.34.3", "endpoint": "k8s.example:6443" });
            let spec =
                serde_json::json!({ "name": "old", "kubernetes": kubernetes, "kubeadm": { "cluster": cluster } });
            ClusterSpec::from_json(&spec.to_string()).unwrap()
        };
        let flags = |names: &[&str]| {
            let flags: Vec<_> = names.iter().map(|name| serde_json::json!({ "name": name, "value": "2" })).collect();
            serde_json::json!({ "extraArgs": flags })
        };
        let stored = spec(serde_json::json!({ "scheduler": flags(&["v"]) }));
        let running = spec(serde_json::json!({ "apiServer": flags(&["v"]), "scheduler": flags(&["v", "x"]) }));
        let text = cluster_file(&stored, Some(&running)).unwrap();
        assert_eq!(file::read(&text, "f").unwrap(), stored);
        assert_eq!(file::read(&text.replace("\n# ", "\n"), "f").unwrap(), running);
    }

    #[test]
    fn only_pki_files_shared_by_all_control_planes_are_read() {
        let directory = mk_directory();
        std::fs::write(directory.path().join("apiserver.key"), "of one machine").unwrap();
        let (mut console, written) = mk_console(Format::Table);
        let pki = read_pki(directory.path(), &mut console).unwrap();
        let names: Vec<&str> = pki.iter().map(|file| file.name.as_str()).collect();
        assert_eq!(names.len(), 8);
        assert!(names.contains(&"etcd/ca.key") && !names.contains(&"apiserver.key"), "{names:?}");
        assert_eq!(written.err(), "");
    }

    #[test]
    fn missing_pki_files_are_reported() {
        let directory = mk_directory();
        std::fs::remove_file(directory.path().join("ca.key")).unwrap();
        std::fs::remove_file(directory.path().join("sa.key")).unwrap();
        let (mut console, written) = mk_console(Format::Table);
        assert_eq!(read_pki(directory.path(), &mut console).unwrap().len(), 6);
        assert!(written.err().contains("not in the PKI: sa.key"), "{}", written.err());
        assert!(written.err().contains("ca.crt has no private key"), "{}", written.err());
    }

    #[test]
    fn mismatched_ca_key_is_rejected_locally() {
        let directory = mk_directory();
        std::fs::copy(directory.path().join("etcd/ca.key"), directory.path().join("ca.key")).unwrap();
        let failure = read_pki(directory.path(), &mut mk_console(Format::Table).0).unwrap_err();
        assert_eq!(failure.exit, Exit::Invalid);
        assert!(failure.message.contains("ca.key"), "{failure}");
    }

    #[test]
    fn pki_directory_without_ca_is_rejected() {
        let directory = tempfile::tempdir().unwrap();
        let failure = read_pki(directory.path(), &mut mk_console(Format::Table).0).unwrap_err();
        assert!(failure.message.contains("ca.crt"), "{failure}");
    }
}
