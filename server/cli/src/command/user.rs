//! `muster user`: lists, adds and revokes users, and renews the caller's certificate.

use std::{fs, path::Path};

use muster_common::files;
use muster_kubeadm::user_rbac::{ADMINISTRATORS, VIEWERS};
use muster_proto::Timestamp;
use muster_proto::admin::v1::{
    AddUserRequest, Grant, ListUsersRequest, LiveCertificate, RevokeUserRequest, User, UserCertificate,
    UserRole as WireRole,
};
use muster_secrets::pki::certificates_to_pem;
use rcgen::KeyPair;
use rustls_pki_types::CertificateDer;
use serde::Serialize;
use zeroize::Zeroizing;

use crate::args::{AddUserArgs, GetArgs, RevokeUserArgs, UserCommand, UserRole};
use crate::client::{Session, renewal, request_id};
use crate::common_args::Format;
use crate::console::{Console, Document, Items, Table, format_timestamp, plain, span};
use crate::context::{Context, self_contained, write_first_context};
use crate::exit::{Exit, Failure};
use crate::new_file::SecretFile;
use crate::show::{Columns, resources};

/// The name of the client context that `muster user add` writes to a new user's credentials
/// directory.
const CONTEXT: &str = "fleet";

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct CertificateSummary {
    certificate: String,
    not_after: String,
}

pub(crate) async fn run(
    command: UserCommand,
    context: &Context,
    session: &Session,
    console: &mut Console,
) -> Result<Exit, Failure> {
    match command {
        UserCommand::Add(args) => add(&args, context, session, console).await?,
        UserCommand::Revoke(args) => revoke(&args, session, console).await?,
        UserCommand::Renew => {
            let not_after_ms = renewal::renew(context, session).await?;
            let seconds = i64::try_from(not_after_ms / 1000).unwrap_or(i64::MAX);
            let not_after = format_timestamp(Some(&Timestamp { seconds, nanos: 0 }));
            let certificate = context.certificate.display().to_string();
            let message = format!("{certificate}: renewed, expires {not_after}");
            console.print_result(
                "UserCertificate",
                &CertificateSummary { certificate, not_after },
                &message,
                &message,
            )?;
        }
    }
    Ok(Exit::Done)
}

/// Prints the users that `args` selects.
pub(super) async fn list(args: &GetArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let name_of = |user: &User| plain(&format!("user/{}", user.name));
    let users = resources::select(session.list(&ListUsersRequest::default()).await?, args, name_of)?;
    if args.details {
        return resources::print_details(&users, console);
    }
    if console.format == Format::Name {
        return users.iter().try_for_each(|user| console.data(&name_of(user)));
    }
    if !console.is_human_readable() {
        return console.document(&Document::new("UserList", &Items { items: &users }));
    }
    let columns = Columns { all: "NAME ROLE CLUSTERS EXPIRES REVOKED ADDED KEY", narrow: 5 };
    let wide = console.format == Format::Wide;
    let mut table = columns.table(wide);
    for User { name, role, key_fingerprint, added, revoked, clusters, expires, .. } in &users {
        let role = match WireRole::try_from(*role) {
            Ok(WireRole::Viewer) => "viewer",
            Ok(WireRole::Approver) => "approver",
            Ok(WireRole::Admin) => "admin",
            Ok(WireRole::Unspecified) | Err(_) => "?",
        };
        let revoked = revoked.as_ref().map(|at| format_timestamp(Some(at))).unwrap_or_default();
        let cells = [
            plain(name).to_string(),
            role.to_owned(),
            if clusters.is_empty() { "all".to_owned() } else { plain(&clusters.join(",")) },
            expires.as_ref().map(|at| format_timestamp(Some(at))).unwrap_or_default(),
            revoked,
            format_timestamp(added.as_ref()),
            plain(key_fingerprint).to_string(),
        ];
        table.row(columns.cut(wide, cells));
    }
    console.table(&table)
}

