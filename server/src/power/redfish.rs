//! The part of Redfish (DMTF DSP0266) that reads a system's power state, resets it, and selects its next boot.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::{HeaderValue, Method, Request, StatusCode, header};
use ipnet::IpNet;
use muster_model::{claim, facts::is_placeholder};
use muster_state::{
    ClusterId, Digest, NodeName,
    power::record::{Bmc, PowerState, SystemIdentity},
};
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::connection::{BmcError, Connection, Response, SendBy};
use crate::context::{Server, sealed_secret::Secret};

const ROOT: &str = "/redfish/v1/";
/// The maximum number of a service's systems that are searched for a machine.
const SYSTEMS_MAX: usize = 32;

/// A client of one Redfish service.
pub(super) struct Redfish<'a> {
    address: &'a str,
    certificate: Digest,
    networks: &'a [IpNet],
    authorization: HeaderValue,
}

/// A `ComputerSystem`, or its settings resource.
pub(super) struct System {
    pub(super) path: String,
    etag: Option<HeaderValue>,
    body: Value,
}

/// A request that changes a system.
pub(super) struct Mutation {
    method: Method,
    path: String,
    if_match: Option<HeaderValue>,
    body: Value,
}

/// Checks whether `path` is a plain path within the service. Links are followed only if it is.
pub(super) fn is_own_path(path: &str) -> bool {
    let is_plain = path.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/._-:~".contains(&byte));
    is_plain && path.starts_with(ROOT) && !path.contains("..") && path.len() <= claim::CLAIM_MAX
}

fn link(value: &Value) -> Result<String, BmcError> {
    let path = value.as_str().filter(|path| is_own_path(path)).map(str::to_owned);
    path.ok_or_else(|| BmcError::Permanent(format!("the BMC's response lacks a link, or has one outside {ROOT}")))
}

