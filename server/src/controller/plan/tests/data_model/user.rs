//! The operations of a history. Muster may refuse any of them.

use muster_cluster::{configuration::encryption::Key, maintenance::drain::DrainOptions};
use muster_state::{
    NewFleet,
    command::{
        ControlMaintenance, MaintainNodes, MaintenanceAction, NodeAction, RecordDisconnection, RecordServer,
        RecordSnapshotCopies, RestoreCluster, StartRollout, UpdateCluster,
    },
    record::{ServerUrls, StreamEnd},
    testing::mk_state,
    version,
};

use super::agent::STREAM;
use super::cluster::new_key;
use super::*;
use crate::maintenance::generations::{self, Observed};

/// A change to the file that the user last applied.
#[derive(Clone, Copy, Debug)]
pub(super) enum Edit {
    /// Lists a new key first.
    AddKey,
    /// Lists a new key last.
    AddReadKey,
    /// Removes the last key.
    RemoveKey,
    ApiServer,
    Kubelet,
    /// Returns to an earlier file.
    Revert(usize),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Op {
    Apply(Edit),
    /// Rolls out what is pending without applying a file, as `muster cluster upgrade` does.
    Roll,
    /// Writes every stored object again.
    Rewrite,
    Drain(usize),
    Uncordon(usize),
    Pause,
    Resume,
    Cancel,
    Snapshot,
    RestoreCluster(usize),
    /// Returns etcd to a snapshot that the API servers can read, without telling Muster.
    RestoreByHand(usize),
    Backup,
    RestoreFleet,
    Disconnect(usize),
    /// Connects all agents.
    Connect,
    Tick(u8),
    Settle,
}

/// Returns the item that is `age` places before the last, or the first if there are too few.
fn pick<T>(items: &[T], age: usize) -> Option<&T> {
    items.iter().rev().nth(age).or(items.first())
}

impl Model {
    pub(super) fn run_op(&mut self, op: Op) {
        let cluster = self.world.cluster.clone();
        match op {
            Op::Apply(edit) => {
                let file = self.edit(edit);
                _ = self.apply(&file);
            }
            Op::Roll => {
                if let Ok(Some(rollout)) = self.plan_rollout(self.cluster().clone(), &[]) {
                    self.propose(rollout);
                }
            }
            Op::Rewrite => {
                let key = self.machines.iter().find_map(Machine::write_key);
                key.into_iter().for_each(|key| self.data.objects = [key].into());
            }
            Op::Drain(at) => self.maintain_node(at, NodeAction::Drain),
            Op::Uncordon(at) => self.maintain_node(at, NodeAction::Uncordon),
            Op::Pause => _ = self.propose(ControlMaintenance { cluster, action: MaintenanceAction::Pause }),
            Op::Resume => _ = self.propose(ControlMaintenance { cluster, action: MaintenanceAction::Resume }),
            Op::Cancel => _ = self.propose(ControlMaintenance { cluster, action: MaintenanceAction::CancelRollout }),
            Op::Snapshot => {
                let taker = self.world.state.snapshot_taker(self.cluster()).map(|node| node.id.clone());
                taker.into_iter().for_each(|node| self.begin_snapshot(node));
                self.tick();
            }
            Op::RestoreCluster(at) => {
                let snapshot = pick(&self.cluster().snapshots.kept, at).map_or(0, |it| it.number);
                self.propose(RestoreCluster { cluster, snapshot, machines: Vec::new(), powered_off: BTreeSet::new() });
            }
            Op::RestoreByHand(at) => self.restore_by_hand(at),
            // The model has no agent that notices whether its machine has joined.
            Op::Backup | Op::RestoreFleet if !self.has_all_members() => {}
            Op::Backup => self.backup = Some((self.world.state.clone(), self.accepted.clone())),
            Op::RestoreFleet => self.restore_fleet(),
            Op::Disconnect(at) => {
                let node = self.machines[at].id.clone();
                self.machines[at].is_connected = false;
                self.world.attached.remove(&node);
                self.propose(RecordDisconnection { node, stream: STREAM, how: StreamEnd::Silent });
            }
            Op::Connect => self.machines.iter_mut().for_each(|machine| machine.is_connected = true),
            Op::Tick(ticks) => (0..ticks).for_each(|_| self.tick()),
            Op::Settle => self.settle(),
        }
        self.check();
    }

    fn has_all_members(&self) -> bool {
        let has_joined = |it: &Machine| it.is_running && self.world.state.nodes[&it.id].has_joined();
        self.machines.iter().all(has_joined) && !self.cluster().is_restoring()
    }

