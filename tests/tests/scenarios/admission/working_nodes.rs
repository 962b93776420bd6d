//! Checks that approvals, replacements and removals do not accidentally evict working nodes.

use anyhow::{Result, ensure};
use muster_tests::{ClusterFile, raw::Applicant};

use super::{Fixture, prod, text};

#[test]
#[ignore = "e2e: slow"]
fn approving_a_machine_with_duplicate_hardware_ids_does_not_remove_the_existing_node() -> Result<()> {
    let fixture = Fixture::new()?;
    let first = fixture.worker("w1")?;
    let duplicate = fixture.boot(fixture.machine("duplicate")?.with_hardware_of(&first), None)?;
    let entry = fixture.waiting(&duplicate)?;
    fixture.run(text(&entry, "next"))?;
    fixture.node("the machine with duplicate hardware is Ready", |node| {
        node["id"] == entry["id"] && node["phase"] == "Ready"
    })?;
    ensure!(fixture.ready("w1")?["keyFingerprint"] == first.fingerprint()?, "w1 was removed");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn two_machines_with_the_hardware_ids_of_an_existing_node_can_both_be_approved() -> Result<()> {
    let fixture = Fixture::new()?;
    let node = fixture.worker("w1")?;
    let [first, second] = ["a", "b"].map(|name| fixture.boot(fixture.machine(name)?.with_hardware_of(&node), None));
    let duplicates = [first?, second?];
    duplicates.iter().try_for_each(|duplicate| fixture.waiting(duplicate).map(drop))?;
    for duplicate in &duplicates {
        fixture.run(text(&fixture.waiting(duplicate)?, "next"))?;
    }
    ensure!(fixture.ready("w1")?["keyFingerprint"] == node.fingerprint()?, "w1 was removed");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn reason_for_removing_a_node_is_not_revealed_to_a_machine_with_a_different_key() -> Result<()> {
    let fixture = Fixture::new()?;
    Applicant::new("w1")?.admitted(&fixture, &fixture.token("--pool worker --node w1")?).await?;
    fixture.run("node remove w1 --yes --reason unpaid")?;
    let outcome = format!("{:?}", Applicant::new("w1")?.enrol(&fixture, "").await?);
    ensure!(outcome.contains("compare the fingerprint") && !outcome.contains("unpaid"), "{outcome}");
    let listed = fixture.run("get nodes")?;
    ensure!(
        listed.contains("a machine with the same hardware identifiers and another key was removed as w1 (unpaid)"),
        "{listed}"
    );
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn replacing_connected_node_requires_force_and_confirmation() -> Result<()> {
    let fixture = Fixture::new()?;
    let _first = fixture.worker("w1")?;
    let other = fixture.boot(fixture.machine("other")?, None)?;
    let entry = fixture.waiting(&other)?;
    let replace = format!(
        "node approve {} --fingerprint {} --pool worker --name w1 --replace",
        text(&entry, "id"),
        other.fingerprint()?
    );
    fixture.refused(&format!("{replace} --yes"), "w1 is connected")?;
    fixture.refused(&format!("{replace} --force"), "Continue?")?;
    fixture.run(&format!("{replace} --force --yes"))?;
    ensure!(fixture.ready("w1")?["id"] == entry["id"]);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn worker_that_reboots_before_its_old_connection_times_out_is_recognised_as_the_same_node() -> Result<()> {
    let fixture = Fixture::new()?;
    let mut before = fixture.worker("w1")?;
    before.freeze()?;
    let after = fixture.boot(fixture.machine("rebooted")?.with_hardware_of(&before), None)?;
    let entry = fixture.waiting(&after)?;
    ensure!(entry["previousName"] == "w1", "the first command that is offered: {entry}");
    fixture.run("node approve --returned --yes")?;
    ensure!(fixture.ready("w1")?["id"] == entry["id"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn machines_sharing_mac_address_both_enrol_by_token() -> Result<()> {
    let fixture = Fixture::new()?;
    let token = fixture.token("--pool worker --uses 2")?;
    for name in ["host", "guest"] {
        let mut machine = Applicant::new(name)?;
        machine.facts.macs.push("02:00:00:00:00:01".into());
        machine.admitted(&fixture, &token).await?;
    }
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn bulk_approval_does_not_move_a_returning_worker_to_another_cluster() -> Result<()> {
    let fixture = Fixture::new()?;
    let mut worker = fixture.worker("w1")?;
    ClusterFile::new("stage").pool("worker", "worker", "token", &[]).apply(&fixture)?;
    worker.lose_state()?;
    let _worker = fixture.boot(worker, Some(&fixture.token("--cluster stage --pool worker")?))?;
    fixture.node("the machine is recognised", |node| node["previousName"] == "w1")?;
    fixture.refused("node approve --returned --yes", "it was in cluster prod")?;
    ensure!(fixture.node("w1", |node| node["name"] == "w1")?["cluster"] == "prod");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn removing_sole_control_plane_requires_force_and_is_reversible() -> Result<()> {
    let fixture = Fixture::new()?;
    let was = fixture.ready("cp-1")?;
    fixture.refused("node remove cp-1 --forget --yes", "the only control plane")?;
    let printed = fixture.run("node remove cp-1 --forget --yes --force")?;
    ensure!(!printed.contains("kubeadm reset") && printed.contains("restores the node"), "{printed}");
    let id = text(&fixture.waiting(&fixture.control_plane)?, "id").to_owned();
    // An approval that coincides with the agent's new enrolment is refused, because the facts change.
    fixture.node("its agent has enrolled again", |node| node["id"] == *id && node["facts"]["wasNode"] == was["id"])?;
    fixture.refused(&format!("node approve {id} --pool worker --yes"), "holds its data")?;
    fixture.run(&format!("node approve {id} --pool cp --yes"))?;
    ensure!(fixture.ready("cp-1")?["id"] == was["id"]);
    // Workers can join through it again.
    fixture.worker("w1").map(drop)
}

#[test]
#[ignore = "e2e: slow"]
fn forgotten_worker_joins_again_as_a_new_node() -> Result<()> {
    let fixture = Fixture::new()?;
    let worker = fixture.worker("w1")?;
    let was = fixture.ready("w1")?;
    fixture.run("node remove w1 --forget --yes")?;
    let id = text(&fixture.waiting(&worker)?, "id").to_owned();
    fixture.node("its agent has enrolled again", |node| node["id"] == *id && node["facts"]["wasNode"] == was["id"])?;
    fixture.run(&format!("node approve {id} --pool worker --name w1 --yes"))?;
    ensure!(fixture.ready("w1")?["id"] == *id);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn applying_a_cluster_file_asks_for_confirmation_before_deleting_a_pool_that_has_tokens() -> Result<()> {
    let fixture = Fixture::new()?;
    let _worker = fixture.worker("w1")?;
    let moved = fixture.file("moved.yaml", &prod().pool("gpu", "worker", "token", &["w1"]).text())?;
    let printed = fixture.refused(&format!("cluster apply -f {moved}"), "running nodes. Apply the file?")?;
    ensure!(printed.contains("moves them from pool worker to pool gpu): w1"), "{printed}");
    let today = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1"]);
    let today = today.pool("worker", "worker", "token", &["w1"]).pool("gpu", "worker", "token", &[]);
    fixture.run(&format!("cluster apply -f {}", fixture.file("today.yaml", &today.text())?))?;
    fixture.token("--pool gpu")?;
    let apply = format!("cluster apply -f {}", fixture.file("yesterday.yaml", &prod().text())?);
    fixture.refused(&apply, "of pool gpu. Apply it?")?;
    ensure!(
        fixture.run(&format!("{apply} --dry-run"))?.contains("of pool gpu")
            && fixture.run("get pools")?.contains("gpu")
    );
    let printed = fixture.run(&format!("{apply} --yes"))?;
    ensure!(printed.contains("no longer in the file, and stay in the cluster): w1"), "{printed}");
    Ok(())
}
