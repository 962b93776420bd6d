//! `muster operator`: lists, adds and revokes users, and renews the caller's certificate.

use std::fs;

use muster_common::files;
use muster_kubeadm::operator_rbac::{ADMINISTRATORS, VIEWERS};
use muster_proto::Timestamp;
use muster_proto::admin::v1::{
    AddOperatorRequest, Grant, ListOperatorsRequest, LiveCertificate, Operator, OperatorCertificate,
    OperatorRole as WireRole, RevokeOperatorRequest,
};
use muster_secrets::pki::certificates_to_pem;
use rcgen::KeyPair;
use rustls_pki_types::CertificateDer;
use serde::Serialize;
use zeroize::Zeroizing;

use crate::args::{AddOperatorArgs, OperatorCommand, OperatorRole, RevokeOperatorArgs};
use crate::client::{Session, renewal, request_id};
use crate::console::{Console, Document, Table, format_timestamp, plain, span};
use crate::context::{Context, write_first_context};
use crate::exit::{Exit, Failure};

/// The context name in a new user's credentials directory.
const CONTEXT: &str = "fleet";

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct CertificateSummary {
    certificate: String,
    not_after: String,
}

pub(super) async fn run(
    command: OperatorCommand,
    context: &Context,
    session: &Session,
    console: &mut Console,
) -> Result<Exit, Failure> {
    match command {
        OperatorCommand::List => list(session, console).await?,
        OperatorCommand::Add(args) => add(&args, context, session, console).await?,
        OperatorCommand::Revoke(args) => revoke(&args, session, console).await?,
        OperatorCommand::Renew => {
            let not_after_ms = renewal::renew(context, session).await?;
            let seconds = i64::try_from(not_after_ms / 1000).unwrap_or(i64::MAX);
            let not_after = format_timestamp(Some(&Timestamp { seconds, nanos: 0 }));
            let certificate = context.certificate.display().to_string();
            let message = format!("{certificate}: renewed, expires {not_after}");
            console.print_result(
                "OperatorCertificate",
                &CertificateSummary { certificate, not_after },
                &message,
                &message,
            )?;
        }
    }
    Ok(Exit::Done)
}

async fn list(session: &Session, console: &mut Console) -> Result<(), Failure> {
    let operators =
        session.call(async |mut client| client.list_operators(ListOperatorsRequest::default()).await).await?;
    if !console.is_human_readable() {
        return console.document(&Document::new("OperatorList", &operators));
    }
    let mut table = Table::new(["NAME", "ROLE", "ADDED", "REVOKED", "KEY"]);
    for Operator { name, role, key_fingerprint, added, revoked, .. } in &operators.items {
        let role = match WireRole::try_from(*role) {
            Ok(WireRole::Look) => "look",
            Ok(WireRole::Approve) => "approve",
            Ok(WireRole::Administer) => "administer",
            Ok(WireRole::Unspecified) | Err(_) => "?",
        };
        let revoked = revoked.as_ref().map(|at| format_timestamp(Some(at))).unwrap_or_default();
        table.row([
            plain(name).to_string(),
            role.to_owned(),
            format_timestamp(added.as_ref()),
            revoked,
            plain(key_fingerprint).to_string(),
        ]);
    }
    console.table(&table)
}

