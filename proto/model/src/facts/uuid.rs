//! Compares SMBIOS UUIDs.
//!
//! SMBIOS 2.6 changed the first 3 groups to little-endian, so the BMCs, boot loaders and kernels of one
//! machine may disagree about their byte order.

/// Returns a form of `uuid` that is the same for both byte orders and in either case. Use it as a key,
/// and not for display. Text that is not a UUID is only converted to lower case.
#[must_use]
pub fn uuid_key(uuid: &str) -> String {
    let uuid = uuid.to_ascii_lowercase();
    if !uuid.is_ascii() || !uuid.split('-').map(str::len).eq([8, 4, 4, 4, 12]) {
        return uuid;
    }
    let swap = |group: &str| group.as_bytes().rchunks(2).flatten().copied().map(char::from).collect::<String>();
    let groups = uuid.split('-').enumerate().map(|(at, group)| if at < 3 { swap(group) } else { group.to_owned() });
    groups.collect::<Vec<_>>().join("-").min(uuid)
}

/// Checks whether 2 UUIDs are equal, with their first 3 groups in either byte order. An empty UUID is
/// unknown, and equals none.
#[must_use]
pub fn is_same_uuid(one: &str, other: &str) -> bool {
    // Most pairs differ in their last byte, and need no allocation.
    let last = |uuid: &str| uuid.as_bytes().last().map(u8::to_ascii_lowercase);
    !one.is_empty() && last(one) == last(other) && uuid_key(one) == uuid_key(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_all_of_the_first_three_groups_may_be_swapped() {
        let uuid = "4c4c4544-0042-3510-8054-b7c04f4a5331";
        for (other, is_same) in [
            (uuid, true),
            ("44454C4C-4200-1035-8054-B7C04F4A5331", true),
            ("44454c4c-0042-3510-8054-b7c04f4a5331", false),
            ("44454c4c-4200-1035-5480-b7c04f4a5331", false),
            ("4c4c45é-0042-3510-8054-b7c04f4a5331", false),
            ("", false),
        ] {
            assert_eq!([is_same_uuid(uuid, other), is_same_uuid(other, uuid)], [is_same; 2], "{other}");
        }
        assert!(is_same_uuid("u-1", "U-1") && !is_same_uuid("", ""));
    }
}
