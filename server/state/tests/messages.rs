//! Tests of how messages are stored and rendered.

use muster_state::testing::{list_message, quoting_message, removal_message};
use muster_state::{Message, limits};

#[test]
fn message_is_serialized_as_a_code_with_arguments_instead_of_as_text() {
    let message = removal_message("w1", "bad disk");
    let stored = serde_json::to_string(&message).unwrap();
    assert_eq!(stored, r#"["detail",["w1","bad disk"]]"#);
    let read: Message = serde_json::from_str(&stored).unwrap();
    assert_eq!(read.to_string(), "w1: bad disk");
    assert_eq!(
        serde_json::to_string(&removal_message("w1", "")).unwrap(),
        r#"["detail",["w1",["removed_by_user",[]]]]"#
    );
}

#[test]
fn unknown_code_is_rendered_with_its_arguments() {
    let read: Message = serde_json::from_str(r#"["from_the_future",["a","b"]]"#).unwrap();
    assert_eq!(read.to_string(), "from_the_future(a, b)");
}

#[test]
fn message_arguments_are_truncated_and_long_lists_are_abbreviated() {
    let long = quoting_message(&"x".repeat(2 * limits::TEXT_MAX));
    assert_eq!(long.quoted_text().map(str::len), Some(limits::TEXT_MAX));
    assert_eq!(long.to_string().len(), limits::TEXT_MAX);
    assert!(list_message(66).to_string().ends_with("62, 63 and 2 more"));
}
