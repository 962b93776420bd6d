//! Pagination of list RPCs. A page token is the key of the last item, so it is valid on every server,
//! and an item that exists throughout is returned exactly once.

/// Returns the items of one page, and the token of the next page.
///
/// `view` renders a candidate, or returns `None` to skip it. A request for all items (`size` 0, no
/// `token`) keeps the order of `candidates`; pages are ordered by `key`.
pub(crate) fn page<C, T>(
    mut candidates: Vec<C>,
    (size, token): (u32, &str),
    key: impl Fn(&C) -> String,
    mut view: impl FnMut(&C) -> Option<T>,
) -> (Vec<T>, String) {
    if size > 0 || !token.is_empty() {
        candidates.retain(|candidate| key(candidate).as_str() > token);
        candidates.sort_by_cached_key(&key);
    }
    let mut items = Vec::new();
    for (at, candidate) in candidates.iter().enumerate() {
        items.extend(view(candidate));
        if size > 0 && items.len() == size as usize && at + 1 < candidates.len() {
            return (items, key(candidate));
        }
    }
    (items, String::new())
}

#[cfg(test)]
mod tests {
    use super::page;

    #[test]
    fn pages_skip_filtered_items_and_survive_the_deletion_of_the_last_item() {
        let list = |all: &str, at| page(all.chars().collect(), at, char::to_string, |it| (*it != 'b').then_some(*it));
        assert_eq!(list("edcba", (0, "")), (vec!['e', 'd', 'c', 'a'], String::new()));
        assert_eq!(list("edcba", (2, "")), (vec!['a', 'c'], "c".to_owned()));
        assert_eq!(list("edba", (2, "c")), (vec!['d', 'e'], String::new()));
    }
}
