//! RPCs that show and rotate the data keys.

use muster_proto::admin::v1::{DataKey, GetSealRequest, RotateDataKeyRequest, Seal};
use muster_state::State;
use tonic::{Request, Response};

use crate::api::admin::{
    RpcResult,
    call::{read_mutation, read_request},
};
use crate::context::Server;
use crate::fleet::data_keys;

pub(crate) fn get(server: &Server, request: Request<GetSealRequest>) -> RpcResult<Seal> {
    let GetSealRequest {} = read_request(request)?;
    Ok(Response::new(server.store.read(render_seal)))
}

pub(crate) async fn rotate(server: &Server, request: Request<RotateDataKeyRequest>) -> RpcResult<Seal> {
    let (request, RotateDataKeyRequest { request_id: _ }) = read_mutation(server, request)?;
    data_keys::run(server, Some(request)).await?;
    Ok(Response::new(server.store.read(render_seal)))
}

/// Renders metadata about the data keys. The result never contains key material.
fn render_seal(state: &State) -> Seal {
    let Some(fleet) = &state.fleet else { return Seal::default() };
    let count = |epoch: u32| state.secrets().filter(|(_, secret)| secret.sealed.epoch == epoch).count() as u64;
    let data_keys = fleet.epochs.iter().map(|(epoch, copies)| DataKey {
        number: *epoch,
        secrets: count(*epoch),
        servers: copies.keys().copied().collect(),
    });
    Seal { data_key: fleet.epoch, data_keys: data_keys.collect() }
}
