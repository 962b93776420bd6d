//! `muster dashboard --link`: creates a link that signs the user in to a server's web dashboard on
//! another device.

use muster_proto::admin::v1::CreateDashboardLinkRequest;
use qrcode::{EcLevel, QrCode, render::unicode::Dense1x2};

use crate::client::Session;
use crate::console::{Console, format_timestamp};
use crate::exit::{Exit, Failure};

pub(crate) async fn run(session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    let request = CreateDashboardLinkRequest {};
    let link = session.call_any(async |client| client.users().create_dashboard_link(request).await).await?;
    console.print_result("DashboardLink", &link, &link.url, &link.url)?;
    if console.progress && console.is_human_readable() {
        console.info(&qr_code(&link.url));
    }
    console.info(&format!(
        "Open this link on the other device and press the button: it works once, until {}. Whoever opens it acts under your name.",
        format_timestamp(link.expires.as_ref())
    ));
    Ok(Exit::Done)
}

/// Renders `text` as a terminal QR code, always dark on light. Returns an empty string if the text
/// is too long.
fn qr_code(text: &str) -> String {
    const DARK_ON_LIGHT: &str = "\x1b[30;107m";
    const PLAIN: &str = "\x1b[0m";
    let Ok(code) = QrCode::with_error_correction_level(text, EcLevel::L) else { return String::new() };
    let image = code.render::<Dense1x2>().build();
    let lines: Vec<String> = image.lines().map(|line| format!("{DARK_ON_LIGHT}{line}{PLAIN}")).collect();
    lines.join("\n")
}
