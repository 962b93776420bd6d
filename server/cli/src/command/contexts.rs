//! `muster context`: imports, lists and switches client contexts.

use std::path::Path;

use serde::Serialize;

use crate::client::Session;
use crate::common_args::Format;
use crate::console::{Console, Document, Items, Table, plain};
use crate::context;
use crate::context::args::ContextCommand;
use crate::exit::{Exit, Failure};

#[derive(Serialize)]
struct ContextItem {
    name: String,
    current: bool,
    /// The fleet ID from the context's client certificate. Empty, like `user`, if the certificate
    /// cannot be read.
    fleet: String,
    user: String,
    servers: Vec<String>,
}

/// Runs a context command on the configuration file at `path`, then prints the resulting contexts.
pub(crate) fn run(command: &ContextCommand, path: &Path, console: &mut Console) -> Result<Exit, Failure> {
    match command {
        ContextCommand::Add { name, directory, replace } => {
            let imported = context::in_directory(directory)?;
            Session::from_context(&imported, None)?;
            context::add(path, name, &imported, *replace)?;
            console.info(&format!("context/{name} added; remove {}, which still holds the key", directory.display()));
        }
        ContextCommand::Use { name } => context::make_current(path, name)?,
        ContextCommand::List => {}
    }
    let items: Vec<ContextItem> = context::all(path)?.into_iter().map(item).collect();
    match console.format {
        Format::Json | Format::Yaml => console.document(&Document::new("ContextList", &Items { items: &items }))?,
        Format::Name => items.iter().try_for_each(|item| console.data(&format!("context/{}", plain(&item.name))))?,
        Format::Table | Format::Wide => console.table(&table(&items))?,
    }
    if !items.iter().any(|item| item.current) {
        console
            .next("no context is current: pass --context NAME to each command, or choose one: muster context use NAME");
    }
    Ok(Exit::Done)
}

fn item((name, context, current): (String, context::Context, bool)) -> ContextItem {
    let who = context.user().map(|peer| (peer.spiffe.fleet().to_owned(), peer.spiffe.id().to_owned()));
    let (fleet, user) = who.unwrap_or_default();
    ContextItem { name, current, fleet, user, servers: context.all_servers() }
}

fn table(items: &[ContextItem]) -> Table {
    let mut table = Table::new(["NAME", "CURRENT", "USER", "FLEET", "SERVERS"]);
    for ContextItem { name, current, fleet, user, servers } in items {
        table.row([name.as_str(), if *current { "yes" } else { "" }, user, fleet, &servers.join(",")].map(plain));
    }
    table
}
