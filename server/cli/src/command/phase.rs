//! Parses node phases from user input.

use muster_kubeadm::suggestion::suggestion;
use muster_proto::enrolment::v1::Phase;

use crate::exit::{Exit, Failure};

/// Parses a phase name, ignoring case.
pub(crate) fn parse(text: &str) -> Result<Phase, Failure> {
    let all = || (1..).map_while(|number| Phase::try_from(number).ok());
    all().find(|phase| phase.as_str_name().eq_ignore_ascii_case(text)).ok_or_else(|| {
        let known: Vec<&str> = all().map(|phase| phase.as_str_name()).collect();
        let suggested = suggestion(text, known.iter().copied());
        let suggested = suggested.map(|suggested| format!(" (did you mean {suggested}?)")).unwrap_or_default();
        Failure::new(Exit::Invalid, format!("unknown phase {text:?}{suggested}; expected one of {}", known.join(", ")))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn phase_parsing_ignores_case_and_its_error_lists_the_valid_phases() {
        assert_eq!(parse("waitingforinit"), Ok(Phase::WaitingForInit));
        let message = parse("Joined").unwrap_err().message;
        assert!(
            message.starts_with("unknown phase \"Joined\"") && message.contains("JoiningEtcd, Joining"),
            "{message}"
        );
        assert!(parse("Unspecified").is_err());
    }
}
