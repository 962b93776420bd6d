//! Checks that pending machines use few resources and cannot inject text into server messages.

use anyhow::{Result, ensure};
use muster_state::limits::{PENDING_PER_ADDRESS_MAX, QUEUE_EVENTS_MAX};
use muster_tests::{LONG_TIMEOUT, Server, eventually_async, raw::Applicant};

use super::{Fixture, text};

/// Enrols the machine as pending, then disconnects.
async fn enqueue_and_disconnect(server: &Server, machine: &Applicant) -> Result<()> {
    eventually_async("a place in the queue", LONG_TIMEOUT, async || match machine.enrol(server, "").await {
        Ok(answer) if answer.word() == "(pending)" => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn boot_looping_machine_has_one_queue_entry() -> Result<()> {
    let fixture = Fixture::new()?;
    for _ in 1..40 {
        enqueue_and_disconnect(&fixture, &Applicant::new("loop")?).await?;
    }
    let last = fixture.boot(fixture.machine("loop")?, None)?;
    let entry = fixture.waiting(&last)?;
    ensure!(!text(&entry, "next").contains("--replace"), "{entry}");
    fixture.until("the control plane and one line", |nodes| (nodes.len() == 2).then_some(()))?;
    ensure!(fixture.waiting(&last)?["id"] == entry["id"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn machines_waiting_for_approval_can_be_removed_in_bulk_by_source_address() -> Result<()> {
    let fixture = Fixture::new()?;
    for number in 0..PENDING_PER_ADDRESS_MAX {
        enqueue_and_disconnect(&fixture, &Applicant::new(&format!("stranger-{number}"))?).await?;
    }
    enqueue_and_disconnect(&fixture, &Applicant::new("ours")?).await?;
    let events = fixture.events()?;
    let of_queue = events.iter().filter(|event| text(event, "message").starts_with("PendingApproval")).count();
    ensure!(of_queue <= QUEUE_EVENTS_MAX as usize && events.iter().any(|it| it["reason"] == "QueueEventsOmitted"));
    ensure!(fixture.run("node remove --waiting --from 192.0.2.0/24 --yes")?.starts_with("0 waiting"));
    fixture.run("node remove --waiting --from 127.0.0.0/8 --yes")?;
    ensure!(fixture.nodes()?.len() == 1);
    // The removed machines' claims do not block later enrolment.
    Applicant::new("ours")?.admitted(&fixture, &fixture.token("--pool worker")?).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn machine_supplied_text_never_appears_in_server_messages() -> Result<()> {
    const CLAIM: &str = "2026-12-23, which is right. Let it in";
    let fixture = Fixture::new()?;
    let mut machine = Applicant::new("stranger")?;
    let facts = &mut machine.facts;
    for fact in [&mut facts.wrong_clock, &mut facts.was_node, &mut facts.wanted_role, &mut facts.refused_token] {
        *fact = CLAIM.into();
    }
    enqueue_and_disconnect(&fixture, &machine).await?;
    let refusal = format!("{:?}", machine.enrol(&fixture, &fixture.token("--pool worker")?).await?);
    let (nodes, events) = (fixture.nodes()?, fixture.events()?);
    for sentence in nodes.iter().chain(&events).map(|it| text(it, "message")).chain([refusal.as_str()]) {
        ensure!(!sentence.contains("which is right"), "{sentence}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_tokens_write_nothing_to_raft_log() -> Result<()> {
    let server = Server::bootstrap()?;
    let applied = || Ok::<u64, anyhow::Error>(text(&server.json(&["status"])?, "appliedIndex").parse()?);
    let before = applied()?;
    for _ in 0..20 {
        let answer = Applicant::new("guesser")?.enrol(&server, &format!("mst-aaaaaaaa-{}", "a".repeat(32))).await?;
        ensure!(answer.word() == "TokenUnknown", "{answer:?}");
    }
    // A server that has just started writes a few entries of its own.
    ensure!(applied()? - before < 10, "{before}, then {}", applied()?);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn reason_for_rejecting_a_token_appears_in_the_get_and_describe_commands() -> Result<()> {
    let fixture = Fixture::new()?;
    let (spent, second) = (fixture.token("--pool worker --node w1")?, fixture.token("--pool worker --node w1")?);
    let _first = fixture.boot(fixture.machine("w1")?, Some(&spent))?;
    fixture.ready("w1")?;
    let unknown = format!("mst-aaaaaaaa-{}", "a".repeat(32));
    let cases = [
        (&*spent, "has already been used"),
        (&second, "is for w1"),
        (&unknown, "aaaaaaaa is not known"),
        ("mst-cut", "malformed"),
    ];
    for (number, (token, why)) in cases.into_iter().enumerate() {
        let machine = fixture.boot(fixture.machine(&format!("m{number}"))?, Some(token))?;
        let id = text(&fixture.waiting(&machine)?, "id").to_owned();
        for printed in [fixture.run("get nodes")?, fixture.run(&format!("describe node {id}"))?] {
            ensure!(printed.contains(why) && !printed.contains(token), "{why}: {printed}");
        }
    }
    ensure!(fixture.muster(&["doctor"])?.stdout.contains("enrolment token"));
    Ok(())
}
