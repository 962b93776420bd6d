//! The page layout and the components shared by all pages.

use maud::{DOCTYPE, Markup, html};
use muster_proto::admin::v1::Node;

use super::View;
use crate::console::plain;
use crate::dashboard::choices::{Choice, may_approve};
use crate::dashboard::machines::{StatusCategory, display_name};
use crate::dashboard::notices::Notice;
use crate::show;

const NAVIGATION: [(&str, &str); 3] = [("Fleet", "/"), ("Time", "/time"), ("Access", "/access")];

fn head(title: &str) -> Markup {
    html! {
        meta charset="utf-8";
        meta name="viewport" content="width=device-width";
        title { (title) }
        link rel="stylesheet" href="/page.css";
    }
}

/// Renders a page that contains no fleet data.
pub(super) fn bare(title: &str, content: &Markup) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            head { (head(title)) }
            body { main { (content) } }
        }
    }
}

/// Renders `content` in the standard layout, below the fleet header.
pub(super) fn page(title: &str, view: &View<'_>, content: &Markup) -> Markup {
    let verdict = &view.verdict;
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                (head(&format!("{} – {title} – Muster", verdict.sentence.trim_end_matches('.'))))
                script src="/page.js" defer {}
            }
            body {
                header {
                    strong { "Muster" }
                    nav aria-label="Pages" {
                        @for (name, path) in NAVIGATION {
                            a href=(path) aria-current=[(name == title).then_some("page")] { (name) }
                        }
                    }
                    span.quiet #servers data-live {
                        (view.servers_header())
                    }
                    @if let Some(user) = view.user {
                        form.quiet method="post" action="/sign-out" { (plain(&user.name)) " " button { "Sign out" } }
                    }
                }
                main {
                    @let kind = StatusCategory::of_severity(verdict.severity());
                    div #verdict data-live role="status" {
                        p class={ "verdict " (class(kind)) } { span aria-hidden="true" { (kind.mark()) " " } (verdict.sentence) }
                    }
                    p.lost #connection role="status" hidden {
                        @if view.user.is_some() { "This page has lost its connection to the server. " }
                        @else if view.demo.is_some() { "The demo has ended, and its servers have stopped. " }
                        @else { "Disconnected from the dashboard: its command has exited or is unreachable. " }
                        "The data shown is from " time {} "."
                    }
                    @let doubt = view.staleness_warning();
                    div #doubt data-live role="status" { @if let Some((words, _)) = &doubt { p.lost { (words) } } }
                    @if let Some(notice) = &view.page_request.notice { (result(view, notice)) }
                    (super::demo::sentence(view))
                    div #why .unconfirmed[view.is_stale()] data-live { @if let Some((_, why)) = doubt.as_ref().filter(|(_, why)| !why.is_empty()) { p.quiet { (plain(why)) } } }
                    div #content { (content) }
                    a #chosen hidden {}
                }
            }
        }
    }
}

/// Renders the result of the last action, with an undo button if one applies.
fn result(view: &View<'_>, Notice { title, outcome }: &Notice) -> Markup {
    let undo = outcome.undo.as_ref().and_then(|undo| Some((undo, undo.action_for_role(view.role())?)));
    let waiting = view.nodes.values().find(|node| {
        may_approve(node, view.role())
            && undo.is_some_and(|(undo, _)| undo.done.is_none() && !undo.nodes.contains(&node.id))
    });
    html! {
        section #notice .notice .done[outcome.refused.is_empty()] role="status" {
            p { strong { (title) "." } @for sentence in &outcome.words { " " (prose(sentence)) } }
            @for sentence in &outcome.refused { p.bad { (prose(sentence)) } }
            @match outcome.secret.as_deref() {
                Some("") => p.note { "The command was shown once and is not stored." },
                Some(secret) => {
                    pre.secret { code { (secret) } }
                    p.note { "It is shown only once." }
                },
                None => {},
            }
            @if let Some(node) = waiting { p { "Next pending machine: " a href={ "/machine/" (node.id) } { (display_name(node)) } } }
            @if let Some((undo, (operation, words))) = undo {
                (confirmation("Undo …", words, &action(&view.page_request.current_path, operation.into(), &undo.nodes.join(" "), &html! {
                    input type="hidden" name="reason" value="cancelled by the user";
                    button { "Yes, undo" }
                })))
            }
        }
    }
}

/// Renders a button that opens a confirmation prompt. `answer` is the form that performs the
/// action.
pub(super) fn confirmation(button: &str, words: &str, answer: &Markup) -> Markup {
    html! { details { summary { (button) } p { (prose(words)) } (answer) } }
}

/// Renders a form that applies `operation` to the resources in `ids` and then redirects to `back`.
pub(super) fn action(back: &str, operation: &str, ids: &str, content: &Markup) -> Markup {
    html! {
        form.row method="post" action="/action" {
            @for (name, value) in [("node", ids), ("operation", operation), ("back", back)] {
                input type="hidden" name=(name) value=(value);
            }
            (content)
        }
    }
}

/// Renders a message from the servers, formatting text between backticks as code.
pub(super) fn prose(text: &str) -> Markup {
    html! { @for (at, part) in plain(text).split('`').enumerate() { @if at % 2 == 1 { code { (part) } } @else { (part) } } }
}

pub(super) fn class(kind: StatusCategory) -> &'static str {
    match kind {
        StatusCategory::AwaitingDecision => "ask",
        StatusCategory::Bad => "bad",
        StatusCategory::InProgress => "moving",
        StatusCategory::Good => "good",
    }
}

/// Renders a machine's phase with a symbol, so that it does not rely on colour alone.
pub(super) fn phase(node: &Node) -> Markup {
    let kind = StatusCategory::of_node(node);
    html! { span class=(class(kind)) { span aria-hidden="true" { (kind.mark()) " " } (plain(&show::shown_phase(node))) } }
}

/// Renders a `<select>` field. If the first option has an empty value, the user must choose another
/// option before the browser submits the form.
pub(super) fn select(name: &str, options: &[Choice]) -> Markup {
    html! {
        select name=(name) required { @for (label, option_value) in options { option value=(option_value) { (plain(label)) } } }
    }
}
