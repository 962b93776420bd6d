//! Edits the flags in the kubelet's `kubeadm-flags.env`.

use muster_model::configuration::config_map::Flag;

/// The start of the line that holds the flags.
const VARIABLE: &str = "KUBELET_KUBEADM_ARGS=";

fn format(flag: &Flag) -> String {
    format!("--{}={}", flag.name, flag.value)
}

fn name(word: &str) -> &str {
    word.trim_start_matches('-').split(['=', ' ']).next().unwrap_or_default()
}

/// Splits a command line into flags, each with its value. kubeadm does not quote spaces in values.
fn split(line: &str) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    for word in line.split_whitespace() {
        match words.last_mut() {
            Some(last) if !word.starts_with("--") => *last += &format!(" {word}"),
            _ => words.push(word.to_owned()),
        }
    }
    words
}

/// Replaces the `old` flags in the environment file `text` with the `new` ones, and keeps all
/// other flags. Returns `None` if the file needs no change.
///
/// # Errors
/// Returns a message if a new flag cannot be written to an environment file.
pub(super) fn edit(text: &str, old: &[Flag], new: &[Flag]) -> Result<Option<String>, String> {
    if let Some(flag) = new.iter().find(|flag| format(flag).contains(['"', '\\', '\n'])) {
        return Err(format!("the kubelet flag --{} contains a quote, backslash or newline: remove it", flag.name));
    }
    let line = text.lines().rev().find_map(|line| line.strip_prefix(VARIABLE)).unwrap_or_default();
    let before = split(line.trim().trim_matches('"'));
    let (old, new): (Vec<String>, Vec<String>) = (old.iter().map(format).collect(), new.iter().map(format).collect());
    let named =
        |flags: &[String], word: &str| Vec::from_iter(flags.iter().filter(|it| name(it) == name(word)).cloned());
    let is_changed = |word: &String| named(&old, word) != named(&new, word);
    let mut after = before.clone();
    // If a flag leaves the configuration, a value that was edited by hand stays.
    after.retain(|word| !is_changed(word) || (named(&new, word).is_empty() && !old.contains(word)));
    after.extend(new.iter().filter(|word| is_changed(word)).cloned());
    if before.iter().chain(&after).all(|word| named(&before, word) == named(&after, word)) {
        return Ok(None);
    }
    let others: String =
        text.lines().filter(|line| !line.starts_with(VARIABLE)).flat_map(|line| [line, "\n"]).collect();
    Ok(Some(format!("{others}{VARIABLE}\"{}\"\n", after.join(" "))))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_flags(pairs: &[(&str, &str)]) -> Vec<Flag> {
        pairs.iter().map(|(name, value)| Flag { name: (*name).to_owned(), value: (*value).to_owned() }).collect()
    }

    #[test]
    fn configured_flags_are_replaced_and_other_flags_are_kept() {
        let text = "# note\nKUBELET_KUBEADM_ARGS=\"--node-ip=::1 --v=2 --gone=a b --edited=9 --same=9\"\n";
        let old = mk_flags(&[("v", "2"), ("gone", "a b"), ("edited", "1"), ("same", "1")]);
        let new = mk_flags(&[("v", "4"), ("same", "1"), ("added", "x")]);
        let expected = "# note\nKUBELET_KUBEADM_ARGS=\"--node-ip=::1 --edited=9 --same=9 --v=4 --added=x\"\n";
        assert_eq!(edit(text, &old, &new), Ok(Some(expected.to_owned())));
        assert_eq!(edit(expected, &old, &new), Ok(None));
    }

    #[test]
    fn flag_that_would_break_the_environment_file_is_rejected() {
        assert!(edit("", &[], &mk_flags(&[("v", "1\"\nLD_PRELOAD=x")])).unwrap_err().contains("--v "));
    }
}
