//! Reads, updates and deletes objects of any kind. No error quotes a Secret's values.

use std::collections::BTreeMap;

use http::Method;
use kube::Client;
use muster_kubeadm::addons::object::{self, APPLIED, Object};
use muster_model::{addon::ObjectId, claim::clip_to};
use serde_json::{Value, json};

use crate::kubernetes::{
    error::LinkError,
    http_calls::{JsonResponse, discover, find, items, percent_encode, send_for_metadata, text},
};

/// The field manager of an update that server-side apply has refused.
const REPLACER: &str = "muster-replace";
/// The field managers that install objects. Muster takes over their fields, so that it can drop them.
/// Those of `kubectl edit`, `patch`, `set` and `scale` keep theirs.
const INSTALLERS: [&str; 6] =
    ["kubectl", "kubectl-client-side-apply", "kubectl-create", "before-first-apply", "helm", REPLACER];
/// The length to which the API server's message about one object is truncated.
const MESSAGE_BYTES_MAX: usize = 600;

const JSON: &str = "application/json";
const APPLY: &str = "application/apply-patch+yaml";
const MERGE: &str = "application/merge-patch+json";

/// The reason why a request for one object has failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    /// The API server could not be asked.
    #[error("{0}")]
    Link(#[from] LinkError),
    /// The API server has refused the request with this message.
    #[error("{0}")]
    Refused(String),
    /// The object has changed since it was read.
    #[error("it is being changed by another client")]
    Conflict,
    /// The object is valid, but these fields of the existing one cannot change.
    #[error("{} cannot be changed", .0.join(", "))]
    Immutable(Vec<String>),
}

/// Whether a request changes the cluster.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    DryRun,
    Write,
}

/// A client that resolves kinds to paths.
pub(super) struct Api {
    client: Client,
    /// The discovery responses, by API version.
    kinds: BTreeMap<String, Value>,
}

/// The place of an object in the API.
pub(super) struct Path {
    collection: String,
    pub(super) object: String,
}

/// Returns the hash of what Muster last applied to `object`, which is empty if it has none.
pub(super) fn applied_hash(object: &Value) -> &str {
    text(&object["metadata"]["annotations"][APPLIED])
}

fn refusal(response: &JsonResponse, object: Option<&Object>) -> Error {
    let message = response.body["message"].as_str().map_or_else(|| response.message(), str::to_owned);
    match object {
        _ if response.code == 409 => Error::Conflict,
        Some(object) => Error::Refused(clip_to(&object.redact(&message), MESSAGE_BYTES_MAX)),
        None => Error::Refused(clip_to(&message, MESSAGE_BYTES_MAX)),
    }
}

fn succeeded(response: JsonResponse, object: Option<&Object>) -> Result<Value, Error> {
    if response.is_ok() { Ok(response.body) } else { Err(refusal(&response, object)) }
}

impl Api {
    pub(super) fn new(client: Client) -> Self {
        Self { client, kinds: BTreeMap::new() }
    }

    /// Returns the path of an object, or `None` if the API server does not serve its kind.
    pub(super) async fn path(&mut self, id: &ObjectId) -> Result<Option<Path>, Error> {
        let api = format!("/{}/{}", if id.group().is_empty() { "api" } else { "apis" }, id.api_version);
        // A name with a slash is a subresource, such as `pods/status`.
        let is_match = |resource: &&Value| resource["kind"] == id.kind && !text(&resource["name"]).contains('/');
        if !self.kinds.get(&api).is_some_and(|listed| items(&listed["resources"]).iter().any(|it| is_match(&it))) {
            self.kinds.insert(api.clone(), discover(&self.client, &api).await?.unwrap_or_default());
        }
        Ok(items(&self.kinds[&api]["resources"]).iter().find(is_match).map(|resource| {
            let namespace =
                if resource["namespaced"] == true { format!("/namespaces/{}", id.namespace) } else { String::new() };
            let collection = format!("{api}{namespace}/{}", percent_encode(text(&resource["name"])));
            Path { object: format!("{collection}/{}", percent_encode(&id.name)), collection }
        }))
    }

    async fn send(&self, method: Method, path: &str, body: Option<(&str, &Value)>) -> Result<JsonResponse, Error> {
        Ok(send_for_metadata(&self.client, method, path, body).await?)
    }

    /// Returns an object with only its metadata, or `None` if it does not exist.
    pub(super) async fn metadata(&self, path: &str) -> Result<Option<Value>, Error> {
        match self.send(Method::GET, path, None).await? {
            response if response.code == 404 && response.body["kind"] == "Status" => Ok(None),
            response => succeeded(response, None).map(Some),
        }
    }

