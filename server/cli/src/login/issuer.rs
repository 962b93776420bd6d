//! `muster fleet issuer`: applies and deletes OpenID Connect issuers. Also lists them.

use std::path::PathBuf;

use clap::Subcommand;
use muster_proto::admin::v1::{
    AccessRule, ApplyIssuerRequest, DeleteIssuerRequest, Issuer, IssuerSpec, ListIssuersRequest,
};
use serde::Deserialize;

use crate::client::{Session, request_id};
use crate::common_args::{Format, GetArgs};
use crate::console::{Console, Document, Table, plain, read_file};
use crate::exit::{Exit, Failure};
use crate::show::resources;

const FILE_BYTES_MAX: u64 = 1 << 20;

/// Subcommands of `muster fleet issuer`.
#[derive(Debug, Subcommand)]
pub enum IssuerCommand {
    /// Create or replace an issuer; changing or removing a rule signs its users out
    Apply {
        /// Issuer file, or - for standard input
        #[arg(short, long, value_name = "FILE")]
        file: PathBuf,
        /// File with the OAuth client's secret, or - for standard input [default: keep the stored secret]
        #[arg(long, value_name = "FILE")]
        client_secret_file: Option<PathBuf>,
    },
    /// Delete an issuer, and sign its users out
    Delete {
        /// Issuer name
        name: String,
        /// Skip the confirmation prompt
        #[arg(short, long)]
        yes: bool,
    },
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct IssuerFile {
    api_version: String,
    kind: String,
    metadata: Metadata,
    spec: IssuerSpec,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Metadata {
    name: String,
}

fn parse(bytes: &[u8]) -> Result<IssuerFile, String> {
    // A snippet could show a secret that was put into the file by mistake.
    let options = serde_saphyr::options! { with_snippet: false };
    let file: IssuerFile = serde_saphyr::from_slice_with_options(bytes, options).map_err(|error| error.to_string())?;
    let is_issuer = file.api_version == "muster/v1" && file.kind == "Issuer";
    is_issuer.then_some(file).ok_or_else(|| "expected `apiVersion: muster/v1` and `kind: Issuer`".to_owned())
}

pub(crate) async fn run(command: IssuerCommand, session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    match command {
        IssuerCommand::Apply { file, client_secret_file } => {
            let invalid = |why| Failure::new(Exit::Invalid, plain(&format!("{}: {why}", file.display())));
            let IssuerFile { metadata: Metadata { name }, spec, .. } =
                parse(&read_file(&file, FILE_BYTES_MAX, console)?).map_err(invalid)?;
            let client_secret =
                client_secret_file.map(|path| super::read_secret(&path, console)).transpose()?.unwrap_or_default();
            let request = ApplyIssuerRequest { request_id: request_id(), name, spec: Some(spec), client_secret };
            let issuer = session.call(async |client| client.users().apply_issuer(request.clone()).await).await?;
            print_result(&issuer, &format!("applied; its tokens must have the audience {}", issuer.audience), console)?;
            print_login_command(&[issuer], session, console).await?;
        }
        IssuerCommand::Delete { name, yes } => {
            console.confirm(&format!("Delete issuer {}, and sign its users out?", plain(&name)), yes)?;
            let request = DeleteIssuerRequest { request_id: request_id(), name };
            let issuer = session.call(async |client| client.users().delete_issuer(request.clone()).await).await?;
            print_result(&issuer, "deleted", console)?;
        }
    }
    Ok(Exit::Done)
}

/// Prints the issuers that `args` selects with their rules, and the command that signs in.
pub(crate) async fn list(args: &GetArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let name = |issuer: &Issuer| plain(&format!("issuer/{}", issuer.name));
    let mut list = session.call(async |client| client.users().list_issuers(ListIssuersRequest {}).await).await?;
    list.items = resources::select(list.items, args, name)?;
    match console.format {
        Format::Json | Format::Yaml => return console.document(&Document::new("IssuerList", &list)),
        Format::Name => return list.items.iter().try_for_each(|issuer| console.data(&name(issuer))),
        Format::Table | Format::Wide if args.details => resources::print_details(&list.items, console)?,
        Format::Table | Format::Wide => console.table(&table(&list.items))?,
    }
    print_login_command(&list.items, session, console).await
}

fn print_result(issuer: &Issuer, outcome: &str, console: &mut Console) -> Result<(), Failure> {
    let name = plain(&format!("issuer/{}", issuer.name));
    console.print_result("Issuer", issuer, &name, &format!("{name} {}", plain(outcome)))
}

async fn print_login_command(issuers: &[Issuer], session: &Session, console: &mut Console) -> Result<(), Failure> {
    if issuers.is_empty() {
        console.next("muster fleet issuer apply -f FILE");
        return Ok(());
    }
    let status = session.status().await?;
    let has_people = issuers.iter().flat_map(|it| &it.spec).any(|spec| !spec.client_id.is_empty());
    let (addresses, option) = (status.enrolment_urls.join(","), if has_people { "" } else { " --token-file FILE" });
    console.next(&plain(&format!("muster login {addresses} --ca {}{option}", status.root_pin)));
    Ok(())
}

fn table(issuers: &[Issuer]) -> Table {
    let mut table = Table::new(["NAME", "URL", "AUDIENCE", "CLAIMS", "ROLE", "CLUSTERS"]);
    for Issuer { name, spec, audience, disabled_rules, .. } in issuers {
        let IssuerSpec { url, mut rules, .. } = spec.clone().unwrap_or_default();
        let disabled = |rule: &AccessRule| AccessRule { role: format!("{} (disabled)", rule.role), ..rule.clone() };
        rules.extend(disabled_rules.iter().map(disabled));
        rules.resize_with(rules.len().max(1), AccessRule::default);
        for AccessRule { claims, role, clusters, fleet } in rules {
            let claims: Vec<String> = claims.iter().map(|(name, value)| format!("{name}={value}")).collect();
            let clusters = if fleet { "all".to_owned() } else { clusters.join(",") };
            table.row([name, &url, audience, &claims.join(","), &role, &clusters].map(|cell| plain(cell)));
        }
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: &str = "apiVersion: muster/v1\nkind: Issuer\nmetadata: { name: ci }\nspec:\n";

    #[test]
    fn unquoted_claim_values_keep_their_text() {
        let file = parse(format!("{HEAD}  rules: [{{ claims: {{ a: 0120, b: true, c: no }} }}]").as_bytes()).unwrap();
        assert_eq!(file.spec.rules[0].claims.values().collect::<Vec<_>>(), ["0120", "true", "no"]);
    }

    #[test]
    fn unknown_field_is_named_without_its_value() {
        let error = parse(format!("{HEAD}  clientSecret: canary").as_bytes()).err().unwrap();
        assert!(error.contains("clientSecret") && !error.contains("canary"), "{error}");
    }
}
