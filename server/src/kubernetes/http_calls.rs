//! API server requests with timeouts.

use std::{borrow::Cow, collections::BTreeSet, future::Future, time::Duration};

use http::{Method, Request, Response};
use http_body_util::BodyExt as _;

use k8s_openapi::api::discovery::v1::{Endpoint, EndpointSlice};
use k8s_openapi::jiff::Timestamp;
use kube::{
    Client,
    core::{ListMeta, ObjectMeta},
};
use muster_model::claim::{clip_to, word};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;
use zeroize::Zeroizing;

use super::{body_limit::fits_when_typed, error::LinkError};

/// The default timeout for one request.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
/// The timeout for a list request with `limit`, for which the API server may read all objects of a
/// kind.
const SLOW_LIST_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout for `/readyz`, including connection setup. The API server's own etcd check times out
/// after 2 seconds.
const READYZ_TIMEOUT: Duration = Duration::from_secs(8);
/// The length to which API server messages are truncated.
const MESSAGE_BYTES_MAX: usize = 300;

/// The number of objects in one page of a list, which keeps a page below the response size limit.
const PAGE_SIZE: usize = 250;
/// The maximum number of pages in one list. Kubernetes supports 150,000 Pods in a cluster.
const PAGES_MAX: usize = 1000;

const JSON: &str = "application/json";
/// The media type for a list that contains only object metadata.
pub(crate) const METADATA: &str = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io";
const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io";

/// Awaits an API server request with a timeout. `what` names the request in the timeout error.
pub(super) async fn with_timeout<T>(what: &str, future: impl Future<Output = kube::Result<T>>) -> Result<T, LinkError> {
    match tokio::time::timeout(REQUEST_TIMEOUT, future).await {
        Ok(answer) => Ok(answer?),
        Err(_) => Err(LinkError::timed_out(what)),
    }
}

/// Sends a raw request with an optional content type and body, and returns the response text. Both
/// bodies may contain secrets, so they are zeroized and never quoted in errors.
pub(crate) async fn raw(
    client: &Client,
    method: Method,
    path: &str,
    body: Option<(&str, Zeroizing<Vec<u8>>)>,
) -> Result<Zeroizing<String>, LinkError> {
    let what = format!("{method} {path}");
    let mut request = Request::builder().method(method).uri(path);
    let mut bytes = Vec::new();
    if let Some((kind, body)) = body {
        request = request.header("content-type", kind);
        bytes = body.to_vec();
    }
    let request = request.body(bytes).map_err(|err| LinkError::failing(err.to_string()))?;
    Ok(Zeroizing::new(with_timeout(&what, client.request_text(request)).await?))
}

/// Gets the object at `path`. Must not be used for objects that contain secrets.
pub(crate) async fn object(client: &Client, path: &str) -> Result<Value, LinkError> {
    let text = raw(client, Method::GET, path, None).await?;
    serde_json::from_str(&text).map_err(|err| kube::Error::SerdeError(err).into())
}

/// Sends a request and returns the response, whatever its status.
async fn exchange(
    client: &Client,
    (method, path): (Method, &str),
    headers: &[(&str, &str)],
    body: Vec<u8>,
    within: Duration,
) -> Result<Response<Vec<u8>>, LinkError> {
    let request = Request::builder().method(&method).uri(path);
    let request =
        headers.iter().fold(request, |request, (name, value)| request.header(*name, *value)).body(body.into());
    let request = request.map_err(|err| LinkError::failing(err.to_string()))?;
    let exchange = async {
        let (head, body) = client.send(request).await?.into_parts();
        Ok(Response::from_parts(head, body.collect().await?.to_bytes().into()))
    };
    let what = || LinkError::timed_out(&format!("{method} {}", path.split('?').next().unwrap_or_default()));
    tokio::time::timeout(within, exchange).await.map_err(|_| what())?
}

/// Sends a `GET` with the short timeout of a health check. The caller must check the status code.
pub(super) async fn probe(client: &Client, path: &str) -> Result<JsonResponse, LinkError> {
    Ok(exchange(client, (Method::GET, path), &[("accept", "*/*")], Vec::new(), READYZ_TIMEOUT).await?.into())
}

/// The result of an API server's `/readyz` check.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Readiness {
    Ready,
    /// The API server is not ready. Contains the names of the failed checks, or the HTTP status if
    /// the response lists none.
    NotReady(String),
}

