//! Stores objects in an S3 bucket.

mod transport;

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _};
use muster_dial::http::Transport;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key, AwsCredential};
use object_store::{MultipartUpload, ObjectStore as _, ObjectStoreExt as _, RetryConfig, StaticCredentialProvider};
use zeroize::Zeroizing;

use crate::location::{Bucket, parse_endpoint};
use crate::{Chunks, Objects};

/// The size of each part of an upload but the last, in bytes. Only 1 part is in memory at a time.
/// S3 allows 10,000 parts, so an object can have 78 GiB.
const PART_BYTES: usize = 8 * 1024 * 1024;
/// The number of times that a failed request is repeated. It is low, so that a failure is reported
/// soon; the server retries the whole backup.
const RETRIES: usize = 3;
/// The time after which a failed request is no longer repeated.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);

/// The files that give access to an S3 server.
#[derive(Clone, Debug, Default)]
pub struct S3Access {
    /// A file in the format of `~/.aws/credentials`, of which the default profile is used. Without
    /// it, the credentials come from `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and
    /// `AWS_SESSION_TOKEN`.
    pub credentials_file: Option<PathBuf>,
    /// A PEM file with the CAs to trust instead of the host's CA bundle.
    pub ca_file: Option<PathBuf>,
}

pub(crate) struct S3 {
    client: AmazonS3,
    prefix: object_store::path::Path,
}

impl S3 {
    /// Reads the credentials and CAs, without contacting the server.
    pub(crate) fn open(bucket: &Bucket, access: &S3Access) -> anyhow::Result<Self> {
        let environment = AmazonS3Builder::from_env();
        let variable = |key| environment.get_config_value(&key);
        let credential = match &access.credentials_file {
            Some(path) => read_credentials(path).with_context(|| format!("cannot use {}", path.display()))?,
            None => credential(variable(Key::AccessKeyId), variable(Key::SecretAccessKey), variable(Key::Token))
                .context("no S3 credentials: use a credentials file, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")?,
        };
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(&bucket.name)
            .with_credentials(Arc::new(StaticCredentialProvider::new(credential)))
            .with_retry(RetryConfig { max_retries: RETRIES, retry_timeout: RETRY_TIMEOUT, ..RetryConfig::default() })
            // Not every S3 server implements bulk deletion.
            .with_disable_bulk_delete(true);
        if let Some(region) = bucket.region.clone().or_else(|| variable(Key::Region)) {
            ensure!(is_token(&region, "_-"), "AWS_REGION is invalid: write it like eu-west-1");
            builder = builder.with_region(region);
        }
        let endpoint =
            bucket.endpoint.clone().or_else(|| variable(Key::S3Endpoint)).or_else(|| variable(Key::Endpoint));
        let endpoint = endpoint.as_deref().map(parse_endpoint).transpose();
        let endpoint = endpoint.map_err(|why| anyhow!("AWS_ENDPOINT_URL {why}"))?;
        let transport = match &endpoint {
            Some(endpoint) if endpoint.starts_with("http:") => Transport::plain(),
            _ => Transport::tls(access.ca_file.as_deref())?,
        };
        if let Some(endpoint) = endpoint {
            builder = builder.with_endpoint(endpoint);
        }
        Ok(Self {
            client: builder.with_http_connector(transport::Connector(transport)).build()?,
            prefix: bucket.prefix.clone(),
        })
    }

    fn path(&self, name: &str) -> object_store::path::Path {
        self.prefix.clone().join(name)
    }
}

fn is_token(text: &str, others: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || others.contains(c))
}

/// Combines the parts of a credential. Returns `None` if one is missing or unfit for an HTTP header.
fn credential(key_id: Option<String>, secret_key: Option<String>, token: Option<String>) -> Option<AwsCredential> {
    let (key_id, secret_key, token) = (key_id?, secret_key?, token.filter(|token| !token.is_empty()));
    let is_fit = |text: &String| !text.is_empty() && text.chars().all(|c| c.is_ascii_graphic());
    (is_fit(&key_id) && token.iter().all(is_fit)).then_some(AwsCredential { key_id, secret_key, token })
}

fn read_credentials(path: &Path) -> anyhow::Result<AwsCredential> {
    // Group access is allowed, because systemd's credentials appear to have it.
    ensure!(path.metadata()?.mode() & 0o007 == 0, "other users can access it; run chmod 600 on it");
    let text = Zeroizing::new(std::fs::read_to_string(path)?);
    let (mut is_default, mut values) = (true, BTreeMap::new());
    for line in text.lines().map(str::trim) {
        if line.starts_with('[') {
            is_default = line == "[default]";
        } else if let Some((key, value)) = line.split_once('=').filter(|_| is_default) {
            values.insert(key.trim().to_ascii_lowercase(), value.trim());
        }
    }
    let value = |key: &str| values.get(key).map(|value| (*value).to_owned());
    credential(value("aws_access_key_id"), value("aws_secret_access_key"), value("aws_session_token"))
        .context("it needs the lines `aws_access_key_id = …` and `aws_secret_access_key = …`")
}

/// Drops the error's chain of causes, which its message already includes.
fn flatten(error: object_store::Error) -> anyhow::Error {
    anyhow!("{error}")
}

#[async_trait::async_trait]
impl Objects for S3 {
    async fn list(&self) -> anyhow::Result<BTreeMap<String, u64>> {
        let objects = self.client.list_with_delimiter(Some(&self.prefix)).await.map_err(flatten)?.objects;
        Ok(objects.iter().filter_map(|object| Some((object.location.filename()?.to_owned(), object.size))).collect())
    }

    async fn get(&self, name: &str) -> anyhow::Result<Option<Chunks<'static>>> {
        match self.client.get(&self.path(name)).await {
            Ok(object) => Ok(Some(object.into_stream().map_ok(Vec::from).map_err(flatten).boxed())),
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(flatten(error)),
        }
    }

    async fn put(&self, name: &str, content: Chunks<'_>) -> anyhow::Result<()> {
        let mut upload = self.client.put_multipart(&self.path(name)).await.map_err(flatten)?;
        let outcome = upload_parts(upload.as_mut(), content).await;
        if outcome.is_err()
            && let Err(err) = upload.abort().await
        {
            tracing::warn!(%err, "failed to abort an S3 upload; its parts remain in the bucket");
        }
        outcome
    }

    async fn delete(&self, name: &str) -> anyhow::Result<()> {
        match self.client.delete(&self.path(name)).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(flatten(error)),
        }
    }
}

/// Uploads `content` in parts of equal size, which some S3 servers require, and completes the upload.
async fn upload_parts(upload: &mut dyn MultipartUpload, mut content: Chunks<'_>) -> anyhow::Result<()> {
    let mut part = Vec::new();
    while let Some(chunk) = content.try_next().await? {
        part.extend(chunk);
        while part.len() > PART_BYTES {
            let rest = part.split_off(PART_BYTES);
            upload.put_part(std::mem::replace(&mut part, rest).into()).await.map_err(flatten)?;
        }
    }
    upload.put_part(part.into()).await.map_err(flatten)?;
    upload.complete().await.map(drop).map_err(flatten)
}