/// Adds a user and writes their credentials directory. The key is generated locally and never sent
/// to the servers.
async fn add(
    args: &AddOperatorArgs,
    context: &Context,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let folder = &args.to;
    let failed = |error: &dyn std::fmt::Display| Failure::new(Exit::Failed, format!("{}: {error}", folder.display()));
    if fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some()) {
        let why = format!("{} is not empty: use a new or empty directory for each user", folder.display());
        return Err(Failure::new(Exit::Invalid, why));
    }
    let pair = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(|error| failed(&error))?;
    let role = match args.role {
        OperatorRole::Look => WireRole::Look,
        OperatorRole::Approve => WireRole::Approve,
        OperatorRole::Administer => WireRole::Administer,
    };
    let request = AddOperatorRequest {
        request_id: request_id(),
        name: args.name.clone(),
        role: role.into(),
        csr_der: renewal::csr_for_key(&pair).map_err(|error| failed(&error))?,
    };
    let (certificate, key) = (format!("{}.crt", args.name), format!("{}.key", args.name));
    // Write the key first, so that a user is never created with a lost key.
    files::make_directory(folder, 0o700).map_err(|error| failed(&error))?;
    let key_pem = Zeroizing::new(pair.serialize_pem());
    files::replace(&folder.join(&key), 0o600, key_pem.as_bytes()).map_err(|error| failed(&error))?;
    let added = session.call(async |mut client| client.add_operator(request.clone()).await).await;
    if added.is_err() {
        files::remove(&folder.join(&key)).map_err(|error| failed(&error))?;
    }
    let again = format!("muster operator revoke {0}; then add {0} again, with another key", args.name);
    let added = added.map_err(|failure| match failure.exit {
        Exit::Conflict => failure.with_next(again),
        _ => failure,
    });
    let OperatorCertificate { chain_der, not_after } = added?;
    let chain: Vec<CertificateDer<'_>> = chain_der.into_iter().map(CertificateDer::from).collect();
    files::replace(&folder.join(&certificate), 0o644, certificates_to_pem(&chain).as_bytes())
        .map_err(|error| failed(&error))?;
    let mut given = Context { certificate: certificate.into(), key: key.into(), ..context.clone() };
    given.removed.extend(session.last_response_metadata().removed);
    write_first_context(&folder.join("config.toml"), CONTEXT, &given, None).map_err(|error| failed(&error))?;
    let (certificate, not_after) = (folder.display().to_string(), format_timestamp(not_after.as_ref()));
    let message = format!(
        "operator/{} added; {certificate} holds the key, and a certificate that expires {not_after}",
        args.name
    );
    console.print_result("OperatorCertificate", &CertificateSummary { certificate, not_after }, &message, &message)?;
    console.next(
        "give the directory only to its owner, who imports it with `muster context add NAME FOLDER`; then delete \
         your copy",
    );
    Ok(())
}

async fn revoke(args: &RevokeOperatorArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let (name, with_all) = (plain(&args.name), args.with_all);
    let request = ListOperatorsRequest { grants_of: args.name.clone() };
    let listed = session.call(async |mut client| client.list_operators(request.clone()).await).await?;
    let before = listed.items.into_iter().flat_map(|operator| operator.grants);
    let ending: Vec<Grant> = before.filter(|grant| with_all && grant.revocable).collect();
    let named = |grant: &Grant| plain(&format!("{}/{}", grant.kind, grant.id));
    let all: Vec<String> = [format!("operator {name}")].into_iter().chain(ending.iter().map(named)).collect();
    console.confirm(&format!("Revoke {}? The key becomes permanently invalid.", all.join(", ")), args.yes)?;
    let request =
        RevokeOperatorRequest { request_id: request_id(), name: args.name.clone(), with_all, force: args.force };
    let revoked = session.call(async |mut client| client.revoke_operator(request.clone()).await).await?;
    if !console.is_human_readable() {
        return console.document(&Document::new("Operator", &revoked));
    }
    console.data(&format!("operator/{name} revoked"))?;
    ending.iter().try_for_each(|grant| console.data(&format!("{} revoked", named(grant))))?;
    show_certificates(&revoked.cluster_certificates, console)?;
    show_grants(&name, &revoked.grants, console)
}

/// Prints how long the revoked users' kubectl certificates remain valid.
fn show_certificates(live: &[LiveCertificate], console: &mut Console) -> Result<(), Failure> {
    for LiveCertificate { operator, cluster, not_after } in live {
        let left = not_after.as_ref().map_or(0, |end| end.seconds.saturating_sub(console.now().as_second()));
        let (left, end) = (span(u64::try_from(left).unwrap_or_default()), format_timestamp(not_after.as_ref()));
        console
            .data(&plain(&format!("kubectl of {operator} still works in cluster {cluster} for {left}, until {end}")))?;
    }
    if !live.is_empty() {
        console.info(&format!(
            "Kubernetes can't revoke a certificate. To lock all users out of a cluster now: kubectl delete \
             clusterrolebinding {} {}. After the certificates expire: muster kubeconfig CLUSTER --restore-bindings",
            VIEWERS.name, ADMINISTRATORS.name
        ));
    }
    Ok(())
}

fn show_grants(name: &str, grants: &[Grant], console: &mut Console) -> Result<(), Failure> {
    if grants.is_empty() {
        return Ok(());
    }
    let mut table = Table::new(["STILL VALID", "CREATED BY", "FIX"]);
    for Grant { kind, id, made_by, next, revocable: _ } in grants {
        let what = if kind == "backups" { format!("backups: {id}") } else { format!("{kind}/{id}") };
        table.row([plain(&what), plain(made_by), plain(next)]);
    }
    console.table(&table)?;
    if grants.iter().any(|grant| grant.revocable) {
        console.next(&format!(
            "to revoke these users, tokens and join commands: muster operator revoke {name} --with-all"
        ));
    }
    Ok(())
}
