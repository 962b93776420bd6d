//! Pagination of list RPCs, as in AIP-158.
//!
//! A page token holds the key of the last item, so it is valid on every server, and an item that
//! exists throughout is returned exactly once. Its checksum detects a damaged token or a changed
//! request. A token grants no access: handlers apply the caller's scope to every page.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use muster_proto::admin::v1;
use prost::Message as _;
use sha2::{Digest as _, Sha256};

use crate::context::OperationError;

/// The default and maximum number of items in a page. It bounds the time and memory of one response.
const SIZE_MAX: usize = 1_000;
/// The length of the checksum with which a token begins.
const CHECKSUM_BYTES: usize = 8;

/// The request of a list RPC.
pub(crate) trait ListRequest {
    /// Parses the request's page size and token.
    ///
    /// # Errors
    /// Fails if the token is not from a response to the same request.
    fn pager(&self) -> Result<Pager, OperationError>;
}

macro_rules! list_requests {
    ($($request:ident)+) => {$(
        impl ListRequest for v1::$request {
            fn pager(&self) -> Result<Pager, OperationError> {
                let filter = Self { page_size: 0, page_token: String::new(), ..self.clone() }.encode_to_vec();
                let query = Sha256::new().chain_update(stringify!($request)).chain_update(filter);
                Pager::parse(query, self.page_size, &self.page_token)
            }
        }
    )+};
}

list_requests! {
    ListBmcsRequest ListClustersRequest ListEventsRequest ListJobsRequest ListLocksRequest
    ListNodesRequest ListOperationsRequest ListTokensRequest ListUsersRequest
}

/// The position and size of a requested page.
pub(crate) struct Pager {
    /// The hash of the request's type and filters.
    query: Sha256,
    /// The maximum number of items, at least 1.
    pub(super) size: usize,
    /// The key of the previous page's last item. Empty for the first page.
    pub(super) after: String,
}

impl Pager {
    fn parse(query: Sha256, size: u32, token: &str) -> Result<Self, OperationError> {
        let bytes = URL_SAFE_NO_PAD.decode(token).unwrap_or_default();
        let after = String::from_utf8_lossy(bytes.get(CHECKSUM_BYTES..).unwrap_or_default()).into_owned();
        let pager = Self { query, size: if size == 0 { SIZE_MAX } else { SIZE_MAX.min(size as usize) }, after };
        if token.is_empty() || token == pager.token(&pager.after) {
            return Ok(pager);
        }
        let problem = "does not belong to this request: send the previous response's next_page_token with the same \
                       filters, or omit it to start from the first page";
        Err(OperationError::invalid("page_token", problem))
    }

    /// Returns the token of the page that follows the item with this key.
    pub(super) fn token(&self, key: &str) -> String {
        let checksum: [u8; 32] = self.query.clone().chain_update(key).finalize().into();
        URL_SAFE_NO_PAD.encode([&checksum[..CHECKSUM_BYTES], key.as_bytes()].concat())
    }

    /// Returns the items of this page in the order of their keys, and the token of the next page.
    ///
    /// Keys must be unique and not empty. A token reveals a key, so `all` must hold only items that
    /// the caller may see.
    pub(crate) fn select<T>(&self, all: impl IntoIterator<Item = T>, key: impl Fn(&T) -> String) -> (Vec<T>, String) {
        let keyed = all.into_iter().map(|item| (key(&item), item));
        let mut rest: Vec<(String, T)> = keyed.filter(|(key, _)| *key > self.after).collect();
        rest.sort_by(|one, other| one.0.cmp(&other.0));
        let next = if rest.len() > self.size { self.token(&rest[self.size - 1].0) } else { String::new() };
        (rest.into_iter().take(self.size).map(|(_, item)| item).collect(), next)
    }

    /// Selects a page as [`Self::select`] does, ordered by `time` and then by `key`. Builds keys only
    /// for the items around the page, so it suits long lists.
    pub(crate) fn select_by_time<T>(
        &self,
        all: impl IntoIterator<Item = T>,
        time: impl Fn(&T) -> u64,
        key: impl Fn(&T) -> String,
    ) -> (Vec<T>, String) {
        let first = self.after.split_once('/').and_then(|(at, _)| at.parse::<u64>().ok()).unwrap_or(0);
        let mut rest: Vec<T> = all.into_iter().filter(|item| time(item) >= first).collect();
        let mut later: Vec<u64> = rest.iter().map(&time).filter(|at| *at > first).collect();
        if later.len() > self.size {
            // One item beyond the page shows that another page follows.
            let last = *later.select_nth_unstable(self.size).1;
            rest.retain(|item| time(item) <= last);
        }
        self.select(rest, |item| format!("{:020}/{}", time(item), key(item)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(page_size: u32, token: &str) -> v1::ListNodesRequest {
        v1::ListNodesRequest { page_size, page_token: token.into(), ..Default::default() }
    }

    #[test]
    fn next_page_survives_the_deletion_of_the_last_item_and_a_change_of_size() {
        let (first, token) = request(2, "").pager().unwrap().select("edcba".chars(), char::to_string);
        assert_eq!(first, ['a', 'b']);
        let second = request(3, &token).pager().unwrap().select("edca".chars(), char::to_string);
        assert_eq!(second, (vec!['c', 'd', 'e'], String::new()));
    }

    #[test]
    fn pages_by_time_return_each_item_once_and_build_few_keys() {
        let (mut all, mut token, keys) = (Vec::<u64>::new(), String::new(), std::cell::Cell::new(0_usize));
        for _ in 0..25 {
            let key = |item: &u64| {
                keys.set(keys.get() + 1);
                format!("{item:03}")
            };
            let pager = request(4, &token).pager().unwrap();
            let (items, next) = pager.select_by_time((0..100_u64).rev(), |item| *item / 3, key);
            assert!(keys.take() <= 9);
            all.extend(items);
            token = next;
        }
        assert_eq!((all, token), ((0..100).collect::<Vec<u64>>(), String::new()));
    }

    #[test]
    fn no_page_exceeds_the_limit() {
        for size in [0, u32::MAX] {
            let (items, token) = request(size, "").pager().unwrap().select(0..=SIZE_MAX, usize::to_string);
            assert_eq!((items.len(), token.is_empty()), (SIZE_MAX, false));
        }
    }

    #[test]
    fn damaged_token_or_token_of_another_request_is_rejected_with_the_fix() {
        let token = request(1, "").pager().unwrap().token("node");
        for refused in [
            request(1, "?").pager(),
            request(1, &token[..token.len() - 4]).pager(),
            v1::ListNodesRequest { pool: "w".into(), ..request(1, &token) }.pager(),
            v1::ListTokensRequest { page_token: token.clone(), ..Default::default() }.pager(),
        ] {
            let message = refused.err().unwrap().to_string();
            assert!(message.starts_with("page_token: ") && message.contains("first page"), "{message}");
        }
    }
}
