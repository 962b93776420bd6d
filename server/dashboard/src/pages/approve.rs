//! Forms for approving pending machines, individually or in bulk. Each form submits the values that
//! it displayed, so that the server can reject the approval if they have changed.

use std::collections::BTreeSet;

use maud::{Html, html};
use muster_cli::client::request_id;
use muster_cli::console::plain;
use muster_cli::node::{RecognisedMachine, approval};
use muster_proto::admin::v1::{ApproveNodeRequest, Node};

use super::layout::{self, Section};
use super::{View, parts};
use crate::choices::{
    duplicate_hardware_options, known, may_approve, name_hint, name_note, offered_name, pool_options,
    unrecognized_machines, worker_pools,
};
use crate::machines::{display_name, status_reason};

/// Separator between the fields of an encoded approval. No name, ID or fingerprint contains it.
const SEPARATOR: char = '|';
/// Maximum number of entries in the list of machines that cannot be approved in bulk.
const INDIVIDUAL_MAX: usize = 100;

/// Encodes an approval request as a single form value, with its fields joined by `SEPARATOR`.
fn encode_approval(request: &ApproveNodeRequest) -> String {
    let ApproveNodeRequest { node, key_fingerprint, facts_revision, cluster, pool, name, replace, .. } = request;
    let replace = if *replace { "replace" } else { "" };
    [node, key_fingerprint, &facts_revision.to_string(), cluster, pool, name, replace].join(&SEPARATOR.to_string())
}

fn decode_approval(text: &str) -> Option<ApproveNodeRequest> {
    let parts: Vec<&str> = text.split(SEPARATOR).collect();
    let [node, key, revision, cluster, pool, name, replace] = parts[..] else { return None };
    Some(ApproveNodeRequest {
        request_id: request_id(),
        node: node.into(),
        key_fingerprint: key.into(),
        facts_revision: revision.parse().ok()?,
        cluster: cluster.into(),
        pool: pool.into(),
        name: name.into(),
        replace: replace == "replace",
        ..ApproveNodeRequest::default()
    })
}

/// Parses a submitted form into approval requests and the path to redirect to afterwards.
///
/// An unrecognized machine is included only if the user ticked its checkbox or chose to skip
/// comparing key fingerprints.
pub(super) fn parse(form: &[u8]) -> Option<(Vec<ApproveNodeRequest>, String)> {
    let fields: Vec<(String, String)> = serde_urlencoded::from_bytes(form).ok()?;
    let field = |wanted: &str| fields.iter().find(|(name, _)| name == wanted).map(|(_, value)| value.as_str());
    let (mut all, mut unticked) = (Vec::new(), BTreeSet::new());
    for (name, value) in &fields {
        match name.as_str() {
            "machine" => all.push(decode_approval(value)?),
            "stranger" => {
                let mut request = decode_approval(value)?;
                if let Some((cluster, pool)) =
                    field("into").and_then(|into| into.split_once('/')).filter(|_| request.pool.is_empty())
                {
                    (request.cluster, request.pool) = (cluster.into(), pool.into());
                }
                unticked.insert(request.node.clone());
                all.push(request);
            }
            "compared" => drop(unticked.remove(value)),
            "place" => {
                let (cluster, pool) = value.split_once('/').unwrap_or_default();
                let last: &mut ApproveNodeRequest = all.last_mut()?;
                (last.cluster, last.pool) = (cluster.into(), pool.into());
            }
            "name" if !value.trim().is_empty() => all.last_mut()?.name = value.trim().into(),
            "duplicate" => {
                let last = all.last_mut()?;
                (last.replace, last.alongside) = (value == "replace", value == "alongside");
            }
            _ => {}
        }
    }
    all.retain(|request| field("uncompared").is_some() || !unticked.contains(&request.node));
    Some((all, field("back").unwrap_or_default().to_owned()))
}

/// Renders the approval form for a pending machine.
pub(super) fn form(view: &View<'_>, node: &Node) -> Html {
    html! {
        section.card.spaced {
            h2 { "Approve machine" }
            p { "Compare its key with the one on the machine's own screen:" code.key { (plain(&node.key_fingerprint)) } }
            form.row method="post" action="/approve" {
                input type="hidden" name="back" value=(view.page_request.current_path);
                input type="hidden" name="machine" value=(encode_approval(&approval(node)));
                label { "Pool" (parts::select("place", &pool_options(view, node, view.role()))) }
                label { "Name" input name="name" value=(offered_name(node)) placeholder=(name_hint(node)); }
                @if node.has_duplicate_hardware { label { "The node with the same hardware" (parts::select("duplicate", &duplicate_hardware_options(node))) } }
                label.tick { input type="checkbox" required; "Its screen shows this key" }
                button.main { "Approve machine" }
            }
            @if let Some(note) = name_note(node) { p { "About its name: " (note) "." } }
        }
    }
}

