//! `muster cluster snapshot open`: starts a copy of a snapshot on a control plane, and forwards a local port to
//! it for as long as the command runs.

mod kubeconfig_file;
mod proxy;

use std::ops::ControlFlow;
use std::path::Path;
use std::time::Duration;

use futures_util::future::select_all;
use muster_model::open_snapshot::{EXPIRED, LIFETIME};
use muster_proto::admin::v1::{
    GetOperationRequest, GetSnapshotResourceRequest, OpenEtcdSnapshotRequest, Operation, OperationRequest,
};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{sleep, timeout};

use self::kubeconfig_file::KubeconfigFile;
use self::proxy::Proxy;
use crate::client::{Session, first_message, request_id};
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::operation;

/// The interval between the requests that wait for the copy to start.
const START_INTERVAL: Duration = Duration::from_secs(1);
/// The interval between the requests that keep the copy open. Several may fail within its idle timeout.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(5);
/// How long such a request, or the one that closes the copy, may take.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

/// Opens a snapshot, writes its kubeconfig to `path`, and serves it until a signal arrives or the copy ends.
pub(super) async fn run(
    request: &OpenEtcdSnapshotRequest,
    path: &Path,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let (file, proxy) = (KubeconfigFile::prepare(path)?, Proxy::bind().await?);
    let started = session.call(async |client| client.clusters().open_etcd_snapshot(request.clone()).await).await?;
    let operation = started.items.first().ok_or_else(|| Failure::new(Exit::Failed, "the server started no copy"))?;
    let outcome = tokio::select! {
        signalled = until_signal() => signalled,
        ended = Box::pin(serve(operation, file, proxy, session, console)) => ended,
    };
    // If this fails, the operation has ended, or the agent closes the copy after its idle timeout.
    let cancel = OperationRequest { request_id: request_id(), operation: operation.id.clone() };
    let cancelled = session.call(async |client| client.operations().cancel_operation(cancel.clone()).await);
    let _ = timeout(REQUEST_TIMEOUT, Box::pin(cancelled)).await;
    outcome.inspect(|()| console.info("the snapshot is closed"))
}

/// Waits for Ctrl-C, a request to terminate, or the loss of the terminal.
async fn until_signal() -> Result<(), Failure> {
    let signals = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()].into_iter().map(signal);
    let mut signals = signals
        .collect::<Result<Vec<_>, _>>()
        .map_err(|error| Failure::new(Exit::Failed, format!("cannot handle signals: {error}")))?;
    select_all(signals.iter_mut().map(|it| Box::pin(it.recv()))).await;
    Ok(())
}

/// Waits until the copy is ready, and forwards requests to it. Returns only with the reason why that has ended.
async fn serve(
    operation: &Operation,
    file: KubeconfigFile<'_>,
    proxy: Proxy,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    tokio::select! {
        ready = Box::pin(until_ready(operation, session)) => ready?,
        last = Box::pin(operation::watch(operation, session, console)) => {
            return Err(closed(&operation::require_success(last?)?));
        }
    }
    let name = plain(&format!("snapshot-{}", operation.cluster));
    let file = file.write(&proxy.kubeconfig(&name))?;
    let (path, minutes) = (file.path().display(), LIFETIME.as_secs() / 60);
    let message = format!("{path}: written; the snapshot is open, read-only, for at most {minutes} minutes");
    operation::print(operation, &message, console)?;
    console.next(&format!("in another terminal: kubectl --kubeconfig {path} get namespaces. Ctrl-C closes it"));
    Err(tokio::select! {
        () = Box::pin(proxy.forward(&operation.id, session)) => Failure::new(Exit::Failed, "the local port has closed"),
        failure = Box::pin(keep_open(operation, session)) => failure,
        last = Box::pin(until_done(operation, session, console)) => closed(&last?),
    })
}

fn closed(operation: &Operation) -> Failure {
    let why = operation.targets.first().map_or(&operation.message, |target| &target.message);
    let message = plain(&format!("the snapshot is no longer open: {why}"));
    Failure::new(Exit::Failed, message).with_next("repeat the command to open it again")
}

/// Checks whether the copy answers, which also keeps it open.
///
/// # Errors
/// Fails if the copy has expired, or the user has lost access.
async fn probe(operation: &Operation, session: &Session) -> Result<bool, Failure> {
    let request =
        GetSnapshotResourceRequest { operation: operation.id.clone(), path: "/version".into(), accept: "*/*".into() };
    let head = async {
        let parts = session.call(async |client| client.clusters().get_snapshot_resource(request.clone()).await).await?;
        first_message(parts).await
    };
    match timeout(REQUEST_TIMEOUT, Box::pin(head)).await {
        Ok(Ok(head)) => Ok(head.is_some_and(|it| it.status == 200)),
        Ok(Err(failure)) if failure.exit == Exit::NotAllowed || failure.reason.as_deref() == Some(EXPIRED) => {
            Err(failure)
        }
        Ok(Err(_)) | Err(_) => Ok(false),
    }
}

async fn until_ready(operation: &Operation, session: &Session) -> Result<(), Failure> {
    while !probe(operation, session).await? {
        sleep(START_INTERVAL).await;
    }
    Ok(())
}

async fn keep_open(operation: &Operation, session: &Session) -> Failure {
    loop {
        sleep(RENEWAL_INTERVAL).await;
        if let Err(failure) = probe(operation, session).await {
            return failure;
        }
    }
}

/// Returns `operation` once it has ended. Prints no progress.
async fn until_done(operation: &Operation, session: &Session, console: &mut Console) -> Result<Operation, Failure> {
    let request = GetOperationRequest { operation: operation.id.clone() };
    let open = async || session.call(async |client| client.operations().watch_operation(request.clone()).await).await;
    let mut last = Operation::default();
    let each = |now: Operation, _: &mut Console| {
        last = now;
        Ok(if last.done { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    };
    Box::pin(session.follow(open, console, each)).await?;
    Ok(last)
}
