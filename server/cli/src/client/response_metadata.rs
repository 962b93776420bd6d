//! Parses response metadata: the voters' addresses, the removed servers, and whether a quorum
//! confirmed the response.

use tonic::metadata::MetadataMap;

use super::address;
use crate::console::span;
use crate::context::ResponseMetadata;

/// Metadata key for the comma-separated URLs of all voters.
const SERVERS_KEY: &str = "muster-servers";
/// Metadata key for removed servers: the fleet ID, a slash, and comma-separated server IDs.
const REMOVED_KEY: &str = "muster-removed-servers";
/// Metadata key for the time since the server last had contact with a quorum, in milliseconds.
const UNCONFIRMED_KEY: &str = "muster-unconfirmed-ms";
/// Maximum number of server URLs accepted from a response.
const SERVERS_MAX: usize = 64;

impl ResponseMetadata {
    pub(super) fn from_metadata(metadata: &MetadataMap) -> Self {
        let text = |key: &str| metadata.get(key).and_then(|value| value.to_str().ok());
        let unconfirmed_ms = text(UNCONFIRMED_KEY).and_then(|age| age.parse().ok());
        let urls = text(SERVERS_KEY).filter(|_| unconfirmed_ms.is_none()).unwrap_or_default();
        let urls: Vec<String> = urls.split(',').filter(|url| !url.is_empty()).map(str::to_owned).collect();
        let are_servers = urls.len() <= SERVERS_MAX && urls.iter().all(|url| address::parse(url).is_ok());
        let (fleet, numbers) = text(REMOVED_KEY).and_then(|removed| removed.split_once('/')).unwrap_or_default();
        let numbers = numbers.split(',').filter_map(|number| number.parse::<u64>().ok());
        let removed = numbers.map(|number| format!("{fleet}/{number}")).collect();
        Self { servers: if are_servers { urls } else { Vec::new() }, removed, unconfirmed_ms }
    }

    /// Returns a warning if the response may be stale, or `None` if a quorum confirmed it.
    pub(super) fn warning(&self) -> Option<String> {
        let age = match self.unconfirmed_ms? {
            u64::MAX => "its last start".to_owned(),
            age => format!("{} ago", span(age / 1000)),
        };
        Some(format!(
            "as of {age}: no quorum of servers is reachable, so this data may be stale and changes are not \
             possible. Next: muster get servers --stale"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn metadata_from(pairs: &[(&'static str, &str)]) -> ResponseMetadata {
        let mut metadata = MetadataMap::new();
        for (key, value) in pairs {
            metadata.insert(*key, value.parse().unwrap());
        }
        ResponseMetadata::from_metadata(&metadata)
    }

    #[test]
    fn server_addresses_are_read_from_the_response_metadata() {
        let both = metadata_from(&[(SERVERS_KEY, "https://a:9445,https://b:9445")]);
        assert_eq!((both.servers.len(), both.warning()), (2, None));
        assert_eq!(metadata_from(&[]), ResponseMetadata::default());
    }

    #[test]
    fn stale_response_produces_a_warning_and_its_server_list_is_ignored() {
        let old = metadata_from(&[(SERVERS_KEY, "https://a:9445"), (UNCONFIRMED_KEY, "70123")]);
        assert!(old.servers.is_empty());
        assert!(old.warning().unwrap().starts_with("as of 70s ago: no quorum"), "{:?}", old.warning());
        let never = metadata_from(&[(UNCONFIRMED_KEY, &u64::MAX.to_string())]);
        assert!(never.warning().unwrap().starts_with("as of its last start"), "{:?}", never.warning());
    }

    #[test]
    fn server_list_with_invalid_url_is_ignored() {
        assert!(metadata_from(&[(SERVERS_KEY, "https://a:9445,http://b")]).servers.is_empty());
    }
}