/// Renders the bulk approval page. It shows machines listed in a cluster file, then former workers,
/// then the other pending machines.
pub(super) fn page(view: &View<'_>) -> Html {
    let (back, listed): (Vec<RecognisedMachine<'_>>, Vec<RecognisedMachine<'_>>) =
        known(view, view.role()).into_iter().partition(|known| known.replaces);
    let unrecognized = unrecognized_machines(view, view.role());
    let mut shown: BTreeSet<&str> = unrecognized.iter().map(|node| node.id.as_str()).collect();
    shown.extend(back.iter().chain(&listed).map(|known| known.machine.id.as_str()));
    let others = view.machines().filter(|node| may_approve(node, view.role()) && !shown.contains(node.id.as_str()));
    let others: Vec<&Node> = others.take(INDIVIDUAL_MAX).collect();
    let content = html! {
        h1 { "Approve machines" }
        (list("Machines listed in a cluster file", &listed))
        (list("Workers that have lost their keys", &back))
        @if !unrecognized.is_empty() { (unrecognized_form(view, &unrecognized)) }
        @if listed.is_empty() && back.is_empty() && unrecognized.is_empty() { p { "No pending machines can be approved in bulk. " a href="/machines" { "All machines" } } }
        @if !others.is_empty() {
            h2 { "Other pending machines" }
            p { "Approve each one on its own page." }
            ul { @for node in &others { li { a href={ "/machine/" (node.id) } { (display_name(node)) } ": " (parts::prose(&status_reason(node))) } } }
        }
    };
    layout::page(Section::Machines, "Approve", view, &content)
}

/// Renders the bulk approval form for unrecognized machines. No machine is preselected.
fn unrecognized_form(view: &View<'_>, all: &[&Node]) -> Html {
    html! {
        h2 { "New workers" }
        p { "Compare each key with the one on the machine's own screen, and tick it. Control planes are approved \
             on their own page." }
        form #unrecognized method="post" action="/approve" {
            input type="hidden" name="back" value="/approve";
            div.cards.unrecognized { @for node in all {
                @let request = ApproveNodeRequest { cluster: node.cluster.clone(), pool: node.pool.clone(), ..approval(node) };
                div.card {
                    input type="hidden" name="stranger" value=(encode_approval(&request));
                    div.row {
                        label.tick { input type="checkbox" name="compared" value=(node.id); strong { (display_name(node)) } }
                        input name="name" size="16" value=(offered_name(node)) aria-label={ "Name for " (display_name(node)) } placeholder="name: pool and id";
                    }
                    code.key { (plain(&node.key_fingerprint)) }
                    @if let Some(note) = name_note(node) { p.note { "About its name: " (note) "." } }
                    @if !node.pool.is_empty() { p.note { "Into " (plain(&node.cluster)) "/" (plain(&node.pool)) ", as suggested" } }
                }
            } }
            div.row {
                @if all.iter().any(|node| node.pool.is_empty()) { label { "Pool" (parts::select("into", &worker_pools(view))) } }
                button.main { "Approve ticked machines" }
            }
            (parts::confirmation(
                "Without comparing …",
                "Any machine that reaches the servers can appear in this list, under any name. Every approved \
                 machine joins the cluster.",
                &html! { button name="uncompared" value="yes" { "Approve all " (all.len()) " without comparing keys" } },
            ))
        }
    }
}

fn list(title: &str, all: &[RecognisedMachine<'_>]) -> Html {
    let offered = all.iter().filter(|known| known.excluded.is_none()).count();
    html! {
        @if !all.is_empty() {
            h2 { (title) }
            form method="post" action="/approve" {
                input type="hidden" name="back" value="/approve";
                div.scroll tabindex="0" role="region" aria-label=(title) { table {
                    thead { tr { th scope="col" { "Name" } th scope="col" { "Machine" } th scope="col" { "Key" } th scope="col" { "Identified by" } th scope="col" { "Differs" } } }
                    tbody { @for known in all { tr {
                        th scope="row" { (plain(known.name)) @if known.excluded.is_none() { input type="hidden" name="machine" value=(encode_approval(&known.approval())); } }
                        td { a href={ "/machine/" (known.machine.id) } { (display_name(known.machine)) } }
                        td { code.key { (plain(&known.machine.key_fingerprint)) } }
                        td { (known.proof.unwrap_or("self-reported")) }
                        td.ask { (plain(&known.remarks())) }
                    } } }
                } }
                @if offered > 0 { div.row {
                    label.tick { input type="checkbox" required; "These are the machines that I expect" }
                    button.main { "Approve these " (offered) " machines" }
                } }
            }
        }
    }
}
