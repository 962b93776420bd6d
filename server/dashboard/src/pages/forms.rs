//! Form handlers. Each responds with a 303 redirect to the originating page, which then shows the
//! result.

use axum::Form;
use axum::extract::{Extension, RawForm};
use axum::response::{IntoResponse, Redirect, Response};
use http::StatusCode;
use muster_cli::client::request_id;
use muster_cli::exit::{Exit, Failure};
use muster_cli::node::NodeAction;
use muster_proto::admin::v1::{CreateJoinCommandRequest, CreateTokenRequest};
use serde::Deserialize;

use super::{add_machine, approve};
use crate::actions::{Action, ActionOutcome};
use crate::auth::Viewer;
use crate::notices::Notice;

/// Lifetime of tokens created from the dashboard, in seconds.
const TOKEN_TTL: u64 = 24 * 3600;

/// A submitted action on machines, a cluster, an operation or a token.
#[derive(Deserialize)]
pub(super) struct ActionForm {
    operation: String,
    /// The space-separated IDs of the resources that the action applies to.
    node: String,
    #[serde(default)]
    reason: String,
    #[serde(default)]
    back: String,
}

pub(super) async fn perform(Extension(it): Extension<Viewer>, Form(pressed): Form<ActionForm>) -> Response {
    let ActionForm { operation, node, reason, back } = pressed;
    let action = match operation.parse() {
        Ok(operation) => Action::decide(operation, node.split_whitespace(), &reason),
        Err(_) if operation == "revoke" => Action::Revoke(node),
        Err(_) => match Action::maintenance(&operation, node) {
            Some(action) => action,
            None => return (StatusCode::BAD_REQUEST, "no such action\n").into_response(),
        },
    };
    redirect_with_result(&it, &back, it.actions.submit(action).await)
}

pub(super) async fn approve_all(Extension(it): Extension<Viewer>, RawForm(form): RawForm) -> Response {
    let Some((approvals, back)) = approve::parse(&form) else {
        return (StatusCode::BAD_REQUEST, "invalid form\n").into_response();
    };
    let done = if approvals.is_empty() {
        Err(Failure::new(Exit::Invalid, "Select at least one machine whose own screen shows the key listed here."))
    } else if approvals.iter().any(|request| request.pool.is_empty()) {
        Err(not_chosen("pool"))
    } else {
        let ids: Vec<String> = approvals.iter().map(|request| request.node.clone()).collect();
        let done = it.actions.submit(Action::Approve(approvals)).await;
        // The list of pending machines does not refresh itself, so that checkboxes never move. Wait
        // until it is current.
        if let Some(refused) = done.as_ref().ok().map(|outcome| outcome.refused.len()) {
            it.fleet_cache.wait_for_approvals(&ids, refused).await;
        }
        done
    };
    redirect_with_result(&it, &back, done)
}

/// Returns the error for a required field in which nothing was selected.
fn not_chosen(field: &str) -> Failure {
    Failure::new(Exit::Invalid, format!("No {field} was chosen. Choose one, and send the form again."))
}

/// A submitted request for a token or a join command.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct AddMachineForm {
    /// The pool, as `CLUSTER/POOL`.
    pool: String,
    uses: u32,
    cluster: String,
    role: String,
    node: String,
}

pub(super) async fn create_token(Extension(it): Extension<Viewer>, Form(form): Form<AddMachineForm>) -> Response {
    let Some((cluster, pool)) = form.pool.split_once('/') else {
        return redirect_with_result(&it, add_machine::PATH, Err(not_chosen("pool")));
    };
    let (cluster, pool) = (cluster.to_owned(), pool.to_owned());
    let request =
        CreateTokenRequest { cluster, pool, uses: form.uses, ttl_seconds: TOKEN_TTL, ..CreateTokenRequest::default() };
    redirect_with_result(&it, add_machine::PATH, it.actions.submit(Action::CreateToken(request)).await)
}

pub(super) async fn create_join_command(
    Extension(it): Extension<Viewer>,
    Form(form): Form<AddMachineForm>,
) -> Response {
    let AddMachineForm { cluster, role, node: node_name, .. } = form;
    if cluster.is_empty() {
        return redirect_with_result(&it, add_machine::PATH, Err(not_chosen("cluster")));
    }
    let request = CreateJoinCommandRequest {
        request_id: request_id(),
        cluster,
        role,
        node_name,
        ..CreateJoinCommandRequest::default()
    };
    redirect_with_result(&it, add_machine::PATH, it.actions.submit(Action::CreateJoinCommand(request)).await)
}

/// Stores the result of an action and redirects the browser to `back`.
pub(super) fn redirect_with_result(it: &Viewer, back: &str, done: Result<ActionOutcome, Failure>) -> Response {
    let title = ActionOutcome::title(&done);
    let outcome = done.unwrap_or_else(|Failure { message, next, exit, .. }| {
        // Omit the hint about contexts for a user who signed in with a link.
        let next = next.filter(|_| it.user.is_none() || exit != Exit::NotAllowed);
        ActionOutcome { refused: [message].into_iter().chain(next).collect(), ..ActionOutcome::default() }
    });
    // A removed machine no longer has a page.
    let was_removed = outcome.undo.as_ref().is_some_and(|undo| undo.done == Some(NodeAction::Remove));
    let back = if is_own_path(back) && !(was_removed && back.starts_with("/machine/")) { back } else { "/" };
    let id = it.actions.notices.keep(Notice { title, outcome });
    Redirect::to(&format!("{back}{}done={id}", if back.contains('?') { '&' } else { '?' })).into_response()
}

/// Checks whether `path` is a same-origin redirect target.
fn is_own_path(path: &str) -> bool {
    let is_plain = path.bytes().all(|byte| byte.is_ascii_graphic() && !b"\\#".contains(&byte));
    is_plain && path.starts_with('/') && !path.starts_with("//")
}
