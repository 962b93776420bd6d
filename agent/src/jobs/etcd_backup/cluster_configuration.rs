//! Decodes objects in an etcd snapshot: the kubeadm `ClusterConfiguration` that was in effect, and the
//! UID of `kube-system`.

use prost::Message;
use serde_json::Value;
use zeroize::Zeroizing;

use crate::clients::ClusterHost;
use crate::clients::api::{self, Request};
use crate::jobs::configuration::manifest;

const FIELD: &str = "ClusterConfiguration";

/// The `value` of etcd's `mvccpb.KeyValue`.
#[derive(Message)]
struct KeyValue {
    #[prost(bytes = "vec", tag = "5")]
    value: Vec<u8>,
}

/// The envelope of a stored object: `runtime.Unknown` in k8s.io/apimachinery.
#[derive(Message)]
struct Envelope {
    #[prost(bytes = "vec", tag = "2")]
    raw: Vec<u8>,
}

/// The `data` of a `ConfigMap` in k8s.io/api/core/v1.
#[derive(Message)]
struct ConfigMap {
    #[prost(btree_map = "string, string", tag = "2")]
    data: std::collections::BTreeMap<String, String>,
}

/// The `metadata` of any object.
#[derive(Message)]
struct Object {
    #[prost(message, optional, tag = "1")]
    metadata: Option<ObjectMeta>,
}

/// The `uid` of an `ObjectMeta` in k8s.io/apimachinery.
#[derive(Message)]
struct ObjectMeta {
    #[prost(string, tag = "5")]
    uid: String,
}

/// Returns the UID of the object in `stored`, an `mvccpb.KeyValue`. Returns `None` if the object is
/// missing or encrypted.
pub(super) fn uid(stored: &[u8]) -> Option<String> {
    let value = KeyValue::decode(stored).ok()?.value;
    match value.strip_prefix(b"k8s\0") {
        Some(envelope) => Some(Object::decode(Envelope::decode(envelope).ok()?.raw.as_slice()).ok()?.metadata?.uid),
        None => serde_json::from_slice::<Value>(&value).ok()?["metadata"]["uid"].as_str().map(str::to_owned),
    }
}

/// Returns the `ClusterConfiguration` in `stored`, the database's record of `kubeadm-config`. Asks
/// the API server if that record is missing or encrypted. Returns null if both fail.
pub(super) async fn find(host: &dyn ClusterHost, stored: &[u8]) -> Value {
    let mut text = decode(stored);
    if text.is_none() {
        let request = Request::get("/api/v1/namespaces/kube-system/configmaps/kubeadm-config");
        let map = api::call(host, api::KUBELET, &request).await.ok().flatten();
        text = map.map(|map| api::text(&map["data"][FIELD]));
    }
    text.map(|text| manifest::parse(&text)).filter(|it| it["kind"] == FIELD).unwrap_or_default()
}

fn decode(stored: &[u8]) -> Option<String> {
    let value = KeyValue::decode(stored).ok()?.value;
    match value.strip_prefix(b"k8s\0") {
        Some(envelope) => ConfigMap::decode(Envelope::decode(envelope).ok()?.raw.as_slice()).ok()?.data.remove(FIELD),
        // `--storage-media-type` can select JSON.
        None => serde_json::from_slice::<Value>(&value).ok()?["data"][FIELD].as_str().map(str::to_owned),
    }
}

/// Renders `configuration` as YAML, or returns nothing if it is null. Sets the `version` that the
/// node ran, because the ConfigMap is updated at another time during an upgrade.
pub(super) fn render(mut configuration: Value, version: &str) -> Zeroizing<Vec<u8>> {
    let Some(fields) = configuration.as_object_mut() else { return Zeroizing::default() };
    fields.insert("kubernetesVersion".to_owned(), version.into());
    Zeroizing::new(serde_saphyr::to_string(&*fields).unwrap_or_default().into_bytes())
}
