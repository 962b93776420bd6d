//! The components shared by all pages.

use maud::{DOCTYPE, Html, html};
use muster_cli::exit::Failure;
use muster_cli::node::output::shown_phase;
use muster_cli::show;
use muster_cli::{console, console::format_timestamp, console::plain};
use muster_proto::admin::v1::{Event, Node, event::Type, node_maintenance::Step};
use muster_proto::enrolment::v1::Phase;

use super::{View, layout};
use crate::cache::now;
use crate::choices::Choice;
use crate::machines::{StatusCategory, display_name, relative_time};

/// Renders a page that contains no fleet data.
pub(super) fn bare(title: &str, content: &Html) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head { (layout::head(title)) }
            body.bare { main.card { (Html::from_already_escaped_const(layout::LOGO)) (content) } }
        }
    }
}

/// Renders a button that opens a confirmation prompt. `answer` is the form that performs the
/// action.
pub(super) fn confirmation(button: &str, words: &str, answer: &Html) -> Html {
    html! {
        details.confirm {
            summary.button { (button) }
            div.card {
                strong { (button.trim_end_matches(" …")) }
                p { (prose(words)) }
                (answer)
                button.close type="button" aria-label="Close" { "✕" }
            }
        }
    }
}

/// Renders a button that asks for confirmation before it sends `operation` for the object `id`.
pub(super) fn confirm(view: &View<'_>, operation: &str, (id, name): (&str, &str), consequence: &str) -> Html {
    let form = action(&view.page_request.current_path, operation, id, &html! { button { (operation) " " (name) } });
    // The ID keeps a live refresh from turning an open confirmation into a different one.
    html! { div #{ "do-" (operation.to_lowercase()) "-" (id) } { (confirmation(&format!("{operation} …"), consequence, &form)) } }
}

/// Renders a form that applies `operation` to the resources in `ids` and then redirects to `back`.
pub(super) fn action(back: &str, operation: &str, ids: &str, content: &Html) -> Html {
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
pub(super) fn prose(text: &str) -> Html {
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

/// Renders a machine's phase, or that a Ready one is in maintenance.
pub(super) fn phase(node: &Node) -> Html {
    let text = match show::step(node) {
        step if step == Step::Idle || node.disconnected.is_some() || node.phase() != Phase::Ready => shown_phase(node),
        Step::Failed => "Maintenance failed".to_owned(),
        _ => "In maintenance".to_owned(),
    };
    badge(StatusCategory::of_node(node), &text)
}

/// Renders a `<select>` field. If the first option has an empty value, the user must choose another
/// option before the browser submits the form.
pub(super) fn select(name: &str, options: &[Choice]) -> Html {
    html! {
        select name=(name) required { @for (label, option_value) in options { option value=(option_value) { (plain(label)) } } }
    }
}

/// Renders a table that scrolls sideways on a narrow screen.
pub(super) fn table(label: &str, columns: &[&str], rows: &Html) -> Html {
    html! {
        div.scroll tabindex="0" role="region" aria-label=(label) {
            table { thead { tr { @for column in columns { th scope="col" { (column) } } } } tbody { (rows) } }
        }
    }
}

/// Renders a state with a symbol, so that it does not rely on colour alone.
pub(super) fn badge(kind: StatusCategory, text: &str) -> Html {
    html! { span.badge.(class(kind)) { span aria-hidden="true" { (kind.mark()) " " } (plain(text)) } }
}

/// Renders a labelled `<select>` field. Each option is a label and a value.
pub(super) fn choice(label: &str, (name, chosen): (&str, &str), options: &[(&str, &str)]) -> Html {
    html! {
        label { (label) select name=(name) {
            @for (label, value) in options { option value=(value) selected[*value == chosen] { (plain(label)) } }
        } }
    }
}

/// Renders a `<select>` field that chooses one of `values`, or all of them.
pub(super) fn filter<'a>(label: &str, field: (&str, &str), values: impl Iterator<Item = &'a str>) -> Html {
    choice(label, field, &[("All", "")].into_iter().chain(values.map(|it| (it, it))).collect::<Vec<_>>())
}

pub(super) fn cluster_filter(view: &View<'_>, chosen: &str) -> Html {
    let mut names: Vec<String> = view.clusters.values().map(show::cluster_name).collect();
    names.sort();
    filter("Cluster", ("cluster", chosen), names.iter().map(String::as_str))
}

/// Returns `path` with `query` as its query string.
pub(super) fn link(path: &str, query: &impl serde::Serialize) -> String {
    // Strings and numbers can always be serialised.
    format!("{path}?{}", serde_urlencoded::to_string(query).unwrap_or_default())
}

pub(super) fn cluster_link(name: &str) -> Html {
    html! { @if !name.is_empty() { a href={ "/cluster/" (name) } { (plain(name)) } } }
}

pub(super) fn machine_link(node: &Node) -> Html {
    html! { a href={ "/machine/" (node.id) } { (display_name(node)) } }
}

/// Renders a node's name, as a link if `cluster` has such a machine.
pub(super) fn node_link(view: &View<'_>, cluster: &str, name: &str) -> Html {
    view.node_named(cluster, name).map_or_else(|| html! { (plain(name)) }, machine_link)
}

/// Renders `name` as a link to the machine `id`, unless that machine has been removed.
pub(super) fn id_link(view: &View<'_>, id: &str, name: &str) -> Html {
    view.node(id).map_or_else(|| html! { span.quiet { (plain(name)) } }, machine_link)
}

/// Renders a command with a button that copies it.
pub(super) fn command(text: &str) -> Html {
    html! { div.command { code { (plain(text)) } button.copy type="button" { "Copy" } } }
}

/// Renders a labelled progress bar.
pub(super) fn bar(name: &str, ready: u32, wanted: u32) -> Html {
    let wanted = wanted.max(ready);
    html! { label.bar { (name) progress value=(ready) max=(wanted.max(1)) {} span { (ready) " of " (wanted) } } }
}

/// Renders a key figure.
pub(super) fn stat(name: &str, value: &str, note: &Html) -> Html {
    html! { div.card.stat { span { (name) } strong { (plain(value)) } span { (note) } } }
}

/// Formats a size with at most 1 decimal, such as `1.5 TiB`. A size of 0 is unknown.
pub(super) fn size(mib: u64) -> String {
    let units = [(1 << 30, "PiB"), (1 << 20, "TiB"), (1 << 10, "GiB"), (1, "MiB")];
    let Some((unit, name)) = units.into_iter().find(|(unit, _)| mib >= *unit) else { return "–".to_owned() };
    match mib % unit * 10 / unit {
        0 => format!("{} {name}", mib / unit),
        tenths => format!("{}.{tenths} {name}", mib / unit),
    }
}

/// Renders how long ago something happened, with the time as a tooltip.
pub(super) fn ago(at: Option<&muster_proto::Timestamp>) -> Html {
    html! { @if at.is_some() { span.quiet.tight title=(format_timestamp(at)) { (console::age(at, now())) " ago" } } }
}

/// Renders how far away a deadline is, with the time as a tooltip.
pub(super) fn until(at: Option<&muster_proto::Timestamp>) -> Html {
    let words = at.map(|at| relative_time(at.seconds.saturating_sub(now().as_second())));
    html! { @if let Some(words) = words { span.tight title=(format_timestamp(at)) { (words) } } }
}

/// Renders the reason why a part of a page could not be read.
pub(super) fn failure(failure: &Failure) -> Html {
    html! { p.lost { (prose(&failure.message)) } }
}

/// Renders a list of events.
pub(super) fn events<'a>(view: &View<'_>, events: impl Iterator<Item = &'a Event>) -> Html {
    let mut events = events.peekable();
    html! {
        @if events.peek().is_none() { p.empty { "None since yesterday." } } @else {
            ul.card.feed { @for event in events {
                li {
                    strong.ask[event.r#type() == Type::Warning] { (event.reason().as_str_name()) }
                    span { (id_link(view, &event.node_id, &event.node_name)) " " (prose(&event.message)) }
                    (ago(event.at.as_ref()))
                }
            } }
        }
    }
}
