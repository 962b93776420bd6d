//! A cluster's API servers, etcd members and certificates.

use maud::{Html, html};
use muster_cli::console::plain;
use muster_proto::admin::v1::{
    CertificateExpiry, Cluster, ControlPlaneCertificates, EtcdMember, control_plane_certificates::Renewal,
};

use crate::machines::StatusCategory;
use crate::pages::{View, parts};

pub(super) fn api_servers(view: &View<'_>, cluster: &Cluster, name: &str) -> Html {
    let mut all: Vec<(&String, &String)> = cluster.api_server_versions.iter().collect();
    all.sort();
    let rows = html! { @for (node, version) in &all {
        tr {
            th scope="row" { (parts::node_link(view, name, node)) }
            td { @if version.is_empty() { (parts::badge(StatusCategory::Bad, "no answer")) } @else { (plain(version)) } }
        }
    } };
    html! { @if all.is_empty() { p.empty { "None is known." } } @else { (parts::table("API servers", &["Node", "Version"], &rows)) } }
}

pub(super) fn etcd(view: &View<'_>, cluster: &Cluster, name: &str) -> Html {
    let members = cluster.etcd.as_ref().map_or(&[][..], |etcd| etcd.members.as_slice());
    let rows = html! { @for member in members {
        tr {
            th scope="row" { (parts::node_link(view, name, &member.name)) small { (plain(&member.id)) } }
            td { (plain(&member.role)) }
            td { (member_health(member)) }
            td { (plain(&member.version)) }
        }
    } };
    html! {
        @if let Some(etcd) = cluster.etcd.as_ref().filter(|it| !it.problem.is_empty()) {
            p.ask { "Muster cannot list the members, so these are the last known ones: " (plain(&etcd.problem)) " " (parts::ago(etcd.problem_since.as_ref())) }
        }
        @if members.is_empty() { p.empty { "None is known." } } @else { (parts::table("Members", &["Member", "Role", "Health", "Version"], &rows)) }
    }
}

fn member_health(member: &EtcdMember) -> Html {
    match (member.removing, member.started, member.healthy) {
        (true, ..) => parts::badge(StatusCategory::InProgress, "being removed"),
        (_, false, _) => parts::badge(StatusCategory::InProgress, "not started"),
        (.., true) => parts::badge(StatusCategory::Good, "healthy"),
        (.., false) => parts::badge(StatusCategory::Bad, "unhealthy"),
    }
}

/// Renders the certificates that expire first on each control plane, and then the CAs.
pub(super) fn certificates(view: &View<'_>, cluster: &Cluster, name: &str) -> Html {
    let rows = html! {
        @for plane in &cluster.control_plane_certificates { (plane_rows(&parts::node_link(view, name, &plane.node_name), plane)) }
        @for ca in &cluster.certificates { (row(&html! { "CA" }, ca, &html! { "By a CA rotation" })) }
    };
    html! {
        @if cluster.control_plane_certificates.is_empty() && cluster.certificates.is_empty() { p.empty { "None is known." } }
        @else { (parts::table("Expiry dates", &["First to expire", "Expires", "Renewal"], &rows)) }
    }
}

fn plane_rows(node: &Html, plane: &ControlPlaneCertificates) -> Html {
    let end = |certificate: &CertificateExpiry| certificate.not_after.map(|at| at.seconds);
    let first = plane.first.clone().unwrap_or_default();
    let earlier_cas = plane.cas.iter().filter(|ca| end(ca) < end(&first));
    html! {
        (row(node, &first, &renewal(plane)))
        @if let Some(external) = &plane.first_external { (row(node, external, &html! { "By hand: its CA is external" })) }
        @for ca in earlier_cas { (row(node, ca, &html! { "By hand: everything that it signed expires with it" })) }
    }
}

fn renewal(plane: &ControlPlaneCertificates) -> Html {
    match plane.renewal() {
        Renewal::NotDue if plane.due.is_none() => html! { "No renewable certificate is reported" },
        Renewal::NotDue => html! { "Automatic, " (parts::until(plane.due.as_ref())) },
        Renewal::Waiting => html! { "Queued" },
        Renewal::Running => html! { "In progress" },
        Renewal::Held => html! { span.ask { "Held back: " (parts::prose(&plane.message)) } },
        Renewal::Failed => html! { span.bad { "Failed, retrying: " (parts::prose(&plane.message)) } },
        Renewal::Unknown => html! { "Never: its agent is too old" },
    }
}

fn row(owner: &Html, certificate: &CertificateExpiry, renewal: &Html) -> Html {
    html! {
        tr {
            th scope="row" { (owner) small { (plain(&certificate.name)) } }
            td { (parts::until(certificate.not_after.as_ref())) }
            td.wraps { (renewal) }
        }
    }
}
