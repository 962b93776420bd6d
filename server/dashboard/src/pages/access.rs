//! The access pages: tokens, locks, certificates, servers and users.

use maud::{Html, html};
use muster_cli::client::Session;
use muster_cli::console::plain;
use muster_cli::exit::Failure;
use muster_proto::admin::v1::{ListUsersRequest, Token, User, UserList, token::State as TokenState};

use super::layout::{self, Section};
use super::{PageRequest, View, parts};
use crate::auth::Role;
use crate::cache::Records;
use crate::machines;

/// Maximum number of tokens listed. The limit is needed because every joining machine has its own
/// token.
const TOKENS_MAX: usize = 100;

pub(super) fn page(view: &View<'_>) -> Html {
    let content = html! {
        h1 { "Access" }
        (tabs(view, "/access"))
        section #tokens data-live { h2 { "Tokens" } (tokens(view)) }
        div.cards.halves {
            section #locks data-live { h2 { "Locks" } div.card { (locks(view)) } }
            section #certificates data-live { h2 { "Certificates" } (certificates(view)) }
        }
        @if !view.is_limited() { section #members data-live { h2 { "Servers" } (servers(view)) } }
    };
    layout::page(Section::Access, "Access", view, &content)
}

/// Renders the links between the access pages. A user who is limited to some clusters cannot list users.
fn tabs(view: &View<'_>, current: &str) -> Html {
    html! {
        @if !view.is_limited() {
            nav.tabs aria-label="Access" {
                @for (path, name) in [("/access", "Tokens and servers"), ("/users", "Users")] {
                    a href=(path) aria-current=[(path == current).then_some("page")] { (name) }
                }
            }
        }
    }
}

async fn read_users(session: &Session) -> Result<UserList, Failure> {
    session.call(async |client| client.users().list_users(ListUsersRequest::default()).await).await
}

pub(super) async fn users(it: PageRequest) -> Html {
    let listed = it.read_once(async move |session| read_users(session).await).await;
    let view = &it.view();
    let content = html! {
        h1 { "Access" }
        (tabs(view, "/users"))
        @match &listed {
            Some(Ok(list)) => {
                (parts::table("Users", &["Name", "Role", "Clusters", "Added", "Access ends"], &html! { @for user in &list.items { (user_row(user)) } }))
                @if !list.next_page_token.is_empty() { p.quiet { code { "muster get users" } " shows all." } }
            },
            Some(Err(failure)) => (parts::failure(failure)),
            None => {},
        }
    };
    layout::page(Section::Access, "Users", view, &content)
}

fn user_row(user: &User) -> Html {
    html! {
        tr {
            th scope="row" { (plain(&user.name)) @if !user.issuer.is_empty() { small { "through " (plain(&user.issuer)) } } }
            td { (user.role().as_str_name()) }
            td.text { @if user.clusters.is_empty() { "All" } @else { (plain(&user.clusters.join(", "))) } }
            td { (parts::ago(user.added.as_ref())) }
            td {
                @if user.revoked.is_some() { "Revoked " (parts::ago(user.revoked.as_ref())) }
                @else if user.expires.is_some() { (parts::until(user.expires.as_ref())) }
                @else { "Never" }
            }
        }
    }
}

fn locks(records: &Records) -> Html {
    html! {
        @if records.locks.is_empty() { p.quiet { "No lock is held or awaited." } }
        ul { @for lock in records.locks.values() { li { (machines::lock(records, lock)) } } }
    }
}

fn tokens(view: &View<'_>) -> Html {
    let live = view.live_tokens();
    let may_revoke =
        |token: &Token| token.kind == "enrolment" && token.state() == TokenState::Live && view.may(Role::Admin);
    let has_buttons = live.iter().any(|token| may_revoke(token));
    html! {
        p.quiet { (live.len()) " usable, " (view.tokens.len() - live.len()) " spent, expired or revoked" }
        @if !live.is_empty() {
            div.scroll tabindex="0" role="region" aria-label="Tokens" { table {
                thead { tr { th scope="col" { "Id" } th scope="col" { "For" } th.wide scope="col" { "State" } th.wide scope="col" { "Uses" } th.wide scope="col" { "Expires" } @if has_buttons { th scope="col" { "Revoke" } } } }
                tbody { @for token in live.iter().take(TOKENS_MAX) { tr #{ "t-" (token.id) } {
                    th scope="row" { code { (plain(&token.id)) } }
                    td { (machines::token_scope(token)) span.narrow.quiet { (plain(&token.kind)) ", used " (muster_cli::token::output::uses(token)) } }
                    td.wide { (plain(&token.kind)) ", " (token.state().as_str_name()) }
                    td.wide { (muster_cli::token::output::uses(token)) }
                    td.wide { (parts::until(token.expires.as_ref())) }
                    @if has_buttons { td { @if may_revoke(token) {
                        (parts::confirmation("Revoke …", "No more machines can enrol with this token. This cannot be undone.", &parts::action(
                            "/access", "revoke", &token.id, &html! { button { "Revoke " (plain(&token.id)) } },
                        )))
                    } } }
                } } }
            } }
            @if live.len() > TOKENS_MAX { p.quiet { "These are the first " (TOKENS_MAX) ". " code { "muster get tokens" } " shows all." } }
        }
    }
}

fn certificates(records: &Records) -> Html {
    html! {
        div.scroll tabindex="0" role="region" aria-label="Certificates" { table {
            thead { tr { th scope="col" { "Name" } th scope="col" { "Ends" } } }
            tbody { @for (name, ends, is_soon) in machines::certificates(records) { tr {
                th scope="row" { (name) } td.tight.ask[is_soon] { (ends) }
            } } }
        } }
    }
}

fn servers(records: &Records) -> Html {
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
