//! `muster status`: one screen, and an exit code that tells. `muster version`.

use muster_proto::admin::v1::GetStatusRequest;
use serde::Serialize;

use crate::client::Session;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::show;

pub(super) async fn run(session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    let ask = async |confirmed| {
        let request = GetStatusRequest { confirmed, ..GetStatusRequest::default() };
        session.call(async |mut client| client.get_status(request.clone()).await).await
    };
    // Prefer a server with a majority: a partitioned server does not represent the fleet.
    let mut status = match ask(true).await {
        Err(failure) if failure.exit == Exit::Unreachable => ask(false).await.map_err(|_| failure)?,
        asked => asked?,
    };
    if session.has_met_relay() {
        // Drop these values from a relay's response: people and scripts copy them to machines.
        status.root_pin = session.pin_or("");
        status.root_certificate.clear();
        status.boot_urls.clear();
        status.boot = None;
    }
    let screen = show::status_fields(&status, console.now()).render();
    console.answer("Status", &status, &format!("server/{}", status.server_id), &screen)?;
    Ok(show::status_exit(&status))
}

#[derive(Serialize)]
struct Version<'a> {
    client: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    server: Option<&'a str>,
}

/// This program's own version.
pub(super) fn client_version(console: &mut Console) -> Result<Exit, Failure> {
    show_version(None, console)
}

/// Both; this program's own version is shown even if no server answers.
pub(super) async fn versions(session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    match session.call(async |mut client| client.get_status(GetStatusRequest::default()).await).await {
        Ok(status) => show_version(Some(&status.version), console),
        Err(failure) => {
            show_version(None, console)?;
            Err(failure)
        }
    }
}

fn show_version(server: Option<&str>, console: &mut Console) -> Result<Exit, Failure> {
    let shown = Version { client: env!("CARGO_PKG_VERSION"), server };
    let of_server = server.map(|server| format!("\nserver: {}", plain(server))).unwrap_or_default();
    let words = format!("client: {}{of_server}", shown.client);
    console.answer("Version", &shown, "client", &words)?;
    Ok(Exit::Done)
}