    /// Returns a whole object, or `None` if it does not exist.
    pub(super) async fn read(&self, path: &Path) -> Result<Option<Value>, Error> {
        Ok(find(&self.client, &path.object).await?)
    }

    /// Creates a Namespace unless it exists.
    pub(super) async fn ensure_namespace(&self, name: &str) -> Result<(), Error> {
        const NAMESPACES: &str = "/api/v1/namespaces";
        if self.metadata(&format!("{NAMESPACES}/{name}")).await?.is_some() {
            return Ok(());
        }
        let namespace = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name } });
        let path = format!("{NAMESPACES}?fieldManager=muster-namespace");
        succeeded(self.send(Method::POST, &path, Some((JSON, &namespace))).await?, None).map(drop)
    }

    /// Applies `object`. `live` is the metadata of the existing object, if there is one.
    pub(super) async fn apply(
        &self,
        path: &Path,
        (object, live): (&Object, Option<&Value>),
        manager: &str,
        mode: Mode,
    ) -> Result<(), Error> {
        let dry_run = if mode == Mode::DryRun { "&dryRun=All" } else { "" };
        let apply = async |live: Option<&Value>| {
            if let Some(live) = live.filter(|_| mode == Mode::Write) {
                self.take_over(path, live, manager).await?;
            }
            let path = format!("{}?fieldManager={manager}&force=true{dry_run}", path.object);
            self.send(Method::PATCH, &path, Some((APPLY, &object.value))).await
        };
        let refused = apply(live).await?;
        if refused.code != 422 || live.is_none() {
            return succeeded(refused, Some(object)).map(drop);
        }
        // The apply has kept a default or a list item that contradicts the new fields.
        let fields = items(&refused.body["details"]["causes"]).iter().map(|it| object.redact(text(&it["field"])));
        let fields: Vec<String> = fields.map(|field| clip_to(&field, MESSAGE_BYTES_MAX / 4)).collect();
        let replacement = object.replace_in(self.read(path).await?.ok_or(Error::Conflict)?, &fields);
        let target = format!("{}?fieldManager={REPLACER}{dry_run}", path.object);
        match self.send(Method::PUT, &target, Some((JSON, &replacement))).await? {
            replaced if replaced.is_ok() && mode == Mode::DryRun => Ok(()),
            replaced if replaced.is_ok() => succeeded(apply(Some(&replaced.body)).await?, Some(object)).map(drop),
            replaced if replaced.code == 409 => Err(Error::Conflict),
            _ if self.could_create(path, object).await?.is_ok() => Err(Error::Immutable(fields)),
            _ => Err(refusal(&refused, Some(object))),
        }
    }

    /// Checks that `object` could be created if the existing one were deleted. The API server validates
    /// and admits a new object before it finds that the name is taken.
    pub(super) async fn could_create(&self, path: &Path, object: &Object) -> Result<Result<(), Error>, Error> {
        let target = format!("{}?dryRun=All&fieldValidation=Strict", path.collection);
        let response = self.send(Method::POST, &target, Some((JSON, &object.value))).await?;
        Ok(if response.body["reason"] == "AlreadyExists" {
            Ok(())
        } else {
            succeeded(response, Some(object)).map(drop)
        })
    }

    async fn take_over(&self, path: &Path, live: &Value, manager: &str) -> Result<(), Error> {
        let metadata = &live["metadata"];
        let Some(entries) = object::take_over_fields(&metadata["managedFields"], manager, &INSTALLERS) else {
            return Ok(());
        };
        let patch = json!({ "metadata": { "managedFields": entries, "resourceVersion": metadata["resourceVersion"] } });
        succeeded(self.send(Method::PATCH, &path.object, Some((MERGE, &patch))).await?, None).map(drop)
    }

    /// Deletes the object `live`, unless it has changed since it was read.
    pub(super) async fn delete(&self, path: &Path, live: &Value) -> Result<(), Error> {
        let preconditions =
            json!({ "uid": live["metadata"]["uid"], "resourceVersion": live["metadata"]["resourceVersion"] });
        // A Job's Pods would otherwise be left behind.
        let options = json!({ "preconditions": preconditions, "propagationPolicy": "Background" });
        match self.send(Method::DELETE, &path.object, Some((JSON, &options))).await? {
            response if response.code == 404 => Ok(()),
            response => succeeded(response, None).map(drop),
        }
    }
}
