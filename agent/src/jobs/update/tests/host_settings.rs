//! Tests of the order of host settings, and of interrupted edits of containerd's configuration.

use muster_model::host::{HOST_PATH, HostConfiguration};
use serde_json::{Value, json};

use super::effects::payload;
use super::stock_machine::{CONFIG, StockMachine};
use super::*;

async fn prepare(host: &Arc<Scripted>, settings: Value) -> Result<(), Failure> {
    let settings = serde_json::from_value(settings).unwrap();
    let desired = json!(HostConfiguration { settings, digest: "1".to_owned(), ..Default::default() });
    let target = Target { generation: 1, ..Target::default() };
    execute_with(host, JobKind::PrepareHost, &target, payload(HOST_PATH, &desired)).await
}

#[tokio::test(start_paused = true)]
async fn clock_is_set_before_packages_are_installed() {
    let (host, _) = mk_machine(false);
    host.world().write("/etc/debian_version", "13");
    host.world().write("/usr/lib/systemd/systemd-timesyncd", "");
    host.world().refusal = Some(("Pattern-Only", "E: Unable to locate package jq"));
    let failure = prepare(&host, json!({ "timeServers": ["ntp"], "packages": ["jq"] })).await.unwrap_err();
    let order = calls(&host, &["systemctl restart systemd-timesyncd", "timedatectl", "apt-get update"]);
    assert!(order[0].contains("timesyncd") && order[1].contains("timedatectl"), "{order:?}");
    assert!(failure.message.contains("clock is not synchronised"), "{failure:?}");
}

#[tokio::test(start_paused = true)]
async fn edit_of_the_runtime_configuration_can_be_undone_after_any_interruption() {
    const OWN: &str = "version = 2 # ours\n";
    let settings = json!({ "editRuntimeConfig": true, "registries": [{ "name": "a.org" }] });
    for changes in 0.. {
        let (host, _) = mk_machine(false);
        host.world().stock = Some(StockMachine::default());
        host.world().write("/usr/bin/containerd", "1.7.24");
        host.world().write(CONFIG, OWN);
        host.world().start_containerd();
        host.world().changes_until_crash = Some(changes);
        drop(prepare(&host, settings.clone()).await);
        let is_complete = host.world().changes_until_crash.take() != Some(0);
        prepare(&host, settings.clone()).await.unwrap();
        assert!(host.world().stock().started.1.contains("config_path"), "{changes}");
        assert!(host.world().files.iter().any(|(path, text)| path.ends_with(".bak") && text == OWN), "{changes}");
        if is_complete {
            let edited = host.world().file(CONFIG) + "# later\n";
            host.world().write(CONFIG, &edited);
            prepare(&host, json!({})).await.unwrap();
            assert_eq!(host.world().file(CONFIG), edited, "the site's own change was undone");
            break;
        }
        prepare(&host, json!({})).await.unwrap();
        assert_eq!(host.world().stock().started.1, OWN, "{changes}");
    }
}
