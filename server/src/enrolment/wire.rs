//! Parses the signed requests with which machines and servers enrol, and builds the response for an
//! approved server.

pub mod token;

use muster_proto::enrolment::v1::{
    DeviceKeyProof, KnownServer, Proof, ServerAdmitted, ServerStatement, Statement, TokenProof,
};
use muster_state::{
    Bytes, State,
    record::{Certificate, Fleet, ServerUrls},
    version::Version,
};
use prost::Message as _;

use super::machine;
use super::proof::SignedJoinRequest;
use crate::servers::admit;

/// Converts an enrolment proof received from address `from`. Does not verify it.
pub fn proof(wire: Proof, from: &str) -> SignedJoinRequest {
    let Proof { statement, signature, token } = wire;
    let token =
        token.map(|TokenProof { id, public_key, signature }| muster_trust::TokenProof { id, public_key, signature });
    SignedJoinRequest { statement: Bytes(statement), signature: Bytes(signature), token, from: from.to_owned() }
}

/// Parses a server's signed request to join the fleet. Does not verify the signature.
pub fn parse_server(signed: &[u8]) -> Result<admit::Claims, String> {
    let Ok(ServerStatement {
        nonce,
        fleet,
        csr_der,
        sealing_public_key,
        peer_address,
        enrolment_urls,
        node_urls,
        user_urls,
        version,
        max_state_version,
    }) = ServerStatement::decode(signed)
    else {
        return Err("the server's signed join request is malformed".to_owned());
    };
    let urls = ServerUrls { enrolment: enrolment_urls, nodes: node_urls, users: user_urls };
    Ok(admit::Claims {
        nonce,
        fleet,
        csr_der,
        sealing_key: sealing_public_key,
        address: peer_address,
        urls,
        version,
        knows: Version(u8::try_from(max_state_version).unwrap_or(u8::MAX)),
    })
}

/// Builds the response that tells server `id` that its request to join the fleet was approved.
pub fn admitted(state: &State, fleet: &Fleet, id: u64, certificate: Certificate) -> ServerAdmitted {
    let others = state.servers.values().filter(|server| server.id != id && server.approval_status.is_member());
    let known = |server: &muster_state::record::ServerRecord| KnownServer {
        id: server.id,
        peer_address: server.address.clone(),
        enrolment_urls: server.urls.enrolment.clone(),
    };
    ServerAdmitted {
        server_id: id,
        fleet: fleet.id.to_string(),
        certificate_chain: certificate.chain.into_iter().map(|der| der.0).collect(),
        fleet_root: fleet.root.0.clone(),
        intermediates: fleet.intermediates.iter().map(|(role, der)| (role.clone(), der.0.clone())).collect(),
        servers: others.map(known).collect(),
    }
}

/// Parses a machine's signed enrolment request. Does not verify the signature.
pub fn parse_machine(signed: &[u8]) -> Result<machine::Claims, String> {
    let Ok(Statement { nonce, fleet, csr_der, sealing_public_key, facts, certificate, device_key }) =
        Statement::decode(signed)
    else {
        return Err("the machine's signed enrolment request is malformed".to_owned());
    };
    let facts = facts.unwrap_or_default().0.accepted()?;
    let (sealing_key, device_key) = (sealing_public_key, device_key.map(device_key_proof));
    Ok(machine::Claims { nonce, fleet, csr_der, sealing_key, facts, certificate, device_key })
}

/// Converts a device key proof from its protobuf form. Does not verify it.
pub fn device_key_proof(wire: DeviceKeyProof) -> muster_trust::device_key::DeviceKeyProof {
    let DeviceKeyProof { public_key, signature, in_firmware } = wire;
    muster_trust::device_key::DeviceKeyProof { public_key, signature, in_firmware }
}
