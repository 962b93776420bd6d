//! The access page: locks, tokens, certificates, and forms for adding a machine.

use maud::{Markup, html};
use muster_cli::console::{format_timestamp, plain};
use muster_proto::admin::v1::{Token, token::State as TokenState};

use super::layout::{self, Section};
use super::{View, parts};
use crate::auth::Role;
use crate::cache::Records;
use crate::choices::{clusters, pools};
use crate::machines;

/// Maximum number of tokens listed. The limit is needed because every joining machine has its own
/// token.
const TOKENS_MAX: usize = 100;

pub(super) fn page(view: &View<'_>) -> Markup {
    let content = html! {
        h1 { "Access" }
        @if view.may(Role::Admin) {
            h2 { "Add a machine" }
            @if view.clusters.is_empty() { p.quiet { "There is no cluster yet." } } @else { (forms(view)) }
        }
        section #tokens data-live { h2 { "Tokens" } (tokens(view)) }
        div.cards.halves {
            section #locks data-live { h2 { "Locks" } div.card { (locks(view)) } }
            section #certificates data-live { h2 { "Certificates" } (certificates(view)) }
        }
        @if !view.is_limited() { section #members data-live { h2 { "Servers" } (servers(view)) } }
    };
    layout::page(Section::Access, "Access", view, &content)
}

fn locks(records: &Records) -> Markup {
    html! {
        @if records.locks.is_empty() { p.quiet { "No lock is held or awaited." } }
        ul { @for lock in records.locks.values() { li { (machines::lock(records, lock)) } } }
    }
}

fn forms(records: &Records) -> Markup {
    html! {
        form.row.card method="post" action="/token" {
            label { "Pool" (parts::select("pool", &pools(records))) }
            label { "Machines" input type="number" name="uses" value="1" min="1" max="100000" required; }
            button { "Create token" }
            span.quiet { "for machines with Muster's agent; valid for up to a day" }
        }
        form.row.card method="post" action="/join-line" {
            label { "Cluster" (parts::select("cluster", &clusters(records))) }
            label { "Role" select name="role" { option value="worker" { "worker" } option value="control-plane" { "control plane" } } }
            label { "Node name" input name="node" placeholder="the machine's host name"; }
            button { "Create join command" }
            span.quiet { "for a machine without an agent" }
        }
    }
}

fn tokens(view: &View<'_>) -> Markup {
    let live = view.live_tokens();
    let may_revoke =
        |token: &Token| token.kind == "enrolment" && token.state() == TokenState::Live && view.may(Role::Admin);
    let has_buttons = live.iter().any(|token| may_revoke(token));
    html! {
        p.quiet { (live.len()) " usable, " (view.tokens.len() - live.len()) " spent, expired or revoked" }
        @if !live.is_empty() {
            div.scroll tabindex="0" role="region" aria-label="Tokens" { table {
                thead { tr { th scope="col" { "Id" } th scope="col" { "For" } th.wide scope="col" { "State" } th.wide scope="col" { "Uses" } th.wide scope="col" { "Until" } @if has_buttons { th scope="col" { "Revoke" } } } }
                tbody { @for token in live.iter().take(TOKENS_MAX) { tr #{ "t-" (token.id) } {
                    th scope="row" { code { (plain(&token.id)) } }
                    td { (machines::token_scope(token)) span.narrow.quiet { (plain(&token.kind)) ", used " (muster_cli::token::output::uses(token)) } }
                    td.wide { (plain(&token.kind)) ", " (token.state().as_str_name()) }
                    td.wide { (muster_cli::token::output::uses(token)) }
                    td.wide { (format_timestamp(token.expires.as_ref())) }
                    @if has_buttons { td { @if may_revoke(token) {
                        (parts::confirmation("Revoke …", "No more machines can enrol with this token. This cannot be undone.", &parts::action(
                            "/access", "revoke", &token.id, &html! { button { "Revoke " (plain(&token.id)) } },
                        )))
                    } } }
                } } }
            } }
            @if live.len() > TOKENS_MAX { p.quiet { "These are the first " (TOKENS_MAX) ". " code { "muster token list" } " shows all." } }
        }
    }
}

fn certificates(records: &Records) -> Markup {
    html! {
        div.scroll tabindex="0" role="region" aria-label="Certificates" { table {
            thead { tr { th scope="col" { "Name" } th scope="col" { "Ends" } } }
            tbody { @for (name, ends, is_soon) in machines::certificates(records) { tr {
                th scope="row" { (name) } td.tight.ask[is_soon] { (ends) }
            } } }
        } }
    }
}

fn servers(records: &Records) -> Markup {
    html! {
        div.scroll tabindex="0" role="region" aria-label="Servers" { table {
            thead { tr { th scope="col" { "Server" } th scope="col" { "State" } th.wide scope="col" { "Behind" } th.wide scope="col" { "Version" } th.wide scope="col" { "Waiting for" } } }
            tbody { @for server in &records.status.servers { tr {
                th scope="row" { (server.id) " " span.quiet { (plain(&server.address)) } }
                td { (server.state().as_str_name()) span.narrow.quiet { (parts::prose(&server.message)) } }
                td.wide { (server.lag_entries.unwrap_or_default()) }
                td.wide { (plain(&server.version)) }
                td.wide.text { (parts::prose(&server.message)) }
            } } }
        } }
    }
}
