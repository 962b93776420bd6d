//! A model Raft group that executes planned steps without a log or network. It uses the real state,
//! and a status as a leader would see it.

use std::collections::{BTreeMap, BTreeSet};

use muster_secrets::seal::SealKey;
use muster_state::{
    Bytes, Digest, Sealed, State, TypedCommand,
    command::{
        ApproveServer, CreateServerToken, DistributeDataKeys, EndEpoch, PromoteServer, RecordServer, RemoveServer,
        RequestServer, ResealSecrets, Resealed, StartEpoch,
    },
    record::{SealedSecret, ServerStatus, ServerUrls},
    version,
};
use sha2::{Digest as _, Sha256};

use super::super::{MembershipStep, View, plan};
use crate::fleet::create;
use crate::{
    servers::remove::VOTER_UNREACHABLE_AFTER_MS,
    store::{
        Status,
        testing::{mk_member, mk_status},
    },
};

const NOW_MS: u64 = 1_795_305_600_000;

pub(super) struct World {
    pub(super) state: State,
    pub(super) status: Status,
    pub(super) caught_up: BTreeSet<u64>,
    pub(super) certified: BTreeSet<u64>,
    pub(super) has_keys: bool,
    silent: BTreeSet<u64>,
}

fn digest(server: u64) -> Digest {
    Digest([u8::try_from(server % 251).unwrap(); 32])
}

fn address(server: u64) -> String {
    format!("10.0.0.{server}:9446")
}

impl World {
    /// Creates a fleet whose first server has not registered yet.
    pub(super) fn unregistered() -> Self {
        let mut state = State::default();
        let key = SealKey::from_bytes(&[7; 32]).unwrap();
        state.apply_command(NOW_MS, create::build(&key, 1, NOW_MS).unwrap()).unwrap();
        let status = mk_status(1, [mk_member(1, true, None, Some(0))]);
        let (caught_up, certified, silent) = Default::default();
        Self { state, status, caught_up, certified, has_keys: true, silent }
    }

    /// Creates a fleet in which server 1 is the leader and only member.
    pub(super) fn founded() -> Self {
        let mut world = Self::unregistered();
        world.register(1);
        world
    }

    /// Creates a fleet with server 1 as the leader and the given learners.
    pub(super) fn of_learners<const N: usize>(ids: [u64; N]) -> Self {
        let mut world = Self::founded();
        ids.into_iter().for_each(|id| world.joined(id));
        world
    }

    /// Creates a fleet of voters that all hold the data keys. `ids` must start with 1, the leader.
    pub(super) fn of_voters<const N: usize>(ids: [u64; N]) -> Self {
        let mut world = Self::founded();
        for id in ids.into_iter().skip(1) {
            world.joined(id);
            world.done(PromoteServer { server: id });
            world.take(&MembershipStep::DistributeDataKeys(id));
        }
        world.take(&MembershipStep::ChangeVoters(ids.into_iter().collect()));
        world
    }

    pub(super) fn plan(&self) -> Vec<MembershipStep> {
        let Self { state, status, caught_up, certified, has_keys, .. } = self;
        plan(View { state, status, caught_up, certified, has_keys: *has_keys })
    }

    /// Plans and runs steps until nothing is left to do.
    #[track_caller]
    pub(super) fn run(&mut self) {
        for _ in 0..100 {
            let steps = self.plan();
            if steps.is_empty() {
                return;
            }
            steps.iter().for_each(|step| self.take(step));
        }
        panic!("the plan does not converge: {:?}", self.plan());
    }

    #[track_caller]
    pub(super) fn done<V: TypedCommand>(&mut self, command: V) -> V::Reply {
        self.state.apply_command(NOW_MS, command).unwrap()
    }

    pub(super) fn register(&mut self, server: u64) {
        let generation = self.state.servers.get(&server).map_or(1, |record| record.generation + 1);
        let address = address(server);
        self.record(server, address, generation);
    }

    pub(super) fn moved(&mut self, server: u64, address: &str) {
        let generation = self.state.servers[&server].generation;
        self.record(server, address.into(), generation);
    }

    fn record(&mut self, server: u64, address: String, generation: u64) {
        let sealing_key = Bytes(vec![1; 32]);
        let (urls, version, knows) = (ServerUrls::default(), "0.2.0".into(), version::newest());
        self.done(RecordServer { server, key: digest(server), sealing_key, address, urls, version, knows, generation });
    }

