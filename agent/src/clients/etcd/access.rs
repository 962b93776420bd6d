//! Finds the endpoints and the client files with which this machine reaches its cluster's etcd.

use std::sync::Arc;

use muster_model::address::Address;
use rustls::ClientConfig;
use zeroize::Zeroizing;

use super::EtcdError;
use crate::clients::addresses::{etcd_address, manifest};
use crate::clients::connection;
use crate::host::Host;
use crate::host::manifests::flag_values;
use crate::host::static_pods::{API, ETCD};

const CA: &str = "/etc/kubernetes/pki/etcd/ca.crt";
const CERTIFICATE: &str = "/etc/kubernetes/pki/etcd/healthcheck-client.crt";
const KEY: &str = "/etc/kubernetes/pki/etcd/healthcheck-client.key";
/// The maximum number of endpoints to use. They are asked at the same time, and etcd recommends at most 7 members.
const ENDPOINTS_MAX: usize = 16;

/// A way to connect to etcd.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Access {
    /// The endpoints, each as `HOST:PORT`. There is at least one.
    pub(crate) endpoints: Vec<String>,
    /// Whether the only endpoint is kubeadm's static Pod on this machine.
    pub(crate) is_static_pod: bool,
    ca: String,
    certificate: String,
    key: String,
}

impl Access {
    /// Returns the access to the local static Pod if the machine has one, and otherwise that of its API server.
    ///
    /// # Errors
    /// Fails like [`Self::of_api_server`] on a machine that never had the static Pod.
    pub(crate) fn find(host: &dyn Host) -> Result<Self, EtcdError> {
        if !host.exists(CERTIFICATE) {
            return Self::of_api_server(host);
        }
        let local = Self::of_static_pod(host);
        if host.exists(&ETCD.manifest()) {
            return Ok(local);
        }
        // The manifest may only have been moved away.
        Ok(Self::of_api_server(host).ok().filter(|other| other.endpoints != local.endpoints).unwrap_or(local))
    }

    /// Returns the access to kubeadm's static Pod on this machine, whether or not it exists.
    pub(crate) fn of_static_pod(host: &dyn Host) -> Self {
        let [ca, certificate, key] = [CA, CERTIFICATE, KEY].map(str::to_owned);
        Self { endpoints: vec![etcd_address(host)], is_static_pod: true, ca, certificate, key }
    }

    /// Returns the access in the flags of this machine's running API server. The manifest is used only while no API
    /// server runs, which is often because etcd is down.
    ///
    /// # Errors
    /// Returns [`EtcdError::NoAccess`] if there is no API server, or it uses no client certificate for etcd.
    pub(crate) fn of_api_server(host: &dyn Host) -> Result<Self, EtcdError> {
        let pid = API.process(host).map(|process| process.pid);
        let running = pid.and_then(|pid| host.process_words(pid, "cmdline"));
        let words = running.or_else(|| manifest(host, API).map(|text| Zeroizing::new(vec![text])));
        let words = words.ok_or_else(|| EtcdError::NoAccess("this machine has no API server".to_owned()))?;
        // The flags are paths in the container, where volumes may be mounted elsewhere than on the host.
        let on_host = |path: &str| {
            let mounted = pid.map(|pid| format!("/proc/{pid}/root{path}"));
            mounted.filter(|it| host.exists(it)).unwrap_or_else(|| path.to_owned())
        };
        Self::of_flags(&words, on_host)
    }

    fn of_flags(words: &[String], on_host: impl Fn(&str) -> String) -> Result<Self, EtcdError> {
        let values = |name: &str| -> Vec<String> {
            words.iter().flat_map(|word| flag_values(word, name)).map(str::to_owned).collect()
        };
        let urls = values("etcd-servers");
        let secure = urls.iter().filter(|url| url.starts_with("https://")).filter_map(|url| Address::of_url(url));
        let endpoints: Vec<String> = secure.take(ENDPOINTS_MAX).map(|address| address.to_string()).collect();
        if endpoints.is_empty() {
            return Err(EtcdError::NoAccess("the API server's --etcd-servers has no https://HOST:PORT".to_owned()));
        }
        let file = |name: &str| match values(name).last().filter(|path| !path.is_empty()) {
            Some(path) => Ok(on_host(path)),
            None => Err(EtcdError::NoAccess(format!("the API server has no --{name}"))),
        };
        let (ca, certificate, key) = (file("etcd-cafile")?, file("etcd-certfile")?, file("etcd-keyfile")?);
        Ok(Self { endpoints, is_static_pod: false, ca, certificate, key })
    }

    /// Reads the client files.
    ///
    /// # Errors
    /// Fails if a file is unreadable or invalid.
    pub(crate) fn tls(&self, host: &dyn Host) -> Result<Arc<ClientConfig>, EtcdError> {
        self.read_files(host).map(Arc::new)
    }

    pub(super) fn read_files(&self, host: &dyn Host) -> Result<ClientConfig, EtcdError> {
        let read = |path: &str| host.read(path).map_err(|source| EtcdError::Files { path: path.to_owned(), source });
        let (ca, certificate, key) = (read(&self.ca)?, read(&self.certificate)?, Zeroizing::new(read(&self.key)?));
        connection::mutual_tls(&ca, &certificate, &key).map_err(EtcdError::Certificates)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::RealHost;

    const FILES: &str = "--etcd-cafile=/ssl/ca.pem --etcd-certfile=/ssl/node.pem --etcd-keyfile=/ssl/node-key.pem";

    #[test]
    fn endpoints_and_files_come_from_the_flags_of_the_api_server() {
        let of = |flags: String| {
            let words: Vec<String> = flags.split(' ').map(str::to_owned).collect();
            Access::of_flags(&words, |path| format!("/root{path}")).map_err(|error| error.to_string())
        };
        let access = of(format!("--etcd-servers=https://a.example:2379,https://[2001:db8::1]:12379 {FILES}")).unwrap();
        assert_eq!(access.endpoints, ["a.example:2379", "[2001:db8::1]:12379"]);
        assert_eq!([access.ca, access.key], ["/root/ssl/ca.pem", "/root/ssl/node-key.pem"]);
        assert!(of(format!("--etcd-servers=http://a.example:2379 {FILES}")).unwrap_err().contains("no https://"));
        assert!(of("--etcd-servers=https://a.example:2379".to_owned()).unwrap_err().contains("no --etcd-cafile"));
    }

    #[test]
    fn static_pod_is_used_once_it_exists_and_while_its_manifest_is_moved_away() {
        let root = tempfile::tempdir().unwrap();
        let host = RealHost::new(root.path().to_owned(), "", String::new());
        let write = |path: &str, text: &str| host.write_atomic(path, 0o600, text.as_bytes()).unwrap();
        let is_static_pod = || Access::find(&host).unwrap().is_static_pod;
        assert!(matches!(Access::find(&host), Err(EtcdError::NoAccess(_))));
        write(&API.manifest(), &format!("--etcd-servers=https://192.0.2.11:2379 {FILES}"));
        assert!(!is_static_pod());
        write(CERTIFICATE, "");
        assert!(!is_static_pod());
        write(&ETCD.manifest(), "");
        assert!(is_static_pod());
        host.remove_all(&ETCD.manifest()).unwrap();
        write(&API.manifest(), &format!("--etcd-servers=https://127.0.0.1:2379 {FILES}"));
        assert!(is_static_pod());
    }
}
