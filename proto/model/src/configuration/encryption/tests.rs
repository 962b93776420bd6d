//! Tests the validation and comparison of encryption configurations.

use super::*;

/// Builds a document from entries of resources and keys, both separated by spaces. A key is `-` for
/// `identity`, `kms`, or a letter. An upper-case letter has the same name but another secret.
fn document(entries: &[(&str, &str)]) -> Value {
    let provider = |key: &str| match key {
        "-" => json!({ "identity": {} }),
        "kms" => json!({ "kms": { "apiVersion": "v2", "name": "vault", "endpoint": "unix:///run/kms" } }),
        _ => json!({ "aescbc": { "keys": [{ "name": key.to_lowercase(), "secret": key.repeat(32) }] } }),
    };
    let entry = |(resources, keys): &(&str, &str)| {
        let resources: Vec<&str> = resources.split_whitespace().collect();
        let providers: Vec<Value> = keys.split_whitespace().map(provider).collect();
        json!({ "resources": resources, "providers": providers })
    };
    let entries: Vec<Value> = entries.iter().map(entry).collect();
    json!({ "apiVersion": API_VERSION, "kind": KIND, "resources": entries })
}

fn config(entries: &[(&str, &str)]) -> Encryption {
    Encryption::parse(&document(entries)).unwrap()
}

fn names(keys: &[Key]) -> Vec<String> {
    keys.iter().map(|key| format!("{} {}", key.resource, if key.is_identity() { "-" } else { &key.name })).collect()
}

#[test]
fn configurations_that_the_api_server_rejects_are_invalid() {
    let cases: [(&[(&str, &str)], &str); 11] = [
        (&[], "resources must be a list"),
        (&[("secrets", "")], "resources[0].providers must be a list"),
        (&[("", "a")], "resources[0].resources must be a list"),
        (&[("Secrets", "a")], "lower-case name"),
        (&[("*", "a")], "lower-case name"),
        (&[("secrets.*", "a")], "lower-case name"),
        (&[("events.events.k8s.io", "a")], "no objects are stored"),
        (&[("secrets *.", "a")], "*. overlaps with secrets"),
        (&[("*.*", "a"), ("secrets", "b")], "secrets is masked by *.*"),
        (&[("secrets", "a A")], "key name \"a\" must be unique"),
        (&[("secrets", "kms"), ("pods", "kms")], "name \"vault\" must be unique"),
    ];
    for (entries, expected) in cases {
        let problem = Encryption::parse(&document(entries)).unwrap_err();
        assert!(problem.contains(expected), "{problem}");
    }
    assert!(Encryption::parse(&json!({ "kind": "Policy" })).unwrap_err().contains(KIND));
}

#[test]
fn key_lengths_are_checked_without_quoting_the_secret() {
    let parse = |provider: &str, secret: String| {
        let mut config = document(&[("secrets", "a")]);
        config["resources"][0]["providers"][0] = json!({ provider: { "keys": [{ "name": "a", "secret": secret }] } });
        Encryption::parse(&config)
    };
    assert!(parse("aesgcm", "Z".repeat(22) + "==").is_ok());
    let valid = parse("secretbox", "Z".repeat(43) + "=\n").unwrap();
    assert!(!format!("{valid:?}").contains("ZZ"));
    for (provider, secret) in [("secretbox", "Z".repeat(32)), ("aescbc", "Z".repeat(43)), ("aescbc", "Z!".repeat(16))] {
        let problem = parse(provider, secret).unwrap_err();
        assert!(problem.contains("keys[0].secret must be") && !problem.contains('Z'), "{problem}");
    }
    assert!(parse("aes", "Z".repeat(32)).unwrap_err().contains("exactly one of"));
}

#[test]
fn resources_missing_from_the_encryption_config_use_the_identity_provider() {
    let (none, secrets) = (Encryption::default(), config(&[("secrets", "a -")]));
    assert_eq!(names(&secrets.unreadable_writers(&none)), ["secrets a"]);
    assert_eq!(none.unreadable_writers(&secrets), []);
    assert_eq!(names(&secrets.removed_in(&config(&[("secrets pods", "a")]))), ["pods -", "secrets -"]);
}

#[test]
fn wildcard_in_an_encryption_config_is_compared_with_the_resources_that_it_matches() {
    let (exact, all) = (config(&[("secrets", "a")]), config(&[("events", "-"), ("*.*", "a -")]));
    assert_eq!(exact.removed_in(&all), []);
    let unreadable = all.unreadable_writers(&exact);
    assert_eq!(names(&unreadable), ["*.* a"]);
    assert_eq!(unreadable[0].except, ["events", "secrets"]);
    assert_eq!(names(&all.new_writers(&exact)), ["*.* a"]);
}

