//! Approving machines: one after comparing its key, or all that the fleet knows. The request
//! carries what the screen showed.

use maud::{Markup, html};
use muster_proto::admin::v1::{ApproveNodeRequest, Node};

use super::{View, parts};
use crate::client::request_id;
use crate::command::Known;
use crate::console::plain;
use crate::dashboard::actions::approval;
use crate::dashboard::choices::{known, places, twins};
use crate::dashboard::machines::called;

/// Separates the form values of one machine. No name, id or fingerprint contains it.
const SEPARATOR: char = '|';

/// An approval as a form value. The server refuses it if the key or the claims have changed.
fn packed(request: &ApproveNodeRequest) -> String {
    let ApproveNodeRequest { node, key_fingerprint, facts_revision, cluster, pool, name, replace, .. } = request;
    let replace = if *replace { "replace" } else { "" };
    [node, key_fingerprint, &facts_revision.to_string(), cluster, pool, name, replace].join(&SEPARATOR.to_string())
}

fn unpacked(text: &str) -> Option<ApproveNodeRequest> {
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

/// The approvals that a form asks for. For a single machine, the form's fields say where it goes.
pub(super) fn parse(form: &[u8]) -> Option<Vec<ApproveNodeRequest>> {
    let fields: Vec<(String, String)> = serde_urlencoded::from_bytes(form).ok()?;
    let mut all = Vec::new();
    for (name, value) in fields {
        match name.as_str() {
            "machine" => all.push(unpacked(&value)?),
            "place" => {
                let (cluster, pool) = value.split_once('/').unwrap_or_default();
                let last: &mut ApproveNodeRequest = all.last_mut()?;
                (last.cluster, last.pool) = (cluster.into(), pool.into());
            }
            "name" if !value.trim().is_empty() => all.last_mut()?.name = value.trim().into(),
            "twin" => {
                let last = all.last_mut()?;
                (last.replace, last.beside, last.undo) = (value == "replace", value == "beside", value == "undo");
            }
            _ => {}
        }
    }
    Some(all)
}

/// The approval form for a waiting machine.
pub(super) fn form(view: &View<'_>, node: &Node) -> Markup {
    html! {
        section.card {
            h2 { "Let it in" }
            p { "Its key is " code { (plain(&node.key_fingerprint)) } ". Compare it with the one on the machine's own screen." }
            form.row method="post" action="/approve" {
                input type="hidden" name="machine" value=(packed(&approval(node)));
                label { "Where to" (parts::select("place", &places(view, node, view.role()))) }
                label { "Name" input name="name" value=(node.returns_as) placeholder=(if node.suggested_name.is_empty() { "made from pool and id" } else { &node.suggested_name }); }
                @if node.has_twin || !node.undo_as.is_empty() { label { "The node of the same hardware" (parts::select("twin", &twins(node))) } }
                button.main { "Let it in" }
            }
        }
    }
}

/// All waiting machines that the fleet knows, and how each differs from what is known.
pub(super) fn page(view: &View<'_>) -> Markup {
    let (back, listed): (Vec<_>, Vec<_>) = known(view, view.role()).into_iter().partition(|known| known.replaces);
    let content = html! {
        h1 { "Machines that the fleet knows" }
        (list("Named by a cluster file", &listed))
        (list("Workers that have lost their keys", &back))
        @if listed.is_empty() && back.is_empty() { p { "None waits. " a href="/" { "All machines" } } }
    };
    parts::page("Let in", view, &content)
}

fn list(title: &str, all: &[Known<'_>]) -> Markup {
    let offered = all.iter().filter(|known| known.left_out.is_none()).count();
    html! {
        @if !all.is_empty() {
            h2 { (title) }
            form method="post" action="/approve" {
                div.scroll tabindex="0" role="region" aria-label=(title) { table {
                    thead { tr { th scope="col" { "Name" } th scope="col" { "Machine" } th scope="col" { "Key" } th scope="col" { "Known by" } th scope="col" { "Differs" } } }
                    tbody { @for known in all { tr {
                        th scope="row" { (plain(known.name)) @if known.left_out.is_none() { input type="hidden" name="machine" value=(packed(&known.approval())); } }
                        td { a href={ "/machine/" (known.machine.id) } { (called(known.machine)) } }
                        td { code { (plain(&known.machine.key_fingerprint)) } }
                        td { (known.proof.unwrap_or("claims only")) }
                        td.ask { (plain(&known.remarks())) }
                    } } }
                } }
                @if offered > 0 { p { button.main { "Let these " (offered) " in" } } }
            }
        }
    }
}
