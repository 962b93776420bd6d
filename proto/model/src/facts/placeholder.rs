//! Detects placeholder values in firmware and inventories.

/// Known placeholders, one per line. Matching ignores case, surrounding whitespace and a trailing
/// period.
const PLACEHOLDERS: &str = include_str!("placeholders.txt");

/// Returns whether a serial number, UUID, MAC address or product name is a placeholder instead of a
/// real value.
#[must_use]
pub fn is_placeholder(value: &str) -> bool {
    let plain = value.trim().trim_end_matches('.').to_lowercase();
    let digits: Vec<char> = plain.chars().filter(|c| c.is_alphanumeric()).collect();
    // One repeated character, as in "0000", "ffffffff-ffff-…", "xxxx" or "....".
    let uniform =
        digits.windows(2).all(|pair| pair[0] == pair[1]) && (digits.len() != 1 || matches!(digits[0], '0' | 'x'));
    // A UUID of one repeated byte, such as that of a space.
    let is_filled = digits.len() == 32 && digits.chunks(2).all(|byte| *byte == digits[..2]);
    uniform || is_filled || PLACEHOLDERS.lines().filter(|line| !line.starts_with('#')).any(|known| known == plain)
}