    /// Submits a join request. `server` must be the next unused id.
    pub(super) fn applicant(&mut self, server: u64) {
        let token = format!("t{server}");
        self.done(CreateServerToken { id: token.as_str().into(), key_sha256: digest(server), ttl_ms: 1_000 });
        let requested = self.done(RequestServer {
            token: Some((token.as_str().into(), digest(server))),
            key: digest(server),
            csr: Bytes(vec![1]),
            sealing_key: Bytes(vec![1; 32]),
            address: address(server),
            urls: ServerUrls::default(),
            version: "0.2.0".into(),
            knows: version::newest(),
            from: String::new(),
        });
        assert_eq!(requested.server, server);
    }

    pub(super) fn approve(&mut self, server: u64) {
        self.done(ApproveServer { server, fingerprint: digest(server) });
    }

    pub(super) fn approved(&mut self, server: u64) {
        self.applicant(server);
        self.approve(server);
    }

    /// Adds a learner that has been approved and has started.
    pub(super) fn joined(&mut self, server: u64) {
        self.approved(server);
        self.take(&MembershipStep::AddLearner { server, address: address(server) });
        self.register(server);
    }

    pub(super) fn keep_up(&mut self, server: u64) {
        self.caught_up.insert(server);
    }

    pub(super) fn lag(&mut self, server: u64, entries: u64) {
        self.status.members.get_mut(&server).unwrap().lag_entries = Some(entries);
    }

    pub(super) fn fall_silent(&mut self, server: u64) {
        self.silent.insert(server);
        self.caught_up.remove(&server);
        self.see();
    }

    pub(super) fn answer(&mut self, server: u64) {
        self.silent.remove(&server);
        self.see();
    }

    pub(super) fn members(&self) -> Vec<u64> {
        self.status.members.keys().copied().collect()
    }

    /// Updates the leader's view of the other servers' lag and responsiveness.
    fn see(&mut self) {
        let leader = self.status.id;
        for (id, member) in &mut self.status.members {
            let silent = self.silent.contains(id) && *id != leader;
            member.last_contact_age_ms = Some(if silent { 2 * VOTER_UNREACHABLE_AFTER_MS } else { 10 });
            member.lag_entries = if *id == leader { None } else { member.lag_entries.or(Some(0)) };
        }
        let members = &self.status.members;
        self.caught_up.retain(|id| members.contains_key(id));
    }

    fn voters(&self) -> BTreeSet<u64> {
        self.status.voters().collect()
    }

    /// Runs a step as Raft and the state store would. A step that they would reject changes
    /// nothing.
    pub(super) fn take(&mut self, step: &MembershipStep) {
        match step {
            MembershipStep::FinishJoint => self.status.joint = false,
            MembershipStep::TransferLeadership { to } => self.transfer_leadership(*to),
            MembershipStep::AddLearner { server, address } => {
                let (id, mut member) = mk_member(*server, false, Some(0), Some(10));
                member.peer.address.clone_from(address);
                self.status.members.entry(id).or_insert(member);
            }
            MembershipStep::SetAddress { server, address } => {
                let member = self.status.members.get_mut(server);
                member.into_iter().for_each(|member| member.peer.address.clone_from(address));
            }
            MembershipStep::ChangeVoters(voters) => self.change_voters(voters),
            MembershipStep::RemoveMember(server) => {
                if self.status.members.get(server).is_some_and(|member| !member.voter) {
                    self.status.members.remove(server);
                }
            }
            MembershipStep::DistributeDataKeys(server) => {
                let epochs = self.state.fleet.iter().flat_map(|fleet| fleet.epochs.keys());
                let keys: BTreeMap<u32, Bytes> = epochs.map(|epoch| (*epoch, Bytes(vec![2]))).collect();
                let _ = self.state.apply_command(NOW_MS, DistributeDataKeys { server: *server, keys });
                // With the data keys, the server issues itself a voter's certificate.
                self.certified.insert(*server);
            }
            MembershipStep::ResealSecrets => {
                let epoch = self.state.fleet.as_ref().map_or(0, |fleet| fleet.epoch);
                let old = self.state.secrets().filter(|(_, secret)| secret.sealed.epoch < epoch);
                let resealed = old.map(|(name, secret)| Resealed {
                    name,
                    seen: Digest(Sha256::digest(&secret.sealed.bytes.0).into()),
                    secret: SealedSecret { sealed: Sealed { epoch, ..secret.sealed.clone() }, ..secret.clone() },
                });
                let secrets = resealed.collect();
                let _ = self.state.apply_command(NOW_MS, ResealSecrets { secrets });
            }
            MembershipStep::EndEpoch(epoch) => drop(self.state.apply_command(NOW_MS, EndEpoch { epoch: *epoch })),
            MembershipStep::StartEpoch => {
                let epoch = self.state.fleet.as_ref().unwrap().epoch + 1;
                let holders = self.state.epoch_holders();
                // The real operation makes the same check.
                if !holders.contains(&self.status.id) {
                    return;
                }
                let keys = holders.into_iter().map(|id| (id, Bytes(vec![2]))).collect();
                let _ = self.state.apply_command(NOW_MS, StartEpoch { epoch, keys });
            }
        }
        self.see();
    }

