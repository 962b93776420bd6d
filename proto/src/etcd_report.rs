//! Converts etcd's responses into the types of [`muster_model::etcd`].

use muster_model::claim::word;
use muster_model::etcd::{MemberReport, MemberStatus};

use crate::etcd::{Member, StatusResponse};

impl StatusResponse {
    /// Returns the ID of the responding member.
    #[must_use]
    pub fn member_id(&self) -> Option<u64> {
        Some(self.header?.member_id)
    }
}

impl Member {
    /// Combines an entry of etcd's member list with that member's status. The status is ignored if
    /// a different member returned it, which can happen when an address is reused.
    #[must_use]
    pub fn into_report(self, status: Option<&StatusResponse>) -> MemberReport {
        let status = status.filter(|status| status.member_id() == Some(self.id)).map(|status| MemberStatus {
            version: word(&status.version),
            has_leader: status.leader != 0,
            is_leader: status.leader == self.id,
            // Alarms have the form `memberID:1 alarm:NOSPACE `.
            alarms: status.errors.iter().filter_map(|it| Some(word(it.split_once("alarm:")?.1.trim()))).collect(),
            db_bytes: status.db_size.try_into().unwrap_or_default(),
            used_bytes: status.db_size_in_use.try_into().unwrap_or_default(),
            quota_bytes: status.db_size_quota.try_into().unwrap_or_default(),
            cluster_id: status.header.map(|header| format!("{:x}", header.cluster_id)).unwrap_or_default(),
        });
        let id = format!("{:x}", self.id);
        let (name, peer_urls, learner) = (self.name, self.peer_ur_ls, self.is_learner);
        MemberReport { id, name, peer_urls, learner, status, outage: String::new() }
    }
}