/// Queries an API server's `/readyz` endpoint.
pub(super) async fn readiness(client: &Client) -> Result<Readiness, LinkError> {
    let response = exchange(client, (Method::GET, "/readyz"), &[("accept", "*/*")], Vec::new(), READYZ_TIMEOUT).await?;
    if response.status().is_success() {
        return Ok(Readiness::Ready);
    }
    if !response.status().is_server_error() {
        return Err(JsonResponse::from(response).into_error());
    }
    let text = String::from_utf8_lossy(response.body());
    let failed = text.lines().filter_map(|line| line.strip_prefix("[-]")?.split(' ').next());
    let failed: Vec<String> = failed.take(4).map(word).collect();
    Ok(Readiness::NotReady(if failed.is_empty() { response.status().to_string() } else { failed.join(", ") }))
}

/// An HTTP status code and a JSON body. The body is null if it cannot be parsed within the memory
/// limit.
#[derive(Debug)]
pub(crate) struct JsonResponse {
    pub(crate) code: u16,
    pub(crate) body: Value,
}

impl From<Response<Vec<u8>>> for JsonResponse {
    fn from(response: Response<Vec<u8>>) -> Self {
        let body = serde_json::from_slice::<Value>(response.body()).ok().filter(fits_when_typed);
        Self { code: response.status().as_u16(), body: body.unwrap_or_default() }
    }
}

impl JsonResponse {
    pub(crate) fn is_ok(&self) -> bool {
        (200..300).contains(&self.code)
    }

    /// Returns the error message of a failed request. Prefers the first cause, which is where a
    /// PodDisruptionBudget is named.
    pub(crate) fn message(&self) -> String {
        let message = self.body["details"]["causes"][0]["message"].as_str().or(self.body["message"].as_str());
        message.map_or_else(|| format!("status {}", self.code), |message| clip_to(message, MESSAGE_BYTES_MAX))
    }

    fn into_error(self) -> LinkError {
        let mut status = kube::core::Status::failure(&self.message(), text(&self.body["reason"])).with_code(self.code);
        status.details = serde_json::from_value(self.body["details"].clone()).unwrap_or_default();
        kube::Error::Api(status.boxed()).into()
    }
}

/// Sends a `POST`, a `DELETE`, or a `PATCH` with a merge patch. The caller must check the status
/// code.
pub(crate) async fn send(client: &Client, method: Method, path: &str, body: &Value) -> Result<JsonResponse, LinkError> {
    let media_type = if method == Method::PATCH { "application/merge-patch+json" } else { JSON };
    let headers = [("content-type", media_type)];
    Ok(exchange(client, (method, path), &headers, body.to_string().into(), REQUEST_TIMEOUT).await?.into())
}

/// Sends a request with an optional content type and body. The response has only the object's metadata,
/// if the API server supports that. The caller must check the status code.
pub(crate) async fn send_for_metadata(
    client: &Client,
    method: Method,
    path: &str,
    body: Option<(&str, &Value)>,
) -> Result<JsonResponse, LinkError> {
    let accept = "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io,application/json";
    let (media_type, body) =
        body.map_or((JSON, Vec::new()), |(media_type, body)| (media_type, body.to_string().into()));
    let headers = [("accept", accept), ("content-type", media_type)];
    Ok(exchange(client, (method, path), &headers, body, REQUEST_TIMEOUT).await?.into())
}

/// Converts an object to one of k8s-openapi's types. Use this function for every conversion: each
/// further deserializer compiles all the types again.
pub(crate) fn parse<T: DeserializeOwned>(mut object: Value) -> Result<T, LinkError> {
    clear_unrepresentable_times(&mut object);
    let [namespace, name] = ["namespace", "name"].map(|field| word(text(&object["metadata"][field])));
    // Do not propagate the parse error: it may quote the response.
    serde_json::from_value(object).map_err(|_| {
        let name = format!("{namespace}/{name}");
        let message = format!("the API server's object \"{}\" cannot be parsed", name.trim_start_matches('/'));
        LinkError::failing(message)
    })
}

/// Clears the times in `managedFields` that jiff cannot represent. A client may write that field, and one
/// such Pod must not block drains and upgrades.
fn clear_unrepresentable_times(object: &mut Value) {
    let entries = object.get_mut("metadata").and_then(|it| it.get_mut("managedFields")?.as_array_mut());
    let times = entries.into_iter().flatten().filter_map(|entry| entry.get_mut("time"));
    times.filter(|time| text(time).parse::<Timestamp>().is_err()).for_each(|time| *time = Value::Null);
}

/// Gets the object at `path`, or `None` if it does not exist. Must not be used for objects that
/// contain secrets. The object is boxed, because it would add kilobytes to the caller's future.
pub(crate) async fn get<T: DeserializeOwned>(client: &Client, path: &str) -> Result<Option<Box<T>>, LinkError> {
    find_as(client, path, JSON).await?.map(|object| parse::<T>(object).map(Box::new)).transpose()
}

