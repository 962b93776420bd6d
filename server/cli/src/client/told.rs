//! The metadata of a response: the voters' addresses, the removed servers, and whether the response
//! is unconfirmed by a majority.

use tonic::metadata::MetadataMap;

use super::address;
use crate::console::span;

/// URLs of all voters, separated by commas.
const SERVERS_KEY: &str = "muster-servers";
/// Servers that were removed: the fleet's id, a slash, and their numbers, separated by commas.
const REMOVED_KEY: &str = "muster-removed-servers";
/// For how long no majority has been heard of, milliseconds.
const UNCONFIRMED_KEY: &str = "muster-unconfirmed-ms";
/// Most servers that are remembered.
const SERVERS_MAX: usize = 64;

/// The metadata of one response.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ResponseMetadata {
    /// The fleet's servers; none if it did not say, or if what it says may be old.
    pub(crate) servers: Vec<String>,
    /// `FLEET/NUMBER` of each removed server. Removal is permanent, so this is taken from stale
    /// responses too.
    pub(crate) removed: Vec<String>,
    pub(crate) unconfirmed_ms: Option<u64>,
}

impl ResponseMetadata {
    pub(super) fn of(metadata: &MetadataMap) -> Self {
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

    /// The warning for a response that may be stale; `None` if a majority has confirmed it.
    pub(super) fn warning(&self) -> Option<String> {
        let age = match self.unconfirmed_ms? {
            u64::MAX => "its last start".to_owned(),
            age => format!("{} ago", span(age / 1000)),
        };
        Some(format!(
            "as of {age}: no majority of the servers answers, so this may lie in the past, and nothing can be changed. \
             Next: muster server list --stale"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(pairs: &[(&'static str, &str)]) -> ResponseMetadata {
        let mut metadata = MetadataMap::new();
        for (key, value) in pairs {
            metadata.insert(*key, value.parse().unwrap());
        }
        ResponseMetadata::of(&metadata)
    }

    #[test]
    fn an_answer_that_a_majority_stands_behind_tells_of_the_servers() {
        let both = told(&[(SERVERS_KEY, "https://a:9445,https://b:9445")]);
        assert_eq!((both.servers.len(), both.warning()), (2, None));
        assert_eq!(told(&[]), ResponseMetadata::default());
    }

    #[test]
    fn an_answer_from_the_past_says_so_and_teaches_nothing() {
        let old = told(&[(SERVERS_KEY, "https://a:9445"), (UNCONFIRMED_KEY, "70123")]);
        assert!(old.servers.is_empty());
        assert!(old.warning().unwrap().starts_with("as of 70s ago: no majority"), "{:?}", old.warning());
        let never = told(&[(UNCONFIRMED_KEY, &u64::MAX.to_string())]);
        assert!(never.warning().unwrap().starts_with("as of its last start"), "{:?}", never.warning());
    }

    #[test]
    fn a_list_with_something_else_in_it_is_left_alone() {
        assert!(told(&[(SERVERS_KEY, "https://a:9445,http://b")]).servers.is_empty());
    }
}
