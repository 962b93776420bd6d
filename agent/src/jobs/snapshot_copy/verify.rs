//! The restore drill, which lists every resource of a copy. The API server decrypts and decodes each object for that,
//! but returns only metadata, so the agent sees the data of no Secret.

use std::collections::BTreeMap;
use std::time::Duration;

use muster_model::snapshot_copy::drill_summary;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;
use tokio::time::sleep;

use super::{ApiServerSettings, CopyError, SnapshotCopy};
use crate::clients::api::{items, text};
use crate::clients::snapshot_copy::CopyClient;
use crate::host::confinement::peak_memory;
use crate::report::clip;

const JSON: &str = "application/json";
const METADATA: &str = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";
/// The number of objects in a page. etcd and the API server hold a whole page, and an object may take 1.5 MiB.
const PAGE: u32 = 100;
/// The number of attempts and the delay between them, while the API server asks to come back later.
const RETRIES: (u32, Duration) = (20, Duration::from_millis(500));
/// The number of unchecked resources that a summary names.
const UNCHECKED_MAX: usize = 8;
/// The maximum length of a quoted error, in bytes.
const ERROR_BYTES_MAX: usize = 600;
/// The time in which the runtime reports that a container has ended, after its connections broke.
const EXIT_DELAY: Duration = Duration::from_secs(3);

#[derive(Deserialize)]
struct Page {
    #[serde(default)]
    metadata: Value,
    items: Option<Vec<IgnoredAny>>,
}

/// The reason why a request has no result.
#[derive(Debug, PartialEq, Eq)]
enum Unlisted {
    /// It needs what a copy cannot reach.
    Needs(&'static str),
    /// The API server has answered with this error.
    Rejected(String),
    /// There was no answer, or a timeout.
    Unanswered(String),
}

impl Unlisted {
    fn of(status: u16, message: &str, uses_kms: bool) -> Self {
        let is_of_plugin = ["DEK", "kms", "KMS", "dial unix"].iter().any(|word| message.contains(word));
        let lacks_key = message.contains("no matching ") || message.contains("identity transformer");
        if message.contains("conversion webhook for") {
            Self::Needs("conversion webhook")
        } else if uses_kms && !lacks_key && (is_of_plugin || message.contains("transform") || status == 504) {
            Self::Needs("KMS")
        } else if matches!(status, 429 | 503 | 504)
            || message.contains("deadline exceeded")
            || message.contains("rpc error")
        {
            Self::Unanswered(clip(message, ERROR_BYTES_MAX))
        } else {
            Self::Rejected(clip(message, ERROR_BYTES_MAX))
        }
    }

    fn into_error(self, subject: &str) -> CopyError {
        match self {
            Self::Rejected(why) => CopyError::Failed(format!("cannot list {subject}: {why}")),
            Self::Unanswered(why) => CopyError::Skipped(format!("no answer to the list of {subject}: {why}")),
            Self::Needs(what) => CopyError::Skipped(format!("cannot list {subject} without a {what}")),
        }
    }
}

struct Lister<'a> {
    client: &'a CopyClient,
    uses_kms: bool,
}

impl Lister<'_> {
    async fn get<T: DeserializeOwned>(&self, path: &str, accept: &str) -> Result<T, Unlisted> {
        let mut attempts = 1;
        loop {
            let response = self.client.read(path, accept).await.map_err(Unlisted::Unanswered)?;
            if response.status == 200 {
                return serde_json::from_slice(&response.body).map_err(|error| Unlisted::Unanswered(error.to_string()));
            } else if !matches!(response.status, 429 | 503) || attempts == RETRIES.0 {
                let status: Value = serde_json::from_slice(&response.body).unwrap_or_default();
                let message =
                    status["message"].as_str().map_or_else(|| format!("HTTP {}", response.status), str::to_owned);
                return Err(Unlisted::of(response.status, &message, self.uses_kms));
            }
            attempts += 1;
            sleep(RETRIES.1).await;
        }
    }

    async fn discover(&self, path: &str) -> Result<Value, CopyError> {
        self.get(path, JSON).await.map_err(|why| why.into_error(path))
    }

    /// Lists all objects at `path`, and returns their number.
    async fn count(&self, path: &str) -> Result<usize, Unlisted> {
        let (mut count, mut token) = (0, String::new());
        loop {
            let query = format!("{path}?limit={PAGE}&continue={}", utf8_percent_encode(&token, NON_ALPHANUMERIC));
            let page: Page = self.get(&query, METADATA).await?;
            count += page.items.map_or(0, |items| items.len());
            token = text(&page.metadata["continue"]);
            if token.is_empty() {
                return Ok(count);
            }
        }
    }

    /// Returns the number of objects of each resource, such as `deployments.apps`, or what it needs to be listed.
    async fn count_all(&self) -> Result<BTreeMap<String, Result<usize, &'static str>>, CopyError> {
        let mut counts = BTreeMap::new();
        let services = self.discover("/apis/apiregistration.k8s.io/v1/apiservices").await?;
        for service in items(&services["items"]).iter().filter(|it| it["spec"]["service"].is_object()) {
            counts.insert(text(&service["metadata"]["name"]), Err("aggregated API"));
        }
        let mut versions = vec![("/api/v1".to_owned(), String::new())];
        for group in items(&self.discover("/apis").await?["groups"]) {
            let name = text(&group["name"]);
            let local = items(&group["versions"]).iter().map(|it| text(&it["version"]));
            let local = local.filter(|version| !counts.contains_key(&format!("{version}.{name}")));
            versions.extend(local.map(|version| (format!("/apis/{name}/{version}"), format!(".{name}"))));
        }
        for (path, suffix) in versions {
            let resources = self.discover(&path).await?;
            for name in stored_resources(&resources) {
                let resource = format!("{name}{suffix}");
                // A custom resource needs no webhook in the version in which it is stored.
                if counts.get(&resource).is_some_and(Result::is_ok) {
                    continue;
                }
                let count = match self.count(&format!("{path}/{name}")).await {
                    Ok(count) => Ok(count),
                    Err(Unlisted::Needs(what)) => Err(what),
                    Err(why) => return Err(why.into_error(&resource)),
                };
                counts.insert(resource, count);
            }
        }
        Ok(counts)
    }
}

