//! Parses the address of a backup destination.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use url::Url;

/// The address of a destination: an absolute directory path, or
/// `s3://BUCKET/PREFIX?endpoint=URL&region=REGION`. It never contains credentials, and parse errors
/// do not quote the input, in case that does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Location(pub(crate) Kind);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Directory(PathBuf),
    S3(Bucket),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Bucket {
    pub(crate) name: String,
    pub(crate) prefix: object_store::path::Path,
    pub(crate) endpoint: Option<String>,
    pub(crate) region: Option<String>,
}

const FORMS: &str = "must be an absolute directory path or s3://BUCKET/PREFIX?endpoint=URL&region=REGION";
const NO_CREDENTIALS: &str =
    "must not contain credentials: use a credentials file, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";

impl Location {
    /// Returns the path if the destination is a directory.
    #[must_use]
    pub fn directory(&self) -> Option<&Path> {
        match &self.0 {
            Kind::Directory(path) => Some(path),
            Kind::S3(_) => None,
        }
    }
}

impl FromStr for Location {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.starts_with('/') {
            return Ok(Self(Kind::Directory(Path::new(text).components().collect())));
        }
        let bucket = parse_bucket(text).map_err(|why| format!("the backup destination {why}"))?;
        Ok(Self(Kind::S3(bucket)))
    }
}

fn parse_bucket(text: &str) -> Result<Bucket, &'static str> {
    if text.contains('@') {
        return Err(NO_CREDENTIALS);
    }
    let url = Url::parse(text).ok().filter(|url| url.scheme() == "s3" && url.fragment().is_none()).ok_or(FORMS)?;
    if url.port().is_some() {
        return Err("must name a bucket, not a server: s3://BUCKET/PREFIX?endpoint=https://HOST:PORT");
    }
    let is_plain = |text: &str, others: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || others.contains(c));
    let name = url.host_str().filter(|name| !name.is_empty() && is_plain(name, "._-")).ok_or(FORMS)?;
    let prefix = object_store::path::Path::parse(url.path()).ok().filter(|_| is_plain(url.path(), "._-/"));
    let prefix = prefix.ok_or("has an invalid prefix: use letters, digits, '.', '_', '-' and single slashes")?;
    let mut bucket = Bucket { name: name.to_owned(), prefix, endpoint: None, region: None };
    for (key, value) in url.query_pairs() {
        match &*key {
            "endpoint" => bucket.endpoint = Some(parse_endpoint(&value)?),
            "region" if !value.is_empty() && is_plain(&value, "_-") => bucket.region = Some(value.into_owned()),
            "region" => return Err("has an invalid region: write it like eu-west-1"),
            _ => return Err("has an unknown parameter: only endpoint and region are supported"),
        }
    }
    Ok(bucket)
}

/// Returns the origin of an endpoint URL, which must consist of nothing else.
pub(crate) fn parse_endpoint(text: &str) -> Result<String, &'static str> {
    let invalid = "has an invalid endpoint: write it like https://HOST:PORT";
    let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https")).ok_or(invalid)?;
    let origin = url.origin().ascii_serialization();
    if url.as_str() == format!("{origin}/") && origin.parse::<http::Uri>().is_ok() { Ok(origin) } else { Err(invalid) }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Bucket { name, prefix, endpoint, region } = match &self.0 {
            Kind::Directory(path) => return path.display().fmt(f),
            Kind::S3(bucket) => bucket,
        };
        write!(f, "s3://{name}/{prefix}")?;
        let parameters = [("endpoint", endpoint), ("region", region)];
        let set = parameters.into_iter().filter_map(|(key, value)| Some((key, value.as_ref()?)));
        set.zip(['?', '&']).try_for_each(|((key, value), separator)| write!(f, "{separator}{key}={value}"))
    }
}

impl TryFrom<String> for Location {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Location> for String {
    fn from(location: Location) -> Self {
        location.to_string()
    }
}
