//! Tests cluster manifests and kubectl certificates with the real binaries and a simulated control
//! plane. `tests/lab/access.sh` tests both against real Kubernetes.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::{fs, thread};

use anyhow::{Context as _, Result, anyhow, ensure};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_tests::{ClusterFile, MEDIUM_TIMEOUT, Output, Server, eventually};
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use serde_json::Value;

const CANARY: &str = "canary-of-the-plugin";

fn wait_for_description(server: &Server, text: &str) -> Result<()> {
    let output = server.wait_for_output(&["describe", "cluster", "prod"], &[text])?;
    ensure!(output.code == 0, "{output:?}");
    Ok(())
}

fn refuses(server: &Server, command: &[&str], why: &str) -> Result<()> {
    let refused = server.muster(command)?;
    ensure!(refused.code != 0 && refused.stderr.contains(why), "{refused:?}");
    Ok(())
}

/// Writes a Secret manifest that compresses to at least 400 KB, which is near the size limit.
fn write_plugin(path: &Path) -> Result<()> {
    let noise = STANDARD.encode((0..400_000).map(|_| fastrand::u8(..)).collect::<Vec<_>>());
    let head = "apiVersion: v1\nkind: Secret\nmetadata: { name: plugin }";
    Ok(fs::write(path, format!("{head}\nstringData: {{ key: {CANARY} }}\ndata:\n  noise: {noise}\n"))?)
}

#[test]
#[ignore = "e2e: slow"]
fn addons_are_applied_to_the_cluster_whenever_they_change() -> Result<()> {
    let server = Server::bootstrap()?;
    let (plugin, describe) = (server.home().join("cni.yaml"), ["describe", "cluster", "prod"]);
    let named = plugin.display().to_string();
    let create = |name| {
        let settings = ["--endpoint=prod.example:6443", "--kubernetes=v1.36.2", "--key-algorithm=ECDSA-P256"];
        [&["cluster", "create", name, "--manifest", &named][..], &settings].concat()
    };
    fs::write(&plugin, "kind: Secret")?;
    refuses(&server, &create("prod"), "cni.yaml: object 1 has no apiVersion")?;
    write_plugin(&plugin)?;
    // Re-sealing the add-ons of 2 clusters needs more than one Raft log entry.
    server.done(&create("prod")).and_then(|_| server.done(&create("other")))?;
    wait_for_description(&server, "1 objects): the cluster has no control plane yet")?;
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]);
    let lines = file.apply(&server)?;
    let mut plane = server.machine("cp1")?;
    plane.paste(&lines[0].line, "")?;
    wait_for_description(&server, "cni: Ready")?;
    wait_for_description(&server, "10.244.0.0/16")?;

    server.done(&["fleet", "seal", "rotate"])?;
    eventually("the old data key is retired", MEDIUM_TIMEOUT, || {
        let seal = server.json(&["fleet", "seal", "status"]).map_err(|error| format!("{error:#}"))?;
        if seal["dataKeys"].as_array().is_some_and(|keys| keys.len() == 1) { Ok(()) } else { Err(seal.to_string()) }
    })?;
    let path = server.home().join("prod.yaml").display().to_string();
    let apply = |addons: &str, options: &[&str]| {
        fs::write(&path, format!("{}  addons: {addons}\n", file.text()))?;
        server.done(&[&["cluster", "apply", "-f", &path], options].concat())
    };
    let applied_since = || {
        let clusters = server.json(&["get", "clusters"])?;
        let prod = clusters["items"].as_array().into_iter().flatten().find(|it| it["addons"][0]["phase"] == "Ready");
        prod.map(|it| it["addons"][0]["since"].clone()).context("no add-on is applied")
    };
    let (first, listed) = (applied_since()?, "[{ name: cni, files: [cni.yaml] }]");
    assert_eq!(apply(listed, &[])?, "cluster/prod unchanged\n");
    assert_eq!(applied_since()?, first);
    write_plugin(&plugin)?;
    let mut printed = apply(listed, &["--dry-run"])? + &apply(listed, &[])?;
    ensure!(printed.matches("spec.addons[cni]: cni.yaml changed").count() == 2, "{printed}");
    wait_for_description(&server, "cni: Ready")?;
    assert_ne!(applied_since()?, first);

    for command in [&["get", "clusters", "-o", "yaml"][..], &describe, &["events"], &["fleet", "audit", "export"]] {
        printed += &server.done(command)?;
    }
    ensure!(printed.contains("SetAddons") && !(printed + &server.log()).contains(CANARY));
    ensure!(apply("[]", &[])?.contains("spec.addons[cni]: removed"));
    ensure!(!server.done(&describe)?.contains("Add-on:"));
    Ok(())
}

/// Runs the `exec` entry of a kubeconfig's first user, as kubectl does.
fn exec(server: &Server, kubeconfig: &Value) -> Result<Output> {
    let arguments = kubeconfig["users"][0]["user"]["exec"]["args"].as_array().context("no exec entry")?;
    server.muster(&arguments.iter().filter_map(Value::as_str).collect::<Vec<_>>())
}

