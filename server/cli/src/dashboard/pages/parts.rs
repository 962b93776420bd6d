//! What all pages have in common.

use maud::{DOCTYPE, Markup, html};
use muster_proto::admin::v1::Node;

use super::View;
use crate::console::plain;
use crate::dashboard::choices::Choice;
use crate::dashboard::machines::Kind;
use crate::show;

const PLACES: [(&str, &str); 3] = [("Fleet", "/"), ("Time", "/time"), ("Access", "/access")];

fn head(title: &str) -> Markup {
    html! {
        meta charset="utf-8";
        meta name="viewport" content="width=device-width";
        title { (title) }
        link rel="stylesheet" href="/page.css";
    }
}

/// A page without any data of the fleet.
pub(super) fn bare(title: &str, content: &Markup) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            head { (head(title)) }
            body { main { (content) } }
        }
    }
}

/// A page below the fleet's header.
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
                        @for (name, path) in PLACES {
                            a href=(path) aria-current=[(name == title).then_some("page")] { (name) }
                        }
                    }
                    span.quiet #servers data-live {
                        (verdict.servers)
                    }
                    @if let Some(operator) = view.operator {
                        form.quiet method="post" action="/sign-out" { (plain(&operator.name)) " " button { "Sign out" } }
                    }
                }
                main {
                    @let kind = Kind::of_severity(verdict.severity());
                    div #verdict data-live role="status" {
                        p class={ "verdict " (class(kind)) } { span aria-hidden="true" { (kind.mark()) " " } (verdict.sentence) }
                    }
                    p.lost #connection role="status" hidden {
                        @if view.operator.is_some() { "This page does not hear from its server any more. What you see is how it was then." }
                        @else if view.rehearsal.is_some() { "The rehearsal was ended, and its servers are gone. This is how it was last." }
                        @else { "This page has lost its dashboard: is " code { "muster dashboard" } " still running?" }
                    }
                    @let doubt = view.doubt();
                    div #doubt data-live role="status" { @if let Some((words, _)) = &doubt { p.lost { (words) } } }
                    div #why data-live { @if let Some((_, why)) = doubt.as_ref().filter(|(_, why)| !why.is_empty()) { p.quiet { (plain(why)) } } }
                    (super::rehearsal::sentence(view))
                    (content)
                }
            }
        }
    }
}

pub(super) fn class(kind: Kind) -> &'static str {
    match kind {
        Kind::Ask => "ask",
        Kind::Bad => "bad",
        Kind::Moving => "moving",
        Kind::Good => "good",
    }
}

/// The phase of a machine, with a symbol for people who can't tell colours apart.
pub(super) fn phase(node: &Node) -> Markup {
    let kind = Kind::of_node(node);
    html! { span class=(class(kind)) { span aria-hidden="true" { (kind.mark()) " " } (plain(&show::shown_phase(node))) } }
}

/// A select field. If the first option is empty, the browser does not send the form until another
/// one is chosen.
pub(super) fn select(name: &str, answers: &[Choice]) -> Markup {
    html! {
        select name=(name) required { @for (shown, meant) in answers { option value=(meant) { (plain(shown)) } } }
    }
}
