//! `muster fleet seal`: shows and rotates the keys that encrypt the fleet's stored secrets.

use muster_proto::admin::v1::{GetSealRequest, RotateDataKeyRequest, Seal};

use crate::args::SealCommand;
use crate::client::{Session, request_id};
use crate::console::{Console, Document, Table};
use crate::exit::{Exit, Failure};

pub(crate) async fn run(command: SealCommand, session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    match command {
        SealCommand::Status => {
            let seal = session.call(async |client| client.fleet().get_seal(GetSealRequest {}).await).await?;
            show(&seal, console)?;
        }
        SealCommand::Rotate => {
            let request = RotateDataKeyRequest { request_id: request_id() };
            let seal = session.call(async |client| client.fleet().rotate_data_key(request.clone()).await).await?;
            show(&seal, console)?;
            console.next("muster fleet seal status shows when all secrets use the new key");
        }
    }
    Ok(Exit::Done)
}

fn show(seal: &Seal, console: &mut Console) -> Result<(), Failure> {
    if !console.is_human_readable() {
        return console.document(&Document::new("Seal", seal));
    }
    let mut table = Table::new(["DATA KEY", "STATE", "SECRETS", "SERVERS"]);
    for key in &seal.data_keys {
        let state = if key.number == seal.data_key { "in use" } else { "ending" };
        let servers: Vec<String> = key.servers.iter().map(ToString::to_string).collect();
        table.row([key.number.to_string(), state.to_owned(), key.secrets.to_string(), servers.join(",")]);
    }
    console.table(&table)
}