/// Gets an object like [`get`], as untyped JSON.
pub(crate) async fn find(client: &Client, path: &str) -> Result<Option<Value>, LinkError> {
    find_as(client, path, JSON).await
}

/// Gets the resources of an API version, such as `/apis/apps/v1`. Returns `None` if it is not served,
/// which the API server reports in plain text.
pub(crate) async fn discover(client: &Client, path: &str) -> Result<Option<Value>, LinkError> {
    let response = exchange(client, (Method::GET, path), &[("accept", JSON)], Vec::new(), REQUEST_TIMEOUT).await?;
    match JsonResponse::from(response) {
        answer if answer.code == 404 => Ok(None),
        answer if answer.code == 200 && answer.body.is_object() => Ok(Some(answer.body)),
        answer => Err(answer.into_error()),
    }
}

async fn find_as(client: &Client, path: &str, accept: &str) -> Result<Option<Value>, LinkError> {
    let within = if path.contains("limit=") { SLOW_LIST_TIMEOUT } else { REQUEST_TIMEOUT };
    let answer =
        JsonResponse::from(exchange(client, (Method::GET, path), &[("accept", accept)], Vec::new(), within).await?);
    match answer.code {
        404 if answer.body["kind"] == "Status" => Ok(None),
        200 if answer.body.is_object() => Ok(Some(answer.body)),
        // A truncated response, or one from a proxy, must not be mistaken for an empty list.
        200 | 404 => Err(LinkError::failing(format!("the response to {path} cannot be parsed"))),
        _ => Err(answer.into_error()),
    }
}

/// Lists the objects at `path` in a single request. Returns an empty list if the API server does
/// not serve the path.
pub(crate) async fn list<T: DeserializeOwned>(client: &Client, path: &str) -> Result<Vec<T>, LinkError> {
    list_as(client, path, JSON).await
}

/// Lists objects like [`list`], using `accept` as the media type.
pub(crate) async fn list_as<T: DeserializeOwned>(
    client: &Client,
    path: &str,
    accept: &str,
) -> Result<Vec<T>, LinkError> {
    Ok(parse_list(find_as(client, path, accept).await?.unwrap_or_default())?.0)
}

/// Converts a list to its objects and its metadata. Fails if any object cannot be parsed.
pub(super) fn parse_list<T: DeserializeOwned>(mut list: Value) -> Result<(Vec<T>, ListMeta), LinkError> {
    let [objects, metadata] =
        ["items", "metadata"].map(|field| list.get_mut(field).map(Value::take).unwrap_or_default());
    let objects = match objects {
        Value::Array(objects) => objects.into_iter().map(parse::<T>).collect::<Result<Vec<T>, LinkError>>()?,
        Value::Null => Vec::new(),
        _ => return Err(LinkError::failing("the API server's list cannot be parsed")),
    };
    Ok((objects, parse::<Option<ListMeta>>(metadata)?.unwrap_or_default()))
}

/// Lists the objects at `path` page by page with a consistent read, and passes each one to `visit`.
/// `path` must have a query string.
pub(crate) async fn for_each<T: DeserializeOwned>(
    client: &Client,
    path: &str,
    visit: impl FnMut(&T),
) -> Result<(), LinkError> {
    for_each_as(client, path, JSON, visit).await
}

/// Lists objects like [`for_each`], using `accept` as the media type.
pub(crate) async fn for_each_as<T: DeserializeOwned>(
    client: &Client,
    path: &str,
    accept: &str,
    mut visit: impl FnMut(&T),
) -> Result<(), LinkError> {
    let mut next = String::new();
    for _ in 0..PAGES_MAX {
        let page = find_as(client, &format!("{path}&limit={PAGE_SIZE}{next}"), accept).await?.unwrap_or_default();
        let (objects, metadata) = parse_list::<T>(page)?;
        objects.iter().for_each(&mut visit);
        match or_empty(&metadata.continue_) {
            "" => return Ok(()),
            token => next = format!("&continue={}", percent_encode(token)),
        }
    }
    Err(LinkError::failing(format!("the list at {path} has more than {PAGES_MAX} pages")))
}

