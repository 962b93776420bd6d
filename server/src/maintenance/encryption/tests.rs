//! Tests how changes to the encryption configuration are ordered, and which ones are rejected.

use serde_json::json;

use super::*;

const PATH: &str = "/etc/kubernetes/encryption/config.yaml";

type Generation = (Settings, Contents);

fn disabled() -> Generation {
    Generation::default()
}

fn unmanaged() -> Generation {
    let cluster = json!({ "apiServer": {
        "extraArgs": [{ "name": FLAG, "value": "/enc/config.yaml" }],
        "extraVolumes": [{ "name": "enc", "hostPath": "/etc/kubernetes/encryption", "mountPath": "/enc" }],
    } });
    (Settings { cluster, ..Settings::default() }, Contents::new())
}

fn with_content(content: &str) -> Generation {
    (unmanaged().0, Contents::from([(PATH.to_owned(), Zeroizing::new(content.to_owned()))]))
}

/// Returns a generation with one key for Secrets per letter of `keys`. `-` is `identity`. An
/// upper-case letter is the key of the same name with another secret.
fn managed(keys: &str) -> Generation {
    let provider = |letter: char| match letter {
        '-' => json!({ "identity": {} }),
        _ => {
            let key = json!({ "name": letter.to_ascii_lowercase(), "secret": letter.to_string().repeat(32) });
            json!({ "aescbc": { "keys": [key] } })
        }
    };
    let providers: Vec<Value> = keys.chars().map(provider).collect();
    let config = json!({
        "apiVersion": "apiserver.config.k8s.io/v1",
        "kind": "EncryptionConfiguration",
        "resources": [{ "resources": ["secrets"], "providers": providers }],
    });
    with_content(&config.to_string())
}

/// Returns an API server that runs `generation`. Its keys are unknown if they are in an unmanaged file.
fn runs(generation: &Generation) -> Running {
    let (has_flag, encryption) = match Source::of((&generation.0, &generation.1)).unwrap() {
        Source::Disabled => (false, Some(Encryption::default())),
        Source::Unmanaged(_) => (true, None),
        Source::Managed(_, encryption) => (true, Encryption::from_fingerprints(&encryption.fingerprints())),
    };
    Running { name: "cp1".to_owned(), has_flag, encryption }
}

fn plan_from(running: &[Generation], stored: &[Generation], desired: &Generation) -> Result<EncryptionPlan, String> {
    let stored: Vec<_> = stored.iter().map(|(settings, contents)| (settings, contents)).collect();
    plan(&Vec::from_iter(running.iter().map(runs)), &stored, (&desired.0, &desired.1))
}

fn planned(running: &[Generation], desired: &Generation) -> Result<EncryptionPlan, String> {
    plan_from(running, running, desired)
}

fn refusal(running: &[Generation], desired: &Generation) -> String {
    planned(running, desired).err().expect("the change must be refused")
}

fn assert_intermediate(plan: &EncryptionPlan, keys: &str) {
    let (path, content) = plan.intermediate.as_ref().expect("an intermediate configuration is needed");
    assert_eq!(path, PATH);
    assert_eq!(parse(content), parse(&managed(keys).1[PATH]));
}

#[test]
fn enabling_encryption_adds_the_key_for_decryption_before_using_it_to_encrypt() {
    let plan = planned(&[disabled()], &managed("a-")).unwrap();
    assert_intermediate(&plan, "-a");
    assert!(plan.removed.is_empty());
    assert!(plan.notes[0].ends_with("kubectl get secrets --all-namespaces -o json | kubectl replace -f -"));
}

#[test]
fn enabling_encryption_requires_the_identity_provider_so_that_unencrypted_data_stays_readable() {
    assert!(refusal(&[disabled()], &managed("a")).contains("add `identity: {}`"));
}