/// Returns the target of a redirect that only adds or removes the final slash of `path`. iLO 4 needs that slash.
/// The location's host is ignored, because a BMC may not know the address at which it is reached.
fn slash_redirect(path: &str, response: &Response) -> Option<String> {
    let location: http::Uri = response.location.as_ref()?.to_str().ok()?.parse().ok()?;
    let other = path.strip_suffix('/').map_or_else(|| format!("{path}/"), str::to_owned);
    // 303 means that the request was carried out (RFC 9110, section 15.4.4).
    let is_moved = response.status.is_redirection() && response.status != StatusCode::SEE_OTHER;
    (is_moved && location.path() == other && is_own_path(&other)).then_some(other)
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

impl System {
    pub(super) fn identity(&self) -> SystemIdentity {
        let text = |key: &str| {
            let value = self.body[key].as_str().map(str::trim).filter(|it| !is_placeholder(it));
            claim::clip_to(value.unwrap_or_default(), claim::CLAIM_MAX)
        };
        SystemIdentity { uuid: text("UUID").to_ascii_lowercase(), serial: text("SerialNumber"), sku: text("SKU") }
    }

    /// Returns the power state, or `None` if it is changing or not reported.
    pub(super) fn power_state(&self) -> Option<PowerState> {
        match self.body["PowerState"].as_str()? {
            "On" => Some(PowerState::On),
            "Off" => Some(PowerState::Off),
            _ => None,
        }
    }

    pub(super) fn is_changing_power(&self) -> bool {
        self.body["PowerState"].as_str().is_some_and(|state| state.starts_with("Powering"))
    }

    fn boots_from_network(&self) -> bool {
        let boot = &self.body["Boot"];
        boot["BootSourceOverrideTarget"] == "Pxe" && boot["BootSourceOverrideEnabled"] != "Disabled"
    }

    /// Returns the requests that may select the network for the next boot, in the order in which to try them.
    fn network_boot_requests(&self, mode: &Value) -> Vec<Mutation> {
        let plain = json!({ "BootSourceOverrideEnabled": "Once", "BootSourceOverrideTarget": "Pxe" });
        // Supermicro resets a boot mode that is omitted, and some HPE systems refuse the property.
        let mut with_mode = plain.clone();
        with_mode["BootSourceOverrideMode"] = mode.clone();
        let bodies = mode.is_string().then_some(with_mode).into_iter().chain([plain]);
        // If-Match compares strongly (RFC 9110, section 13.1.1), so a weak ETag may match only without its prefix.
        let strong = self.etag.as_ref().and_then(|it| HeaderValue::from_bytes(it.as_bytes().strip_prefix(b"W/")?).ok());
        let etags: Vec<_> = [self.etag.clone()].into_iter().chain(strong.map(Some)).collect();
        let patch = |boot: &Value, if_match: &Option<HeaderValue>| Mutation {
            method: Method::PATCH,
            path: self.path.clone(),
            if_match: if_match.clone(),
            body: json!({ "Boot": boot }),
        };
        bodies.flat_map(|boot| etags.iter().map(|etag| patch(&boot, etag)).collect::<Vec<_>>()).collect()
    }
}

impl<'a> Redfish<'a> {
    /// Creates a client that sends `USER:PASSWORD` with Basic authentication.
    pub(super) fn new(server: &'a Server, address: &'a str, certificate: Digest, credentials: &[u8]) -> Self {
        let encoded = Zeroizing::new(STANDARD.encode(credentials));
        let text = Zeroizing::new(format!("Basic {}", *encoded));
        let mut authorization = HeaderValue::from_str(&text).expect("base64 is valid in a header");
        authorization.set_sensitive(true);
        Self { address, certificate, networks: &server.bmc_networks, authorization }
    }

    /// Creates the client of a BMC that is bound to `name`.
    pub(super) fn of(server: &'a Server, cluster: &ClusterId, name: &NodeName, bmc: &'a Bmc) -> Result<Self, BmcError> {
        let keys = server.keys().map_err(|error| BmcError::Transient(error.to_string()))?;
        let credentials = Secret::Bmc(cluster, name).open(&keys.sealer, &bmc.credentials);
        let credentials = credentials.map_err(|error| BmcError::Transient(format!("{error:#}")))?;
        Ok(Self::new(server, &bmc.address, bmc.certificate, &credentials))
    }

    pub(super) async fn open(&self) -> Result<Connection, BmcError> {
        Connection::pinned(self.address, self.networks, self.certificate).await
    }

    fn request(&self, method: Method, path: &str) -> http::request::Builder {
        let request = Request::builder().method(method).uri(path).header(header::HOST, self.address);
        let request = request.header(header::AUTHORIZATION, self.authorization.clone());
        request.header(header::ACCEPT, "application/json").header("OData-Version", "4.0")
    }

    /// Converts a failure to an error. It quotes only the BMC's message ID, because the text may repeat the request.
    pub(super) fn check(&self, response: Response) -> Result<Response, BmcError> {
        let (address, status, error) = (self.address, response.status, &response.body["error"]);
        let id = error["@Message.ExtendedInfo"][0]["MessageId"].as_str().or(error["code"].as_str());
        let refused = format!(
            "the BMC {address} answers {status}{}",
            id.map(|id| format!(" ({})", claim::word(id))).unwrap_or_default()
        );
        Err(match status {
            _ if status.is_success() => return Ok(response),
            StatusCode::UNAUTHORIZED => BmcError::Permanent(format!(
                "wrong user name or password: {refused}. Give the right ones to `muster node bmc bind`"
            )),
            StatusCode::FORBIDDEN => {
                BmcError::Permanent(format!("{refused}: give its account the right to control power"))
            }
            StatusCode::CONFLICT | StatusCode::TOO_MANY_REQUESTS => BmcError::Transient(refused),
            _ if status.is_server_error() => BmcError::Transient(refused),
            _ if status.is_redirection() => BmcError::Permanent(format!(
                "{refused}, and Muster follows no redirect to another resource: bind the address and the system's path \
                 that it leads to"
            )),
            _ => BmcError::Permanent(refused),
        })
    }

    /// Sends a request for `path`, and repeats it once if the BMC only wants another final slash. Returns the
    /// last response with its path.
    async fn exchange(
        &self,
        over: Connection,
        path: &str,
        send_by: Option<SendBy>,
        request: impl Fn(&str) -> http::Result<Request<String>>,
    ) -> Result<(Response, String), BmcError> {
        let build = |path: &str| request(path).map_err(|error| BmcError::Permanent(error.to_string()));
        let response = Box::pin(over.send(build(path)?, send_by)).await?;
        let Some(path) = slash_redirect(path, &response) else { return Ok((response, path.to_owned())) };
        let again = Box::pin(self.open()).await?;
        Ok((Box::pin(again.send(build(&path)?, send_by)).await?, path))
    }

    async fn get(&self, path: &str) -> Result<System, BmcError> {
        let request = |path: &str| self.request(Method::GET, path).body(String::new());
        let (response, path) = self.exchange(self.open().await?, path, None, request).await?;
        let Response { etag, body, .. } = self.check(response)?;
        if !body.is_object() {
            return Err(BmcError::Transient(format!("the BMC {} does not answer {path} with JSON", self.address)));
        }
        Ok(System { path, etag, body })
    }

    /// Returns the system at `path`, or all systems of the service if it is empty.
    pub(super) async fn systems(&self, path: &str) -> Result<Vec<System>, BmcError> {
        if !path.is_empty() {
            return Ok(vec![self.get(path).await?]);
        }
        let (collection, mut all) = (self.get(&format!("{ROOT}Systems")).await?, Vec::new());
        for member in items(&collection.body["Members"]).iter().take(SYSTEMS_MAX) {
            all.push(self.get(&link(&member["@odata.id"])?).await?);
        }
        Ok(all)
    }

    /// Reads the system of `bmc`, and checks that it is still the one that was bound.
    pub(super) async fn system(&self, name: &NodeName, bmc: &Bmc) -> Result<System, BmcError> {
        let system = self.get(&bmc.system).await?;
        match system.identity() {
            identity if identity == bmc.identity => Ok(system),
            other => Err(BmcError::Permanent(other.mismatch(name).to_string())),
        }
    }

    /// Returns the request that switches the power. It has no `If-Match`, which iDRAC refuses on an action.
    /// A cycle consists of 2 such requests, because HPE has no `PowerCycle`.
    pub(super) async fn reset_request(&self, system: &System, state: PowerState) -> Result<Mutation, BmcError> {
        let action = &system.body["Actions"]["#ComputerSystem.Reset"];
        let mut allowed = items(&action["ResetType@Redfish.AllowableValues"]).to_vec();
        // Supermicro lists the types only there.
        if let Some(info) = action.get("@Redfish.ActionInfo").filter(|_| allowed.is_empty()) {
            let info = self.get(&link(info)?).await?.body;
            let parameter = items(&info["Parameters"]).iter().find(|it| it["Name"] == "ResetType");
            allowed = parameter.map(|it| items(&it["AllowableValues"]).to_vec()).unwrap_or_default();
        }
        let types: &[&str] = if state == PowerState::On { &["On", "ForceOn"] } else { &["ForceOff"] };
        let reset_type = types.iter().find(|it| allowed.is_empty() || allowed.iter().any(|value| value == **it));
        let unable = || BmcError::Permanent(format!("the BMC {} lacks the reset type {}", self.address, types[0]));
        let body = json!({ "ResetType": reset_type.ok_or_else(unable)? });
        Ok(Mutation { method: Method::POST, path: link(&action["target"])?, if_match: None, body })
    }

    /// Returns the system's settings resource, in which iDRAC 10 takes the boot override.
    async fn settings(&self, system: &System) -> Result<Option<System>, BmcError> {
        match system.body["@Redfish.Settings"]["SettingsObject"].get("@odata.id") {
            Some(path) => self.get(&link(path)?).await.map(Some),
            None => Ok(None),
        }
    }

    /// Returns the requests that may select the network for the next boot. The first that is accepted counts.
    pub(super) async fn network_boot_requests(&self, system: &System) -> Result<Vec<Mutation>, BmcError> {
        let (settings, mode) = (self.settings(system).await?, &system.body["Boot"]["BootSourceOverrideMode"]);
        Ok([system].into_iter().chain(&settings).flat_map(|it| it.network_boot_requests(mode)).collect())
    }

    /// Checks whether the system, or the settings for its next boot, select the network.
    pub(super) async fn boots_from_network(&self, system: &System) -> Result<bool, BmcError> {
        Ok(system.boots_from_network() || self.settings(system).await?.is_some_and(|it| it.boots_from_network()))
    }

    /// Sends a mutation, unless `send_by` has passed. The caller must [`Self::check`] the response.
    pub(super) async fn send(
        &self,
        over: Connection,
        mutation: Mutation,
        send_by: SendBy,
    ) -> Result<Response, BmcError> {
        let request = |path: &str| {
            let mut head = self.request(mutation.method.clone(), path).header(header::CONTENT_TYPE, "application/json");
            if let Some(etag) = &mutation.if_match {
                head = head.header(header::IF_MATCH, etag);
            }
            head.body(mutation.body.to_string())
        };
        Ok(self.exchange(over, &mutation.path, Some(send_by), request).await?.0)
    }
}
