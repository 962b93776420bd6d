//! Tests of IDs, limits and sizes.

use std::net::IpAddr;

use muster_state::limits::{TEXT_MAX, clip, clip_to, network};
use muster_state::{Command, NodeId, command::LockNode, testing::bytes_of};

#[test]
fn node_ids_are_ordered_like_their_strings() {
    let texts = ["", "\0", "a", "a\0", "a\0b", "ab", "b", "12345678", "12345678\0", "123456789", "1234567é", "é"];
    for (one, other) in texts.iter().flat_map(|one| texts.map(|other| (*one, other))) {
        assert_eq!(NodeId::from(one).cmp(&other.into()), one.cmp(other), "{one:?} and {other:?}");
    }
}

#[test]
fn ipv6_clients_are_grouped_by_their_64_bit_network_prefix() {
    for (from, counted) in
        [("192.0.2.7", "192.0.2.7"), ("::ffff:192.0.2.7", "192.0.2.7"), ("2001:db8:1:2:3:4:5:6", "2001:db8:1:2::")]
    {
        assert_eq!(network(from.parse().unwrap()), counted.parse::<IpAddr>().unwrap());
    }
}

#[test]
fn text_is_truncated_at_character_boundary() {
    assert_eq!(clip_to("aé", 2), "a");
    assert_eq!(clip_to("aé", 3), "aé");
    assert_eq!(clip(&"é".repeat(TEXT_MAX)).len(), TEXT_MAX);
}

#[test]
fn computed_size_of_a_command_equals_the_length_of_its_json_encoding() {
    let command = Command::from(LockNode { node: "n".into(), reason: "\"é\n".repeat(400) });
    assert_eq!(bytes_of(&command), serde_json::to_vec(&command).unwrap().len() as u64);
}
