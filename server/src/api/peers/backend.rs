//! Implements the peer service's [`Backend`] for this server.

use std::io;

use futures_util::future::BoxFuture;
use muster_state::{Bytes, record::AuditRecord};

use crate::{artifacts, audit::log, etcd_backup};
use crate::{
    context::{Server, files::Traffic},
    peers::{
        backend::{Backend, FileRequest, ServerInfo, SignError},
        leader::{Progress, has_known_leader},
    },
    store::MembershipError,
};

impl Backend for Server {
    fn approval_status(&self, id: u64) -> ServerInfo {
        let member = self.store.status().members.get(&id).map(|member| member.voter);
        self.store.read(|state| {
            let (removed, generation) = match state.servers.get(&id) {
                Some(server) => (server.approval_status.is_removed(), server.generation),
                // The id was assigned but has no record, so the server was removed and its record
                // has been pruned.
                None => (member.is_none() && id <= state.last_server, 0),
            };
            let (votes, state_version) = (member.unwrap_or_default(), state.version);
            ServerInfo { member: member.is_some(), votes, removed, generation, state_version }
        })
    }

    fn has_known_leader(&self) -> bool {
        has_known_leader(&self.store.status())
    }

    fn progress(&self) -> Result<Progress, Option<u64>> {
        let status = self.store.status();
        Progress::from_status(&status).ok_or(status.leader)
    }

    fn request_leader_transfer(&self, to: u64) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(async move { self.store.transfer_leadership(to).await })
    }

    fn audit_records(&self, after: u64) -> BoxFuture<'_, io::Result<Vec<AuditRecord>>> {
        Box::pin(async move { log::after(self, after).await })
    }

    fn read_file(&self, from: u64, request: FileRequest) -> BoxFuture<'_, Result<Bytes, SignError>> {
        Box::pin(async move {
            let chunk = match request {
                FileRequest::EtcdSnapshot { id, offset } => etcd_backup::read_for(self, from, id, offset).await,
                FileRequest::Artifact { sha256, offset } => artifacts::read_for_peer(self, &sha256, offset).await,
            }?;
            self.bandwidth.acquire(Traffic::Recovery, chunk.0.len()).await;
            Ok(chunk)
        })
    }
}