/// Encodes `value` for use in a query string.
pub(crate) fn percent_encode(value: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    value
        .bytes()
        .map(|byte| if is_plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") })
        .collect()
}

/// Lists the EndpointSlices of a Service, from the API server's cache.
pub(crate) async fn endpoint_slices(
    client: &Client,
    namespace: &str,
    service: &str,
) -> Result<Vec<EndpointSlice>, LinkError> {
    let query = format!("labelSelector=kubernetes.io%2Fservice-name%3D{service}&resourceVersion=0");
    list(client, &format!("/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices?{query}")).await
}

/// Checks whether an endpoint is ready. The API defines a missing condition as ready.
pub(crate) fn is_ready_endpoint(endpoint: &Endpoint) -> bool {
    endpoint.conditions.as_ref().and_then(|it| it.ready) != Some(false)
}

/// A row of `kubectl get nodes`.
pub(crate) struct NodeRow {
    pub(crate) name: String,
    pub(crate) ready: bool,
    pub(crate) control_plane: bool,
    pub(crate) version: String,
}

/// Lists all Nodes with an uncached read in table format, which is about 1% of the size of the full
/// objects.
pub(crate) async fn node_rows(client: &Client) -> Result<Vec<NodeRow>, LinkError> {
    list_node_rows(client, Listed::All).await
}

/// Lists the names of the Nodes that are not Ready, like [`node_rows`].
pub(crate) async fn not_ready_nodes(client: &Client) -> Result<BTreeSet<String>, LinkError> {
    Ok(list_node_rows(client, Listed::NotReady).await?.into_iter().map(|row| row.name).collect())
}

#[derive(Clone, Copy, PartialEq)]
enum Listed {
    All,
    NotReady,
}

async fn list_node_rows(client: &Client, listed: Listed) -> Result<Vec<NodeRow>, LinkError> {
    let request = (Method::GET, "/api/v1/nodes?includeObject=None");
    let response = exchange(client, request, &[("accept", TABLE)], Vec::new(), REQUEST_TIMEOUT).await?;
    if ![200, 404].contains(&response.status().as_u16()) {
        return Err(JsonResponse::from(response).into_error());
    }
    let table = serde_json::from_slice::<Table<'_>>(response.body()).ok().filter(|_| response.status() == 200);
    table
        .and_then(|table| table.node_rows(listed))
        .ok_or_else(|| LinkError::failing("the table of Nodes cannot be parsed"))
}

/// A `meta.k8s.io/v1` Table whose cells are text. Every node sync reads one, so it borrows from the response.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Table<'a> {
    column_definitions: Vec<Column>,
    #[serde(borrow)]
    rows: Option<Vec<Row<'a>>>,
}

#[derive(Deserialize)]
struct Column {
    name: String,
}

#[derive(Deserialize)]
struct Row<'a> {
    #[serde(borrow)]
    cells: Vec<Option<Cell<'a>>>,
}

#[derive(Deserialize)]
struct Cell<'a>(#[serde(borrow)] Cow<'a, str>);

impl Row<'_> {
    fn cell(&self, at: usize) -> &str {
        self.cells.get(at).and_then(Option::as_ref).map_or("", |cell| &cell.0)
    }
}

impl Table<'_> {
    fn node_rows(&self, listed: Listed) -> Option<Vec<NodeRow>> {
        let column = |name| self.column_definitions.iter().position(|column| column.name == name);
        let (name, status, roles, version) = (column("Name")?, column("Status")?, column("Roles")?, column("Version")?);
        let has = |cell: &str, word| cell.split(',').any(|it| it == word);
        let node_row = |row: &Row<'_>| NodeRow {
            name: clip_to(row.cell(name), muster_state::limits::CLAIM_MAX),
            ready: has(row.cell(status), "Ready"),
            control_plane: has(row.cell(roles), "control-plane"),
            version: word(row.cell(version)),
        };
        let is_listed = |row: &&Row<'_>| listed == Listed::All || !has(row.cell(status), "Ready");
        Some(self.rows.iter().flatten().filter(is_listed).map(node_row).collect())
    }
}

/// Returns the elements of a JSON array, or an empty slice for any other value.
pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// Returns the content of a JSON string, or an empty string for any other value.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Returns the value of an optional string field, or an empty string if it is not set.
pub(crate) fn or_empty(field: &Option<String>) -> &str {
    field.as_deref().unwrap_or_default()
}

/// Returns the value of a field that counts something, or 0 if it is not set or negative.
pub(crate) fn count(field: impl Into<Option<i32>>) -> u64 {
    let field: Option<i32> = field.into();
    u64::try_from(field.unwrap_or_default()).unwrap_or_default()
}

/// Returns the time from the Unix epoch to `time`, or `None` for an earlier time.
pub(crate) fn since_epoch(time: Timestamp) -> Option<Duration> {
    u64::try_from(time.as_millisecond()).ok().map(Duration::from_millis)
}

/// Returns an object's name as `namespace/name`.
pub(crate) fn full_name(metadata: &ObjectMeta) -> String {
    clip_to(&format!("{}/{}", or_empty(&metadata.namespace), or_empty(&metadata.name)), MESSAGE_BYTES_MAX)
}