/// Adds a user and writes their credentials. The key is generated locally and never sent to the
/// servers.
async fn add(args: &AddUserArgs, context: &Context, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let pair = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(Failure::invalid)?;
    let (path, not_after, next) = match (&args.to, &args.to_file) {
        (Some(directory), _) => (
            directory,
            add_to_directory(args, directory, &pair, context, session).await?,
            "give the directory only to its owner, who imports it with `muster context add NAME FOLDER`; then delete \
             your copy",
        ),
        (None, Some(path)) => {
            let file = SecretFile::prepare(path)?;
            let (chain, not_after, given) = register(args, &pair, context, session).await?;
            let pem = Zeroizing::new(chain + &Zeroizing::new(pair.serialize_pem()));
            file.write(&self_contained(CONTEXT, given, &pem)?)?;
            (path, not_after, "store the file as a secret, and set MUSTER_CONFIG to its path; then delete your copy")
        }
        (None, None) => return Err(Failure::new(Exit::Usage, "--to or --to-file is required")),
    };
    let (certificate, not_after) = (path.display().to_string(), format_timestamp(not_after.as_ref()));
    let message =
        format!("user/{} added; {certificate} holds the key, and a certificate that expires {not_after}", args.name);
    console.print_result("UserCertificate", &CertificateSummary { certificate, not_after }, &message, &message)?;
    console.next(next);
    Ok(())
}

/// Adds a user, writes their credentials directory, and returns when the certificate expires.
async fn add_to_directory(
    args: &AddUserArgs,
    directory: &Path,
    pair: &KeyPair,
    context: &Context,
    session: &Session,
) -> Result<Option<Timestamp>, Failure> {
    let failed =
        |error: &dyn std::fmt::Display| Failure::new(Exit::Failed, format!("{}: {error}", directory.display()));
    if fs::read_dir(directory).is_ok_and(|mut entries| entries.next().is_some()) {
        let why = format!("{} is not empty: use a new or empty directory for each user", directory.display());
        return Err(Failure::new(Exit::Invalid, why));
    }
    let (certificate, key) = (format!("{}.crt", args.name), format!("{}.key", args.name));
    // Write the key first, so that a user is never created with a lost key.
    files::make_directory(directory, 0o700).map_err(|error| failed(&error))?;
    let key_pem = Zeroizing::new(pair.serialize_pem());
    files::replace(&directory.join(&key), 0o600, key_pem.as_bytes()).map_err(|error| failed(&error))?;
    let added = register(args, pair, context, session).await;
    if added.is_err() {
        files::remove(&directory.join(&key)).map_err(|error| failed(&error))?;
    }
    let (chain, not_after, given) = added?;
    files::replace(&directory.join(&certificate), 0o644, chain.as_bytes()).map_err(|error| failed(&error))?;
    let given = Context { certificate: certificate.into(), key: key.into(), ..given };
    write_first_context(&directory.join("config.toml"), CONTEXT, &given, None).map_err(|error| failed(&error))?;
    Ok(not_after)
}

/// Adds the user to the fleet. Returns their certificate chain in PEM, its expiry, and the context
/// through which they reach the fleet.
async fn register(
    args: &AddUserArgs,
    pair: &KeyPair,
    context: &Context,
    session: &Session,
) -> Result<(String, Option<Timestamp>, Context), Failure> {
    let role = match args.role {
        UserRole::Viewer => WireRole::Viewer,
        UserRole::Approver => WireRole::Approver,
        UserRole::Admin => WireRole::Admin,
    };
    let request = AddUserRequest {
        request_id: request_id(),
        name: args.name.clone(),
        role: role.into(),
        csr_der: renewal::csr_for_key(pair).map_err(Failure::invalid)?,
        clusters: args.clusters.clone(),
        // 0 would mean no limit.
        ttl_seconds: args.ttl.map_or(0, |ttl| ttl.as_secs().max(1)),
    };
    let added = session.call(async |client| client.users().add_user(request.clone()).await).await;
    let UserCertificate { chain_der, not_after } = added.map_err(|failure| match failure.code {
        Some(tonic::Code::AlreadyExists) => {
            failure.with_next(format!("muster user revoke {0}; then add {0} again, with another key", args.name))
        }
        _ => failure,
    })?;
    let chain: Vec<CertificateDer<'_>> = chain_der.into_iter().map(CertificateDer::from).collect();
    let mut given = Context { sign_in_servers: Vec::new(), issuer: None, ..context.clone() };
    let metadata = session.last_response_metadata();
    given.removed.extend(metadata.removed);
    given.learned.extend(metadata.servers.into_iter().filter(|url| !context.learned.contains(url)));
    Ok((certificates_to_pem(&chain), not_after, given))
}

