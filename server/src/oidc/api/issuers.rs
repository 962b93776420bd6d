//! RPCs that list, apply and delete issuers.

use muster_model::names::check_label;
use muster_proto::admin::v1::{self as wire, ApplyIssuerRequest, DeleteIssuerRequest, IssuerList, ListIssuersRequest};
use muster_state::{
    State,
    command::{DeleteIssuer, SetIssuer},
    record::{AccessRule, Issuer, IssuerSpec},
};
use prost::Message as _;
use tonic::{Request, Response};
use zeroize::Zeroizing;

use crate::{
    api::admin::{
        RpcResult,
        call::{read_mutation, read_request},
    },
    context::{OperationError, Server, sealed_secret::Secret},
    oidc::{
        exchange::audience,
        provider::{self, Provider, https_url},
        rules,
    },
    users::api::scope_of,
};

/// The maximum size of an issuer with its rules, in bytes.
const ISSUER_BYTES_MAX: usize = 64 * 1024;

pub(crate) fn list(server: &Server, request: Request<ListIssuersRequest>) -> RpcResult<IssuerList> {
    read_request(request)?;
    let items = server.store.read(|state| state.issuers.keys().map(|name| render(server, state, name)).collect());
    Ok(Response::new(IssuerList { items }))
}

pub(crate) async fn apply(server: &Server, request: Request<ApplyIssuerRequest>) -> RpcResult<wire::Issuer> {
    let (request, body) = read_mutation(server, request)?;
    if body.encoded_len() > ISSUER_BYTES_MAX {
        return Err(OperationError::invalid(
            "spec",
            format!("exceeds {ISSUER_BYTES_MAX} bytes; use fewer rules or CAs"),
        )
        .into());
    }
    let (name, secret) = (body.name, Zeroizing::new(body.client_secret));
    check_label(&name).map_err(|why| OperationError::invalid("name", why))?;
    let spec = parse_spec(server, body.spec.unwrap_or_default())?;
    if spec.client_id.is_none() && (!secret.is_empty() || !spec.scopes.is_empty() || spec.device_flow) {
        return Err(
            OperationError::invalid("spec.clientId", "is required with scopes, deviceFlow or a client secret").into()
        );
    }
    check_provider(server, &name, &spec).await?;
    let keys = server.keys()?;
    let sealed = (!secret.is_empty()).then(|| Secret::OidcClient(&name).seal(&keys.sealer, 1, secret.as_bytes()));
    let client_secret = sealed.transpose().map_err(OperationError::from)?;
    server.store.propose_for(request, SetIssuer { name: name.clone(), spec, client_secret }).await?;
    Ok(Response::new(server.store.read(|state| render(server, state, &name))))
}

pub(crate) async fn delete(server: &Server, request: Request<DeleteIssuerRequest>) -> RpcResult<wire::Issuer> {
    let (request, DeleteIssuerRequest { request_id: _, name }) = read_mutation(server, request)?;
    check_label(&name).map_err(|why| OperationError::invalid("name", why))?;
    let issuer = server.store.read(|state| render(server, state, &name));
    server.store.propose_for(request, DeleteIssuer { name }).await?;
    Ok(Response::new(issuer))
}

/// Checks that no other issuer accepts the same tokens, and that a new URL or CA works. Rules can be changed while
/// the issuer is down.
async fn check_provider(server: &Server, name: &str, spec: &IssuerSpec) -> Result<(), OperationError> {
    let mut others = server.store.read(|state| state.issuers.clone());
    others.retain(|_, it| it.spec.url == spec.url && it.spec.client_id == spec.client_id);
    let is_known = others.remove(name).is_some_and(|it| it.spec.certificate_authority == spec.certificate_authority);
    if let Some(other) = others.keys().next() {
        return Err(OperationError::invalid(
            "spec.url",
            format!("already belongs to issuer {other}; add the rules there"),
        ));
    }
    if !is_known {
        Provider::discover(spec).await.map_err(|error| {
            OperationError::invalid("spec.url", format!("server {} cannot use this issuer: {error:#}", server.id))
        })?;
    }
    Ok(())
}

fn parse_spec(server: &Server, wire: wire::IssuerSpec) -> Result<IssuerSpec, OperationError> {
    let wire::IssuerSpec { url, certificate_authority, client_id, scopes, device_flow, rules } = wire;
    https_url(&url).map_err(|why| OperationError::invalid("spec.url", why))?;
    let [certificate_authority, client_id] =
        [certificate_authority, client_id].map(|it| (!it.is_empty()).then_some(it));
    if let Some(pem) = &certificate_authority {
        provider::check_authority(pem).map_err(|why| OperationError::invalid("spec.certificateAuthority", why))?;
    }
    let mut spec = IssuerSpec { url, certificate_authority, client_id, scopes, device_flow, rules: Vec::new() };
    for (index, wire::AccessRule { claims, role, clusters, fleet }) in rules.into_iter().enumerate() {
        let invalid = |why: &str| OperationError::invalid(format!("spec.rules[{index}]"), why);
        let role = role.parse().map_err(|_| invalid("needs the role viewer, approver or admin"))?;
        if fleet != clusters.is_empty() {
            return Err(invalid("needs either `clusters: [NAME]` or `fleet: true`"));
        }
        let rule = AccessRule { claims, role, scope: scope_of(server, "spec.rules.clusters", &clusters)? };
        rules::validate(&spec, &rule).map_err(|why| invalid(&why))?;
        spec.rules.push(rule);
    }
    Ok(spec)
}

/// Renders an issuer, or only its name if it no longer exists.
fn render(server: &Server, state: &State, name: &str) -> wire::Issuer {
    let named = wire::Issuer { name: name.to_owned(), ..wire::Issuer::default() };
    let Some(Issuer { spec, disabled_rules, client_secret, .. }) = state.issuers.get(name) else { return named };
    let rule = |AccessRule { claims, role, scope }: &AccessRule| wire::AccessRule {
        claims: claims.clone(),
        role: role.to_string(),
        clusters: scope.names(state),
        fleet: scope.is_fleet(),
    };
    wire::Issuer {
        spec: Some(wire::IssuerSpec {
            url: spec.url.clone(),
            certificate_authority: spec.certificate_authority.clone().unwrap_or_default(),
            client_id: spec.client_id.clone().unwrap_or_default(),
            scopes: spec.scopes.clone(),
            device_flow: spec.device_flow,
            rules: spec.rules.iter().map(rule).collect(),
        }),
        audience: audience(server, spec),
        has_client_secret: client_secret.is_some(),
        disabled_rules: disabled_rules.iter().map(rule).collect(),
        ..named
    }
}