    fn edit(&mut self, edit: Edit) -> ClusterFile {
        let (serial, last) = (self.next_serial(), self.files.last().unwrap());
        let keys = last.keys();
        match edit {
            Edit::AddKey => last.with_new_key(serial),
            Edit::AddReadKey => last.with_keys(&[keys, vec![new_key(serial)]].concat()),
            Edit::RemoveKey => last.with_keys(&keys[..keys.len().max(2) - 1]),
            Edit::ApiServer => ClusterFile { verbosity: serial.into(), ..last.clone() },
            Edit::Kubelet => ClusterFile { max_pods: serial.into(), ..last.clone() },
            Edit::Revert(at) => pick(&self.files, at).unwrap().clone(),
        }
    }

    /// Applies `file` in the steps of `crate::clusters::api::apply`.
    pub(super) fn apply(&mut self, file: &ClusterFile) -> Result<(), String> {
        let (state, cluster) = (&self.world.state, self.cluster());
        let mut spec = cluster.spec.clone();
        let contents = file.render(&mut spec);
        let observed = Observed::new(state, cluster, &spec);
        let next = generations::next(&self.sealer, (cluster, &observed), &spec, contents, false);
        let next = next.map_err(|error| error.to_string())?;
        let update = UpdateCluster::new(cluster.id.clone(), cluster.revision, spec);
        let mut update = UpdateCluster { generations: next.generations, ..update };
        let preview = update.preview(state).unwrap();
        if preview.initialised {
            update.rollout = self.plan_rollout(preview, &next.removed_keys)?;
        }
        self.world.state.apply_command(self.world.now_ms, update).map_err(|refusal| refusal.to_string())?;
        self.files.push(file.clone());
        self.accepted = file.clone();
        Ok(())
    }

    fn plan_rollout(&mut self, cluster: Cluster, removed: &[Key]) -> Result<Option<StartRollout>, String> {
        let request = StartRollout::automatic(&cluster);
        let is_running = request.is_running(&cluster);
        let plan = self.inspect_and_plan(cluster, &request, removed);
        if !plan.blockers.is_empty() {
            return Err(plan.blockers.join("; "));
        }
        Ok((!plan.unchanged || is_running).then_some(request))
    }

    fn maintain_node(&mut self, at: usize, action: NodeAction) {
        let nodes = [self.machines[at].id.clone()].into();
        self.propose(MaintainNodes { nodes, action, drain: DrainOptions::default(), now: false });
    }

    fn restore_by_hand(&mut self, at: usize) {
        let snapshot = pick(&self.cluster().snapshots.kept, at).map(|it| &self.snapshots[&it.key.id].0);
        // Nothing can protect data that is replaced in the seconds between a scan and the job that follows it.
        let is_quiet = self.cluster().maintenance.running().is_none() || self.cluster().maintenance.paused;
        let is_quiet = is_quiet && self.world.state.nodes.values().all(|node| node.open_jobs().next().is_none());
        let is_quiet = is_quiet && self.has_all_members();
        if let Some(data) = snapshot.filter(|data| is_quiet && self.machines.iter().all(|it| it.can_read(data))) {
            self.data.objects = data.objects.clone();
            self.world.now_ms += 60_000;
        }
    }

    /// Registers the fleet's only server, which stores every snapshot.
    pub(super) fn start_server(&mut self) {
        // The model has one data key, which a real restore would replace.
        self.world.state.fleet = mk_state().fleet;
        let url = |port: u16| vec![format!("https://192.0.2.1:{port}")];
        let server = RecordServer {
            server: 1,
            key: Digest([1; 32]),
            sealing_key: Bytes(vec![1; 32]),
            address: "192.0.2.1:9446".into(),
            urls: ServerUrls { enrolment: url(9443), nodes: url(9444), users: url(9445) },
            version: "0.1.0".into(),
            knows: version::newest(),
            generation: 1,
        };
        self.world.state.apply_command(self.world.now_ms, server).unwrap();
        let copies = self.snapshots.keys().map(|id| (id.clone(), true)).collect();
        self.propose(RecordSnapshotCopies { server: 1, copies });
    }

    fn restore_fleet(&mut self) {
        let Some((state, accepted)) = self.backup.clone() else { return };
        let (intermediates, keys, wrapped) = Default::default();
        let new = NewFleet { fleet: "new".into(), intermediates, keys, epoch: 2, wrapped, now_ms: self.world.now_ms };
        self.world.state = state.restore_as_new(new, |_, secret| Ok::<_, String>(secret.clone())).unwrap();
        self.world.attached.clear();
        self.accepted = accepted;
        self.start_server();
    }
}