#[test]
fn new_encryption_key_is_rolled_out_in_two_steps_unless_all_api_servers_already_have_it() {
    assert_intermediate(&planned(&[managed("a")], &managed("ba")).unwrap(), "ab");
    assert_intermediate(&planned(&[managed("a"), managed("ab")], &managed("ba")).unwrap(), "ab");
    assert_intermediate(&planned(&[disabled(), managed("-a")], &managed("a-")).unwrap(), "-a");
    assert!(planned(&[managed("ab")], &managed("ba")).unwrap().intermediate.is_none());
    let reader_only = planned(&[managed("a")], &managed("ab")).unwrap();
    assert!(reader_only.intermediate.is_none() && reader_only.notes.is_empty());
}

#[test]
fn encryption_key_cannot_be_removed_while_a_running_configuration_still_encrypts_with_it() {
    for (running, desired) in [
        (vec![managed("a-")], disabled()),
        (vec![managed("ab")], managed("b")),
        (vec![managed("ab"), managed("ba")], managed("b")),
    ] {
        let problem = refusal(&running, &desired);
        assert!(problem.starts_with("the aescbc key \"a\" for secrets cannot be removed"), "{problem}");
    }
}

#[test]
fn encryption_plan_lists_the_removed_keys_so_that_etcd_can_be_checked_for_data_that_needs_them() {
    let removed = |running, desired| {
        let plan = planned(&[managed(running)], &desired).unwrap();
        plan.removed.iter().map(Key::stored_prefix).collect::<Vec<_>>()
    };
    let prefix = Some("k8s:enc:aescbc:v1:a:".to_owned());
    assert_eq!(removed("ba-", managed("b")), [prefix.clone(), None]);
    assert_eq!(removed("-a", disabled()), [prefix]);
}

#[test]
fn encryption_key_cannot_change_its_secret_while_keeping_its_name() {
    for (running, desired) in [("a", "A"), ("ba", "bA")] {
        let problem = refusal(&[managed(running)], &managed(desired));
        assert!(problem.contains("under another name") && !problem.contains("AAAA"), "{problem}");
    }
}

#[test]
fn encryption_provider_flag_pointing_to_an_unmanaged_file_can_be_kept_but_not_added_or_removed() {
    assert!(planned(&[unmanaged()], &unmanaged()).is_ok());
    assert!(plan_from(&[managed("a")], &[disabled()], &unmanaged()).is_ok(), "the flag was added by hand");
    assert!(refusal(&[disabled()], &unmanaged()).contains("add the file to spec.files"));
    assert!(refusal(&[unmanaged()], &disabled()).contains("does not know the encryption keys of cp1"));
    assert!(plan_from(&[managed("a")], &[unmanaged()], &disabled()).err().unwrap().contains("cannot be removed"));
}

#[test]
fn taking_over_a_manually_installed_encryption_configuration_needs_only_one_rollout_step() {
    for stored in [disabled(), unmanaged()] {
        let plan = plan_from(&[managed("a")], &[stored], &managed("a")).unwrap();
        assert!(plan.intermediate.is_none() && plan.removed.is_empty());
    }
    assert!(refusal(&[unmanaged()], &managed("a-")).contains("does not know the encryption keys"));
    assert_eq!(plan_from(&[managed("a")], &[disabled()], &disabled()).unwrap().notes.len(), 1);
}

#[test]
fn plan_starts_from_the_reported_keys_whatever_was_rolled_out_before() {
    let history = [managed("a"), managed("b")];
    assert_intermediate(&plan_from(&[managed("a")], &history, &managed("ba")).unwrap(), "ab");
    let problem = plan_from(&[managed("ba")], &[managed("a")], &managed("a")).err().unwrap();
    assert!(problem.starts_with("the aescbc key \"b\" for secrets cannot be removed"), "{problem}");
    assert!(plan_from(&[managed("a")], &[], &disabled()).is_err(), "the backup is from before the encryption");
}

#[test]
fn invalid_file_is_refused_without_quoting_its_content() {
    for content in ["secret: [canary", "canary", "kind: canary"] {
        let problem = refusal(&[disabled()], &with_content(content));
        assert!(problem.starts_with(PATH) && !problem.contains("canary"), "{problem}");
    }
}
