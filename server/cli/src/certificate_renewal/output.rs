//! Formatting of control plane certificates.

use muster_model::certificates::{CertificateKind, CertificateValidity};
use muster_model::facts::Row;
use muster_proto::admin::v1::{
    CertificateExpiry, Cluster, ControlPlaneCertificates, Node, control_plane_certificates::Renewal,
};

use crate::console::{Table, format_timestamp};
use crate::show::Fields;

/// Describes the status of certificate renewal on a control-plane node.
fn renewal(plane: &ControlPlaneCertificates) -> String {
    match plane.renewal() {
        Renewal::NotDue if plane.due.is_none() => "no renewable certificates reported".to_owned(),
        Renewal::NotDue => format!("due {}", format_timestamp(plane.due.as_ref())),
        Renewal::Waiting => "queued".to_owned(),
        Renewal::Running => "being renewed".to_owned(),
        Renewal::Held => format!("held back: {}", plane.message),
        Renewal::Failed => format!("failed, retrying: {}", plane.message),
        Renewal::Unknown => "never: its agent is too old".to_owned(),
    }
}

/// Returns a certificate's expiry time in Unix seconds.
fn end_s(certificate: &CertificateExpiry) -> i64 {
    certificate.not_after.as_ref().map_or(0, |end| end.seconds)
}

/// Returns table rows that show which certificates expire first on each control-plane node. The
/// columns are node, certificate, expiry time and renewal status.
fn control_plane_rows(cluster: &Cluster) -> Vec<[String; 4]> {
    let mut rows = Vec::new();
    for plane in &cluster.control_plane_certificates {
        let mut row = |first: &CertificateExpiry, renewal: String| {
            rows.push([
                plane.node_name.clone(),
                first.name.clone(),
                format_timestamp(first.not_after.as_ref()),
                renewal,
            ]);
        };
        let first = plane.first.clone().unwrap_or_default();
        row(&first, renewal(plane));
        if let Some(external) = &plane.first_external {
            row(external, "by hand: its CA is external".to_owned());
        }
        let earlier = plane.cas.iter().filter(|ca| end_s(ca) < end_s(&first));
        earlier.for_each(|ca| row(ca, "by hand: everything it signed expires with it".to_owned()));
    }
    rows
}

/// Adds a table to `fields` that shows certificate expiry and renewal status for each control-plane
/// node.
pub(crate) fn add_control_planes(fields: &mut Fields, cluster: &Cluster) {
    let mut table = Table::new(["NODE", "FIRST TO EXPIRE", "EXPIRES", "RENEWAL"]);
    for row in control_plane_rows(cluster) {
        table.row(row);
    }
    fields.table("Certificates of control planes", &table);
}

/// Returns a row for each certificate that a machine has reported. The names are untrusted text
/// from the machine.
pub fn certificate_rows(node: &Node) -> Vec<Row> {
    let row = |certificate: &CertificateValidity| {
        let seconds = i64::try_from(certificate.ends_ms / 1000).unwrap_or(i64::MAX);
        let end = format_timestamp(Some(&muster_proto::Timestamp { seconds, nanos: 0 }));
        let (label, note) = match certificate.kind {
            CertificateKind::Renewable => ("Certificate", ""),
            CertificateKind::External => ("Certificate", " (external CA)"),
            CertificateKind::CertificateAuthority => ("Authority", ""),
        };
        (label, format!("until {end}: {}{note}", certificate.name))
    };
    node.preflight.iter().flat_map(|report| &report.certificates).map(row).collect()
}
