//! `muster node bmc` and `muster node power status`.

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use muster_proto::admin::v1::{BindBmcRequest, Bmc, BmcList, BmcRequest};
use zeroize::Zeroizing;

use super::args::{BmcCommand, CredentialArgs};
use crate::client::{Session, request_id};
use crate::common_args::Format;
use crate::console::{Console, Document, Table, plain, read_file};
use crate::exit::{Exit, Failure};
use crate::inventory;

/// The maximum size of a password file, in bytes.
const PASSWORD_BYTES_MAX: u64 = 4096;
/// The number of BMCs that are asked at once. Each takes a few seconds.
const CONCURRENCY: usize = 16;

pub(super) async fn run(
    command: BmcCommand,
    session: &Session,
    cluster: &str,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let (requests, credentials) = match command {
        BmcCommand::Unbind { name } => {
            let request = BmcRequest { request_id: request_id(), cluster: cluster.to_owned(), name };
            let bmc = session.call(async |client| client.power().unbind_bmc(request.clone()).await).await?;
            return changed(&bmc, "has no BMC", console).map(|()| Exit::Done);
        }
        BmcCommand::Bind(args) => {
            let certificate = args.certificate.unwrap_or_default();
            (
                vec![BindBmcRequest { name: args.name, url: args.url, certificate, ..BindBmcRequest::default() }],
                args.credentials,
            )
        }
        BmcCommand::Import(args) => {
            let content = Zeroizing::new(read_file(&args.file, inventory::BYTES_MAX, console)?);
            let rows = inventory::decode(&content).and_then(|text| inventory::bmcs(&text));
            let invalid =
                |why: String| Failure::new(Exit::Invalid, format!("{}: {}", args.file.display(), plain(&why)));
            (rows.map_err(invalid)?, args.credentials)
        }
    };
    Box::pin(bind(requests, &credentials, session, cluster, console)).await
}

/// Gives the requests that have no credentials those of the command line.
fn add_credentials(
    requests: &mut [BindBmcRequest],
    args: &CredentialArgs,
    console: &mut Console,
) -> Result<(), Failure> {
    for request in requests.iter_mut().filter(|it| it.username.is_empty()) {
        let missing = || Failure::new(Exit::Usage, plain(&format!("the BMC of {} needs --username", request.name)));
        request.username = args.username.clone().ok_or_else(missing)?;
    }
    if requests.iter().all(|it| !it.password.is_empty()) {
        return Ok(());
    }
    let password = match &args.password_file {
        Some(path) => {
            String::from_utf8_lossy(&Zeroizing::new(read_file(path, PASSWORD_BYTES_MAX, console)?)).into_owned().into()
        }
        None if console.interactive => console.secret("Password of the BMC")?,
        None => return Err(Failure::new(Exit::Usage, "give the BMC's password with --password-file")),
    };
    let rest = requests.iter_mut().filter(|it| it.password.is_empty());
    rest.for_each(|it| password.trim_end_matches(['\r', '\n']).clone_into(&mut it.password));
    Ok(())
}

/// Binds each BMC after its certificate is confirmed. A failure does not stop the others.
async fn bind(
    mut requests: Vec<BindBmcRequest>,
    args: &CredentialArgs,
    session: &Session,
    cluster: &str,
    console: &mut Console,
) -> Result<Exit, Failure> {
    add_credentials(&mut requests, args, console)?;
    let (total, mut failures) = (requests.len(), Vec::new());
    let call = async |request: BindBmcRequest| {
        let request = BindBmcRequest { request_id: request_id(), cluster: cluster.to_owned(), ..request };
        let answer = session.call_slow(async |client| client.power().bind_bmc(request.clone()).await).await;
        (request, answer)
    };
    let (unpinned, mut pinned): (Vec<_>, Vec<_>) = requests.into_iter().partition(|it| it.certificate.is_empty());
    let mut presented = String::new();
    for (request, answer) in stream::iter(unpinned).map(&call).buffered(CONCURRENCY).collect::<Vec<_>>().await {
        match answer {
            Ok(Bmc { url, certificate, .. }) => {
                presented += &format!("{}\n", plain(&format!("  {} {url} {certificate}", request.name)));
                pinned.push(BindBmcRequest { certificate, ..request });
            }
            Err(failure) => failures.push((request.name, failure)),
        }
    }
    if !presented.is_empty() {
        console.warn(&format!("Certificates:\n{}", presented.trim_end()));
        console.confirm("Are these the BMCs' certificates? Each receives its password", args.yes)?;
    }
    for (request, answer) in stream::iter(pinned).map(&call).buffered(CONCURRENCY).collect::<Vec<_>>().await {
        match answer {
            Ok(bmc) => changed(&bmc, &format!("has the BMC {}", bmc.url), console)?,
            Err(failure) if total == 1 => return Err(failure),
            Err(failure) => failures.push((request.name, failure)),
        }
    }
    if let Some((_, failure)) = failures.pop_if(|_| total == 1) {
        return Err(failure);
    }
    failures
        .iter()
        .for_each(|(name, failure)| console.warn(&format!("{} was not bound: {}", plain(name), failure.message)));
    if !failures.is_empty() {
        return Err(Failure::new(Exit::Conflict, format!("{} of {total} BMCs were not bound", failures.len())));
    }
    console.next("muster node power status");
    Ok(Exit::Done)
}

fn changed(bmc: &Bmc, what: &str, console: &mut Console) -> Result<(), Failure> {
    let name = plain(&format!("node/{}", bmc.name));
    console.print_result("Bmc", bmc, &name, &format!("{name} {}", plain(what)))
}

/// Prints the power states, and fails if any is unknown.
pub(super) async fn status(
    mut names: Vec<String>,
    session: &Session,
    cluster: &str,
    console: &mut Console,
) -> Result<Exit, Failure> {
    if names.is_empty() {
        names = super::bound_bmcs(session, cluster).await?.into_iter().map(|bmc| bmc.name).collect();
    }
    let read = async |name: String| {
        let request = BmcRequest { request_id: String::new(), cluster: cluster.to_owned(), name };
        session.call_slow(async |client| client.power().get_power_state(request.clone()).await).await
    };
    let items = stream::iter(names).map(read).buffered(CONCURRENCY).try_collect().await?;
    let list = BmcList { items, next_page_token: String::new() };
    let mut table = Table::new(["NAME", "POOL", "POWER", "FENCED", "BMC"]);
    for Bmc { name, pool, power_state, fenced, url, .. } in list.items.clone() {
        table.row([name, pool, power_state, if fenced { "yes" } else { "no" }.to_owned(), url]);
    }
    match console.format {
        Format::Json | Format::Yaml => console.document(&Document::new("BmcList", &list))?,
        Format::Table | Format::Wide | Format::Name => console.table(&table)?,
    }
    let unknown: Vec<&Bmc> = list.items.iter().filter(|bmc| !bmc.problem.is_empty()).collect();
    unknown.iter().for_each(|bmc| console.warn(&plain(&format!("{}: {}", bmc.name, bmc.problem))));
    let failure =
        Failure::new(Exit::Failed, format!("{} of {} power states are unknown", unknown.len(), list.items.len()));
    if unknown.is_empty() { Ok(Exit::Done) } else { Err(failure) }
}
