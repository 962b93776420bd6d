//! `muster status`, which summarises fleet health and reflects it in the exit code, and `muster
//! version`.

pub(crate) mod output;

use muster_model::maintenance::label_selector::LabelSelector;
use muster_proto::admin::v1::Status;
use serde::Serialize;

use crate::client::Session;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::selection;
use crate::verdict::{self, Outage, Verdict};

/// The JSON and YAML output of `status`: the server's response, if any, and the health verdict.
#[derive(Serialize)]
struct StatusOutput<'a> {
    #[serde(flatten)]
    status: Option<&'a Status>,
    verdict: &'a Verdict,
}

pub(crate) async fn run(
    selector: Option<&LabelSelector>,
    session: &Session,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let (status, verdict) = match Box::pin(verdict::fetch(session, selector)).await {
        Ok(fetched) => fetched,
        // A server that hangs results in `Failed`.
        Err(failure) if matches!(failure.exit, Exit::Unreachable | Exit::Failed) => {
            // The returned error contains the details.
            let verdict = Outage::Silent("").verdict(None);
            let answer = StatusOutput { status: None, verdict: &verdict };
            console.print_result("Status", &answer, "", &output::verdict_text(&verdict))?;
            return Err(Failure { exit: Exit::Unreachable, ..failure });
        }
        Err(failure) => return Err(failure),
    };
    // Without quorum, the verdict lists no clusters.
    if let Some(selector) = selector.filter(|_| verdict.clusters.is_empty() && !status.stale) {
        return Err(selection::no_match(selector));
    }
    let clusters = (!verdict.clusters.is_empty())
        .then(|| output::cluster_table(&verdict.clusters).render_within(console.table_width(), false));
    let fields =
        selector.is_none().then(|| output::status_fields(&status, console.now()).render_within(console.table_width()));
    let sections: Vec<String> =
        [Some(output::verdict_text(&verdict)), clusters, fields].into_iter().flatten().collect();
    let screen = sections.join("\n");
    let answer = StatusOutput { status: Some(&status), verdict: &verdict };
    console.print_result("Status", &answer, &format!("server/{}", status.server_id), &screen)?;
    Ok(output::status_exit(&status, &verdict))
}

#[derive(Serialize)]
struct Version<'a> {
    client: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    server: Option<&'a str>,
}

/// Prints the client version.
pub(super) fn client_version(console: &mut Console) -> Result<Exit, Failure> {
    show_version(None, console)
}

/// Prints the client and server versions. The client version is printed even if no server responds.
pub(crate) async fn versions(session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    match session.status().await {
        Ok(status) => show_version(Some(&status.version), console),
        Err(failure) => {
            show_version(None, console)?;
            Err(failure)
        }
    }
}

fn show_version(server: Option<&str>, console: &mut Console) -> Result<Exit, Failure> {
    let output = Version { client: env!("CARGO_PKG_VERSION"), server };
    let of_server = server.map(|server| format!("\nserver: {}", plain(server))).unwrap_or_default();
    let message = format!("client: {}{of_server}", output.client);
    console.print_result("Version", &output, "client", &message)?;
    Ok(Exit::Done)
}
