//! The frame around every page: navigation, the fleet's health, and banners.

use axum::response::{IntoResponse, Response};
use http::StatusCode;
use maud::{DOCTYPE, Html, html};
use muster_cli::console::plain;

use super::View;
use super::parts::{action, class, confirmation, prose};
use crate::choices::may_approve;
use crate::machines::{StatusCategory, display_name};
use crate::notices::Notice;

pub(super) const LOGO: &str = include_str!("../assets/logo.svg");

/// An entry of the navigation.
#[derive(Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
pub(super) enum Section {
    Overview,
    Clusters,
    Machines,
    Operations,
    Audit,
    Access,
}

/// Each section with its path, and the SVG path data of its icon.
const NAVIGATION: [(Section, &str, &str); 6] = [
    (Section::Overview, "/", "M3 3h6v8H3zM12 3h5v4h-5zM12 10h5v7h-5zM3 14h6v3H3z"),
    (Section::Clusters, "/clusters", "M10 2l7 4v8l-7 4-7-4V6zM3 6l7 4 7-4M10 10v8"),
    (Section::Machines, "/machines", "M3 3h14v6H3zM3 11h14v6H3zM6 6h1M6 14h1"),
    (Section::Operations, "/operations", "M2 10h4l2-6 4 12 2-6h4"),
    (Section::Audit, "/audit", "M4 2h8l4 4v12H4zM7 10h6M7 14h6"),
    (Section::Access, "/access", "M4 9h12v8H4zM7 9V6a3 3 0 016 0v3M10 12v2"),
];

pub(super) fn head(title: &str) -> Html {
    html! {
        meta charset="utf-8";
        meta name="viewport" content="width=device-width";
        title { (title) }
        link rel="stylesheet" href="/page.css";
    }
}

/// Renders `content` in the standard layout.
pub(super) fn page(section: Section, title: &str, view: &View<'_>, content: &Html) -> Html {
    let (sentence, kind) = (&view.verdict.sentence, StatusCategory::of_severity(view.verdict.severity()));
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                (head(&format!("{} – {} – Muster", sentence.trim_end_matches('.'), plain(title))))
                script src="/page.js" defer {}
            }
            body {
                (sidebar(section, view))
                main {
                    div #verdict data-live role="status" {
                        a.verdict.(class(kind)) href="/" { span aria-hidden="true" { (kind.mark()) " " } (sentence) }
                    }
                    (banners(view))
                    div #content { (content) }
                    a #chosen hidden {}
                    p #toast role="status" {}
                }
            }
        }
    }
}

/// Renders the page for a `kind` of object that does not exist, or that the user may not see. On an
/// open page, it replaces the element whose ID is `kind`.
pub(super) fn not_found(view: &View<'_>, section: Section, kind: &str) -> Response {
    let content = html! {
        div #(kind) data-live { h1 { "Not found" } p.empty { "There is no such " (kind) ", or it was removed." } }
    };
    (StatusCode::NOT_FOUND, page(section, "Not found", view, &content)).into_response()
}

fn sidebar(current: Section, view: &View<'_>) -> Html {
    html! {
        header {
            a.skip href="#content" { "Skip to content" }
            strong.brand { (Html::from_already_escaped_const(LOGO)) "Muster" }
            nav aria-label="Pages" {
                @for (section, path, icon) in NAVIGATION {
                    @if section != Section::Audit || !view.is_limited() {
                        a href=(path) aria-current=[(section == current).then_some("page")] {
                            svg viewBox="0 0 20 20" aria-hidden="true" { path d=(icon) {} }
                            (<&str>::from(section))
                        }
                    }
                }
            }
            span.quiet #servers data-live { @if !view.is_limited() { (view.servers_header()) } }
            @if let Some(user) = view.user {
                form method="post" action="/sign-out" { span { (plain(&user.name)) " " } button { "Sign out" } }
            }
        }
    }
}

fn banners(view: &View<'_>) -> Html {
    let doubt = view.staleness_warning();
    html! {
        p.lost #connection role="status" hidden {
            @if view.user.is_some() { "This page has lost its connection to the server. " }
            @else if view.demo.is_some() { "The demo has ended, and its servers have stopped. " }
            @else { "Disconnected from the dashboard: its command has exited or is unreachable. " }
            "The data shown is from " time {} "."
        }
        div #doubt data-live role="status" { @if let Some((words, _)) = &doubt { p.lost { (words) } } }
        @if let Some(notice) = &view.page_request.notice { (result(view, notice)) }
        (super::demo::sentence(view))
        div #why .unconfirmed[view.is_stale()] data-live {
            @if let Some((_, why)) = doubt.as_ref().filter(|(_, why)| !why.is_empty()) { p.quiet { (plain(why)) } }
        }
    }
}

/// Renders the result of the last action, with an undo button if one applies.
fn result(view: &View<'_>, Notice { title, outcome }: &Notice) -> Html {
    let undo = outcome.undo.as_ref().and_then(|undo| Some((undo, undo.action_for_role(view.role())?)));
    let waiting = view.machines().find(|node| {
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
                    div.command.secret { code { (secret) } button.copy type="button" { "Copy" } }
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