#[test]
fn encryption_key_counts_as_changed_if_its_secret_changes_but_not_if_its_kms_endpoint_does() {
    assert_eq!(names(&config(&[("secrets", "a")]).removed_in(&config(&[("secrets", "A")]))), ["secrets a"]);
    let mut moved = document(&[("secrets", "kms")]);
    moved["resources"][0]["providers"][0]["kms"]["endpoint"] = json!("unix:///run/other");
    assert_eq!(config(&[("secrets", "kms")]).removed_in(&Encryption::parse(&moved).unwrap()), []);
}

#[test]
fn transitional_encryption_config_keeps_the_old_write_key_only_where_the_new_key_is_unknown() {
    let current = config(&[("secrets", "a b"), ("pods", "a")]);
    let desired = config(&[("secrets pods", "b a")]);
    assert_eq!(desired.reading_first(&current), document(&[("secrets", "b a"), ("pods", "a b")]));
    let kms = config(&[("secrets *.apps", "kms -")]);
    assert_eq!(kms.reading_first(&Encryption::default()), document(&[("*.apps secrets", "- kms")]));
}

#[test]
fn transitional_encryption_config_is_valid_and_compatible_with_the_old_and_new_configs() {
    let all = [
        Encryption::default(),
        config(&[("secrets", "a b -")]),
        config(&[("secrets configmaps", "b - a")]),
        config(&[("events", "-"), ("*.*", "b a -")]),
        config(&[("deployments.apps", "a -"), ("*.apps secrets", "b -"), ("*.", "- b")]),
    ];
    for current in &all {
        for desired in &all {
            let between = Encryption::parse(&desired.reading_first(current)).unwrap();
            assert_eq!(between.unreadable_writers(current), []);
            assert_eq!(desired.removed_in(&between), []);
            if current.unreadable_writers(desired).is_empty() {
                assert_eq!(current.unreadable_writers(&between), []);
                assert_eq!(between.unreadable_writers(desired), []);
            }
        }
    }
}

#[test]
fn prefix_of_an_encrypted_etcd_value_identifies_its_provider_and_key() {
    let keys = config(&[("secrets", "a kms -")]).removed_in(&config(&[("secrets", "b")]));
    let prefixes: Vec<String> = keys.iter().map(|key| key.stored_prefix().unwrap_or_default()).collect();
    assert_eq!(prefixes, ["k8s:enc:aescbc:v1:a:", "", "k8s:enc:kms:v2:vault:"]);
    let needed = |value: &[u8]| keys.iter().map(|key| key.is_needed_for(value)).collect::<Vec<_>>();
    assert_eq!(needed(b"k8s:enc:aescbc:v1:a:x"), [true, false, false]);
    assert_eq!(needed(b"k8s\0"), [false, true, false]);
}

#[test]
fn encryption_key_applies_only_to_the_etcd_paths_of_its_resources() {
    for (resource, except, path, expected) in [
        ("secrets", "", "secrets/default/a", true),
        ("secrets", "", "example.com/secrets/default/a", false),
        ("secrets.example.com", "", "example.com/secrets/default/a", true),
        ("nodes", "", "minions/a", true),
        ("services", "", "services/specs/default/a", true),
        ("services", "", "services/endpoints/default/a", false),
        ("ingresses.networking.k8s.io", "", "ingress/default/a", true),
        ("*.apps", "", "deployments/default/a", true),
        ("*.", "", "deployments/default/a", false),
        ("*.*", "events", "events/default/a", false),
        ("*.*", "", "ranges/serviceips", false),
        ("*.*", "*.apps", "unknowns/a", true),
        ("*.apps", "", "unknowns/a", true),
        ("*.example.com", "", "unknowns/a", false),
    ] {
        let except = except.split_whitespace().map(str::to_owned).collect();
        let key = Key { resource: resource.to_owned(), except, ..Key::default() };
        assert_eq!(key.applies_to(&StoredResource::of(path)), expected, "{resource} {path}");
    }
}

#[test]
fn fingerprints_compare_like_the_configuration_and_contain_no_secret() {
    let full = config(&[("secrets configmaps", "b a"), ("*.apps", "kms -"), ("*.*", "a -")]);
    let reported = Encryption::from_fingerprints(&full.fingerprints()).unwrap();
    assert_eq!(reported.fingerprints(), full.fingerprints());
    assert!(!json!(full.fingerprints()).to_string().contains("aaaaaaaa"));
    for other in [config(&[("secrets", "A b")]), config(&[("*.*", "b")]), Encryption::default()] {
        assert_eq!(reported.removed_in(&other), full.removed_in(&other));
        assert_eq!(other.unreadable_writers(&reported), other.unreadable_writers(&full));
    }
    assert!(Encryption::from_fingerprints(&vec![full.fingerprints()[0].clone(); 64]).is_none());
}

#[test]
fn change_may_remove_only_the_cleared_keys() {
    let (old, new) = (config(&[("secrets", "c b a")]), config(&[("secrets", "c")]));
    let removed = old.removed_in(&new);
    assert_eq!(old.check_change(&new, &removed), Ok(()));
    let problem = old.check_change(&new, &removed[..1]).unwrap_err();
    assert!(problem.contains("key \"b\"") && !problem.contains("key \"a\""), "{problem}");
}