async fn revoke(args: &RevokeUserArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let (name, with_grants) = (plain(&args.name), args.with_grants);
    let request = ListUsersRequest { grants_of: args.name.clone(), ..Default::default() };
    let listed = session.list(&request).await?;
    if args.ignore_not_found && listed.iter().all(|user| user.name != args.name) {
        console.info(&format!("Skipped: there is no user {:?}.", args.name));
        return Ok(());
    }
    let before = listed.into_iter().flat_map(|user| user.grants);
    let ending: Vec<Grant> = before.filter(|grant| with_grants && grant.revocable).collect();
    let all: Vec<String> = [format!("user {name}")].into_iter().chain(ending.iter().map(grant_name)).collect();
    console.confirm(&format!("Revoke {}? The key becomes permanently invalid.", all.join(", ")), args.yes)?;
    let request =
        RevokeUserRequest { request_id: request_id(), name: args.name.clone(), with_grants, force: args.force };
    let revoked = session.call(async |client| client.users().revoke_user(request.clone()).await).await?;
    if !console.is_human_readable() {
        return console.document(&Document::new("User", &revoked));
    }
    console.data(&format!("user/{name} revoked"))?;
    let is_of_issuer = |grant: &Grant| grant.kind.starts_with("issuer");
    for grant in &ending {
        console.data(&format!("{} {}", grant_name(grant), if is_of_issuer(grant) { "disabled" } else { "revoked" }))?;
    }
    if ending.iter().any(is_of_issuer) {
        console.info(
            "Everyone who signed in through these issuers is signed out. To enable what you trust, review muster \
             get issuers, and run muster fleet issuer apply -f FILE.",
        );
    }
    if !revoked.issuer.is_empty() {
        let (subject, issuer) = (plain(&revoked.subject), plain(&revoked.issuer));
        console.info(&format!(
            "All sign-ins of {subject} have ended. To prevent new ones, remove its access at issuer {issuer}."
        ));
    }
    show_certificates(&revoked.cluster_certificates, console)?;
    show_grants(&name, &revoked.grants, console)
}

/// Prints in which clusters the revoked users' kubectl certificates still work.
fn show_certificates(live: &[LiveCertificate], console: &mut Console) -> Result<(), Failure> {
    for LiveCertificate { user, cluster, not_after, unbound } in live {
        if *unbound {
            console.data(&plain(&format!("kubectl of {user} has lost its role in cluster {cluster}")))?;
            continue;
        }
        let left = not_after.as_ref().map_or(0, |end| end.seconds.saturating_sub(console.now().as_second()));
        let (left, end) = (span(u64::try_from(left).unwrap_or_default()), format_timestamp(not_after.as_ref()));
        console
            .data(&plain(&format!("kubectl of {user} may still work in cluster {cluster} for {left}, until {end}")))?;
    }
    if live.iter().any(|it| !it.unbound) {
        console.info(&format!(
            "Muster keeps trying to update the role bindings. To lock all its users out of a cluster until then: \
             kubectl delete clusterrolebinding {} {}",
            VIEWERS.name, ADMINISTRATORS.name
        ));
    }
    Ok(())
}

fn grant_name(Grant { kind, id, .. }: &Grant) -> String {
    plain(&if matches!(kind.as_str(), "backups" | "tokens") { format!("{kind}: {id}") } else { format!("{kind}/{id}") })
}

/// Lists `grants` with their creators and fixes.
pub(super) fn grant_table(grants: &[Grant]) -> Table {
    let mut table = Table::new(["STILL VALID", "CREATED BY", "FIX"]);
    for grant in grants {
        table.row([grant_name(grant), plain(&grant.created_by), plain(&grant.next)]);
    }
    table
}

fn show_grants(name: &str, grants: &[Grant], console: &mut Console) -> Result<(), Failure> {
    if grants.is_empty() {
        return Ok(());
    }
    console.table(&grant_table(grants))?;
    if grants.iter().any(|grant| grant.revocable) {
        console.next(&format!(
            "to revoke these users, tokens, join commands, issuers and rules: muster user revoke {name} --with-grants"
        ));
    }
    Ok(())
}