    fn transfer_leadership(&mut self, to: u64) {
        if self.voters().contains(&to) && !self.silent.contains(&to) {
            (self.status.id, self.status.leader) = (to, Some(to));
            self.caught_up.clear();
        }
    }

    /// Replaces the voters. Like openraft, rejects a voter that is not yet a member.
    fn change_voters(&mut self, voters: &BTreeSet<u64>) {
        if voters.iter().all(|id| self.status.members.contains_key(id)) {
            for (id, member) in &mut self.status.members {
                member.voter = voters.contains(id);
            }
        }
    }

    fn answering(&self, voters: &BTreeSet<u64>) -> usize {
        voters.iter().filter(|id| !self.silent.contains(id) || **id == self.status.id).count()
    }

    /// Runs a planned, possibly stale, step and checks the invariants of every step.
    #[track_caller]
    pub(super) fn take_checked(&mut self, step: &MembershipStep) {
        let epoch = self.state.fleet.as_ref().unwrap().epoch;
        self.take(step);
        if self.state.fleet.as_ref().unwrap().epoch > epoch {
            assert!(!self.is_removed(self.status.id), "a leader that has to leave made a data key");
        }
    }

    fn is_removed(&self, id: u64) -> bool {
        self.state.servers.get(&id).is_some_and(|record| record.approval_status.is_removed())
    }

    /// Checks that there is a voter, and that every Raft voter is recorded as a voter or as
    /// removed.
    #[track_caller]
    pub(super) fn check(&self) {
        assert!(!self.voters().is_empty());
        for id in self.voters().into_iter().filter(|id| !self.is_removed(*id)) {
            let approval_status = self.state.servers[&id].approval_status;
            assert_eq!(approval_status, ServerStatus::Voter, "server {id} votes as a {approval_status}");
        }
    }

    /// Makes every server responsive and up to date.
    pub(super) fn heal(&mut self) {
        self.silent.clear();
        self.status.joint = false;
        self.see();
        // A few seconds of observation would give this result.
        self.caught_up = self.status.members.keys().copied().collect();
    }

    #[track_caller]
    pub(super) fn check_settled(&mut self) {
        // New members also catch up eventually.
        self.heal();
        self.run();
        let wanted = |approval_status| {
            self.state.servers_with_approval_status(approval_status).map(|record| record.id).collect::<BTreeSet<_>>()
        };
        let (voters, learners) = (wanted(ServerStatus::Voter), wanted(ServerStatus::Learner));
        assert_eq!(self.voters(), voters);
        assert_eq!(self.members().into_iter().collect::<BTreeSet<_>>(), voters.union(&learners).copied().collect());
        assert!(voters.iter().all(|id| self.state.holds_data_keys(*id)), "a voter lacks the data keys");
        assert!(!self.state.is_epoch_due());
        assert!(!self.status.joint);
    }

    /// Applies one user command, server failure or network event, chosen by `what` and `which`.
    #[track_caller]
    pub(super) fn action(&mut self, what: u8, which: u8) {
        let pick = |ids: Vec<u64>| ids.get(usize::from(which) % ids.len().max(1)).copied();
        let server = pick(self.state.servers.keys().copied().collect()).unwrap_or(1);
        let before = (self.voters(), self.answering(&self.voters()));
        match what {
            0 if self.state.servers.len() < 9 => self.approved(self.state.last_server + 1),
            1 | 2 => drop(self.state.apply_command(NOW_MS, PromoteServer { server })),
            3 => drop(self.state.apply_command(NOW_MS, RemoveServer { server, force: false, reason: String::new() })),
            4 | 5 => self.caught_up.extend(self.status.members.keys()),
            // Silence at most a minority; without a quorum nothing could be planned.
            6 if 2 * (before.0.len() - before.1 + 1) < before.0.len() => self.fall_silent(server),
            7 => self.answer(server),
            8 => self.transfer_leadership(server),
            9 => self.status.joint = true,
            10 => self.caught_up.clear(),
            _ => {}
        }
        self.see();
    }
}