/// Returns the resources in an `APIResourceList` that can be listed. `componentstatuses` are not stored, but probed.
fn stored_resources(list: &Value) -> Vec<String> {
    let listable = items(&list["resources"]).iter().filter(|it| items(&it["verbs"]).iter().any(|verb| verb == "list"));
    listable.map(|it| text(&it["name"])).filter(|name| !name.contains('/') && name != "componentstatuses").collect()
}

/// What a drill has read.
pub(super) struct Verified {
    /// The numbers of objects, resources and Secrets, as a phrase.
    pub(super) checked: String,
    /// The resources that could not be listed, each with what it needs.
    pub(super) unchecked: Vec<String>,
}

impl Verified {
    fn of(counts: &BTreeMap<String, Result<usize, &'static str>>) -> Self {
        let listed: Vec<usize> = counts.values().filter_map(|count| count.ok()).collect();
        let mut checked = format!("listed {} objects of {} resources", listed.iter().sum::<usize>(), listed.len());
        if let Some(Ok(secrets)) = counts.get("secrets") {
            checked = format!("{checked}, including {secrets} Secrets");
        }
        let unlisted = counts.iter().filter_map(|(name, count)| Some(format!("{name} ({})", count.err()?)));
        let mut unchecked: Vec<String> = unlisted.collect();
        // Secrets matter most, so they are always named.
        unchecked.sort_by_key(|name| !name.starts_with("secrets "));
        if unchecked.len() > UNCHECKED_MAX {
            let more = unchecked.split_off(UNCHECKED_MAX).len();
            unchecked.push(format!("and {more} more"));
        }
        Self { checked, unchecked }
    }
}

impl SnapshotCopy<'_> {
    /// Lists every resource of the API server that `client` reaches, and that has started with `settings`.
    pub(super) async fn verify(
        &self,
        client: &CopyClient,
        settings: &ApiServerSettings,
    ) -> Result<Verified, CopyError> {
        self.phase("list");
        let counts = Box::pin(Lister { client, uses_kms: self.uses_kms(settings) }.count_all()).await;
        if counts.is_err() {
            // If a container has ended, its reason is the better one, and the caller gets it first.
            sleep(EXIT_DELAY).await;
        }
        Ok(Verified::of(&counts?))
    }

    /// Runs a restore drill, and returns its summary.
    pub(super) async fn drill(&self) -> Result<String, CopyError> {
        let settings = self.settings()?;
        let api = Box::pin(self.start_api_server(&settings)).await?;
        let Verified { checked, unchecked } = tokio::select! {
            error = api.exited() => Err(error),
            verified = Box::pin(self.verify(&api.client, &settings)) => verified,
        }?;
        let peak: u64 = [self.etcd.pid, api.container.pid].into_iter().filter_map(peak_memory).sum();
        Ok(drill_summary(&format!("{checked}, with {} MiB of memory", peak >> 20), &unchecked))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_key_fails_a_drill_but_an_unreachable_service_does_not() {
        let missing = r#"unable to transform key "/registry/secrets/a/b": no matching key was found for the provided Secretbox transformer"#;
        let plugin = r#"unable to transform key "/registry/secrets/a/b": failed to decrypt DEK, error: rpc error"#;
        for uses_kms in [false, true] {
            assert_eq!(Unlisted::of(500, missing, uses_kms), Unlisted::Rejected(missing.to_owned()));
        }
        assert_eq!(Unlisted::of(500, plugin, true), Unlisted::Needs("KMS"));
        let conversion = "conversion webhook for a.example/v1, Kind=A failed: connect: network is unreachable";
        assert_eq!(Unlisted::of(500, conversion, false), Unlisted::Needs("conversion webhook"));
        assert!(matches!(Unlisted::of(504, "Timeout", false), Unlisted::Unanswered(_)));
    }

    #[test]
    fn summary_always_names_secrets_that_were_not_decrypted() {
        let mut counts: BTreeMap<_, _> = (0..9).map(|at| (format!("a{at}"), Err("aggregated API"))).collect();
        counts.extend([("pods".to_owned(), Ok(3)), ("secrets".to_owned(), Err("KMS"))]);
        let Verified { checked, unchecked } = Verified::of(&counts);
        assert_eq!(checked, "listed 3 objects of 1 resources");
        assert_eq!((unchecked[0].as_str(), unchecked[8].as_str()), ("secrets (KMS)", "and 2 more"));
    }
}