/// Returns the certificate in an `ExecCredential` as lossy text, for searching its subject names.
fn certificate(output: &Output) -> Result<String> {
    let credential: Value = serde_json::from_str(&output.stdout).with_context(|| output.stderr.clone())?;
    let pem = credential["status"]["clientCertificateData"].as_str().context("no certificate")?;
    Ok(String::from_utf8_lossy(&CertificateDer::from_pem_slice(pem.as_bytes())?).into_owned())
}

/// Sets the timestamp field `time` in a credential cache file to a time in the past.
fn backdate_cache_field(cache: &Path, time: &str) -> Result<()> {
    let mut cached: Value = serde_json::from_slice(&fs::read(cache)?)?;
    cached[time] = 1.into();
    Ok(fs::write(cache, cached.to_string())?)
}

fn cache_in(directory: &Path) -> Result<PathBuf> {
    let mut files = fs::read_dir(directory)?.filter_map(|entry| Some(entry.ok()?.path()));
    files.find(|path| path.extension().is_some_and(|end| end == "kubectl")).context("no cache")
}

#[test]
#[ignore = "e2e: slow"]
fn user_gets_a_kubectl_certificate_for_their_role_until_their_access_is_revoked() -> Result<()> {
    let mut server = Server::bootstrap()?;
    let lines = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]).apply(&server)?;
    refuses(&server, &["kubeconfig"], "has no control plane yet")?;
    let mut plane = server.machine("cp1")?;
    plane.paste(&lines[0].line, "")?;
    server.done(&["wait", "cluster/prod", "--for", "control-planes=1"])?;
    wait_for_description(&server, "Next: muster kubeconfig prod")?;
    refuses(&server, &["kubeconfig", "--ttl=2h"], "one hour")?;
    let written = server.muster(&["kubeconfig"])?;
    ensure!(written.stdout.contains("(cluster-admin)") && written.stderr.contains("--address"), "{written:?}");
    ensure!(!fs::read_to_string(server.home().join(".kube/config"))?.contains("PRIVATE"));
    let unbound = "kubectl may say Forbidden";
    ensure!(!written.stderr.contains(unbound), "{written:?}");
    plane.report_fault(&server, "ApiServerDown")?;
    wait_for_description(&server, "kube-apiserver is not running")?;
    let bob = server.home().join("bob.toml").display().to_string();
    server.done(&["user", "add", "bob", "--role=viewer", "--to-file", &bob])?;
    let warned = server.muster(&["kubeconfig", "--print", "--config", &bob])?;
    ensure!(warned.stderr.contains(unbound) && warned.stderr.contains("kube-apiserver is not running"), "{warned:?}");
    plane.report_fault(&server, "")?;
    let own = server.json(&["kubeconfig", "--print", "--address=127.0.0.1:1"])?;
    assert_eq!(own["clusters"][0]["cluster"]["tls-server-name"], "prod.example");
    ensure!(certificate(&exec(&server, &own)?)?.contains("muster:key:server-1:"));

    let directory = server.home().join("ann");
    server.done(&["user", "add", "ann", "--role", "approver", "--to", &directory.display().to_string()])?;
    let config = format!("--config={}/config.toml", directory.display());

    let anns = server.json(&["kubeconfig", "--print", "--address=127.0.0.1:1", &config])?;
    let (first, cache) = (certificate(&exec(&server, &anns)?)?, cache_in(&directory)?);
    ensure!(first.contains("muster:user:ann") && first.contains("muster:key:ann:"));
    assert_eq!(fs::metadata(&cache)?.permissions().mode() & 0o777, 0o600);
    backdate_cache_field(&cache, "end_s")?;
    let all = thread::scope(|scope| {
        let calls = [(); 4].map(|()| scope.spawn(|| certificate(&exec(&server, &anns)?)));
        calls.into_iter().map(|call| call.join().map_err(|_| anyhow!("a panic"))?).collect::<Result<Vec<_>>>()
    })?;
    ensure!(all.iter().all(|one| *one == all[0] && *one != first));
    let audit = server.done(&["fleet", "audit", "export"])?;
    assert_eq!(audit.lines().filter(|line| line.contains("user/ann") && line.contains("(Approver, ")).count(), 2);

    let revoked = server.done(&["user", "revoke", "ann", "--yes"])?;
    ensure!(revoked.contains("kubectl of ann has lost its role in cluster prod"), "{revoked}");
    backdate_cache_field(&cache, "renew_s")?;
    let kept = exec(&server, &anns)?;
    ensure!(certificate(&kept)? == all[0] && kept.stderr.contains("it was revoked"), "{}", kept.stderr);
    backdate_cache_field(&cache, "end_s")?;
    let refused = exec(&server, &anns)?;
    ensure!(refused.code != 0 && refused.stdout.is_empty() && refused.stderr.contains("it was revoked"));

    server.kill()?;
    let cache = cache_in(server.user_config().parent().context("no directory")?)?;
    backdate_cache_field(&cache, "renew_s")?;
    let [told, quiet] = [exec(&server, &own)?, exec(&server, &own)?];
    ensure!(told.stderr.contains("could not be renewed") && quiet.stderr.is_empty(), "{}", told.stderr);
    ensure!(certificate(&told)? == certificate(&quiet)?);
    Ok(())
}
