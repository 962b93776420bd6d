//! Checks that approvals, replacements and removals do not accidentally evict working nodes.

use anyhow::{Result, ensure};
use muster_tests::{ClusterFile, raw::Applicant};

use super::{Site, prod, text};

#[test]
#[ignore = "e2e: slow"]
fn suggested_command_admits_duplicate_hardware_beside_original() -> Result<()> {
    let site = Site::new()?;
    let first = site.worker("w1")?;
    let twin = site.boot(site.machine("twin")?.with_hardware_of(&first), None)?;
    let entry = site.waiting(&twin)?;
    site.run(text(&entry, "next"))?;
    site.node("the machine with duplicate hardware is Ready", |node| {
        node["id"] == entry["id"] && node["phase"] == "Ready"
    })?;
    ensure!(site.ready("w1")?["keyFingerprint"] == first.fingerprint()?, "w1 was removed");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn suggested_command_admits_second_hardware_duplicate() -> Result<()> {
    let site = Site::new()?;
    let node = site.worker("w1")?;
    let [first, second] = ["a", "b"].map(|name| site.boot(site.machine(name)?.with_hardware_of(&node), None));
    let twins = [first?, second?];
    twins.iter().try_for_each(|twin| site.waiting(twin).map(drop))?;
    for twin in &twins {
        site.run(text(&site.waiting(twin)?, "next"))?;
    }
    ensure!(site.ready("w1")?["keyFingerprint"] == node.fingerprint()?, "w1 was removed");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn removal_reason_is_hidden_from_machine_with_different_key() -> Result<()> {
    let site = Site::new()?;
    Applicant::new("w1")?.admitted(&site, &site.token("--pool worker --node w1")?).await?;
    site.run("node remove w1 --yes --reason unpaid")?;
    let told = format!("{:?}", Applicant::new("w1")?.enrol(&site, "").await?);
    ensure!(told.contains("compare the fingerprint") && !told.contains("unpaid"), "{told}");
    let listed = site.run("get nodes")?;
    ensure!(
        listed.contains("a machine with the same hardware identifiers and another key was removed as w1 (unpaid)"),
        "{listed}"
    );
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn replacing_connected_node_requires_force_and_confirmation() -> Result<()> {
    let site = Site::new()?;
    let _first = site.worker("w1")?;
    let other = site.boot(site.machine("other")?, None)?;
    let entry = site.waiting(&other)?;
    let replace = format!(
        "node approve {} --fingerprint {} --pool worker --name w1 --replace",
        text(&entry, "id"),
        other.fingerprint()?
    );
    site.refused(&format!("{replace} --yes"), "w1 is connected")?;
    site.refused(&format!("{replace} --force"), "Continue?")?;
    site.run(&format!("{replace} --force --yes"))?;
    ensure!(site.ready("w1")?["id"] == entry["id"]);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn quickly_rebooted_worker_is_not_treated_as_duplicate() -> Result<()> {
    let site = Site::new()?;
    let mut before = site.worker("w1")?;
    before.freeze()?;
    let after = site.boot(site.machine("rebooted")?.with_hardware_of(&before), None)?;
    let entry = site.waiting(&after)?;
    ensure!(entry["returnsAs"] == "w1", "the first command that is offered: {entry}");
    site.run("node approve --returned --yes")?;
    ensure!(site.ready("w1")?["id"] == entry["id"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn machines_sharing_mac_address_both_enrol_by_token() -> Result<()> {
    let site = Site::new()?;
    let token = site.token("--pool worker --uses 2")?;
    for name in ["host", "guest"] {
        let mut machine = Applicant::new(name)?;
        machine.facts.macs.push("02:00:00:00:00:01".into());
        machine.admitted(&site, &token).await?;
    }
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn returning_worker_is_not_moved_to_another_cluster() -> Result<()> {
    let site = Site::new()?;
    let mut worker = site.worker("w1")?;
    ClusterFile::new("stage").pool("worker", "worker", "token", &[]).apply(&site)?;
    worker.lose_state()?;
    let _worker = site.boot(worker, Some(&site.token("--cluster stage --pool worker")?))?;
    site.node("the machine is recognised", |node| node["returnsAs"] == "w1")?;
    site.refused("node approve --returned --yes", "it was in cluster prod")?;
    ensure!(site.node("w1", |node| node["name"] == "w1")?["cluster"] == "prod");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn removing_sole_control_plane_requires_force_and_is_reversible() -> Result<()> {
    let site = Site::new()?;
    let was = site.ready("cp-1")?;
    site.refused("node remove cp-1 --yes", "the only control plane")?;
    let said = site.run("node remove cp-1 --yes --force")?;
    ensure!(!said.contains("kubeadm reset") && said.contains("--undo"), "{said}");
    let id = text(&site.waiting(&site.control_plane)?, "id").to_owned();
    site.refused(&format!("node approve {id} --pool worker --yes"), "holds its data")?;
    site.run(&format!("node approve {id} --pool cp --yes"))?;
    ensure!(site.ready("cp-1")?["id"] == was["id"]);
    // Workers can join through it again.
    site.worker("w1").map(drop)
}

#[test]
#[ignore = "e2e: slow"]
fn accidentally_removed_worker_is_readmitted_without_rejoin() -> Result<()> {
    let site = Site::new()?;
    let worker = site.worker("w1")?;
    let (was, done) = (site.ready("w1")?, worker.simulated_steps());
    site.run("node remove w1 --yes")?;
    site.run(text(&site.waiting(&worker)?, "next"))?;
    ensure!(site.ready("w1")?["id"] == was["id"] && worker.simulated_steps() == done, "{:?}", worker.simulated_steps());
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn apply_reports_pool_mismatch_and_confirms_deleting_pool_with_token() -> Result<()> {
    let site = Site::new()?;
    let _worker = site.worker("w1")?;
    let today = site.file("today.yaml", &prod().pool("gpu", "worker", "token", &["w1"]).text())?;
    let said = site.run(&format!("cluster apply -f {today}"))?;
    ensure!(said.contains("listed in pool gpu, and stay in pool worker until they rejoin): w1"), "{said}");
    site.token("--pool gpu")?;
    let apply = format!("cluster apply -f {}", site.file("yesterday.yaml", &prod().text())?);
    site.refused(&apply, "of pool gpu. Apply it?")?;
    ensure!(site.run(&format!("{apply} --dry-run"))?.contains("of pool gpu") && site.run("get pools")?.contains("gpu"));
    let said = site.run(&format!("{apply} --yes"))?;
    ensure!(said.contains("no longer in the file, and stay in the cluster): w1"), "{said}");
    Ok(())
}
