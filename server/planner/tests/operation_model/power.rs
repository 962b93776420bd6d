//! The machines' BMCs, and the leader's work on them. It proposes the same commands as `muster_server::power`.

use muster_state::{
    command::{AdvancePower, Enrol, PowerAction, PowerEvent, RequestPower, SetBmc},
    maintenance::record::Purpose,
    power::{
        Position,
        record::{Bmc, PowerState, PowerStep, SystemIdentity},
    },
    testing::mk_enrol,
};

use super::invariants::PowerRequest;
use super::*;

impl Model {
    fn name_of(&self, at: usize) -> NodeName {
        NodeName::parse(&self.machines[at].name).unwrap()
    }

    /// Binds the machines' BMCs, and requests `action` for all of them with one command.
    pub(super) fn request_power(&mut self, machines: &[usize], action: PowerAction, urgency: Urgency) {
        let cluster = self.world.cluster.clone();
        for at in machines {
            let name = self.name_of(*at);
            let identity = SystemIdentity { uuid: self.machines[*at].facts().uuid, ..SystemIdentity::default() };
            let (address, system) = (name.to_string(), String::new());
            let bmc = Some(Bmc { address, system, certificate: Digest([0; 32]), identity, credentials: sealed() });
            self.propose(SetBmc { cluster: cluster.clone(), name, bmc });
        }
        let (names, now) = (machines.iter().map(|at| self.name_of(*at)).collect(), urgency == Urgency::Now);
        let command = RequestPower { now, trusts_boot_network: true, ..RequestPower::new(cluster, names, action) };
        let request = |at: &usize| {
            // Only a fence says that its node has failed even if nothing shows it.
            let is_seen = action == PowerAction::Fence
                || self.node(*at).is_some_and(|it| it.has_joined() && !it.counts_as_ready());
            let had_failed = is_seen && self.observation_lag == 0 && !self.machines[*at].is_ready();
            (*at, PowerRequest { action, urgency, at_ms: self.world.now_ms, had_failed })
        };
        let requests: Vec<(usize, PowerRequest)> = machines.iter().map(request).collect();
        self.request(command, |memory| {
            for (at, request) in requests {
                if action == PowerAction::Release {
                    memory.absent[at] = None;
                } else if action == PowerAction::Reinstall {
                    memory.nodes[at].requests.push((Purpose::Remove, urgency));
                    memory.nodes[at].is_removed_for_good = false;
                }
                memory.nodes[at].power = Some(request);
            }
        });
    }

    fn report_power(&mut self, at: usize, position: Option<Position>, event: PowerEvent) -> bool {
        self.propose(AdvancePower { cluster: self.world.cluster.clone(), name: self.name_of(at), position, event })
    }

    /// Does one request for each machine.
    pub(super) fn operate_bmcs(&mut self) {
        for at in 0..MACHINES {
            let (state, name, now_ms) = (&self.world.state, self.name_of(at), self.world.now_ms);
            let approved = state.node_named(&self.world.cluster, &name).map(|node| node.id.clone());
            let task = state.power_task(&self.world.cluster, &name);
            let task = task.and_then(|it| Some((it.position(), it.step()?, state.needs_bmc(it, now_ms))));
            let is_fenced = self.cluster().fence(&name).is_some_and(|it| it.ended.is_none());
            approved.into_iter().for_each(|id| self.machines[at].id = id);
            match task {
                Some((position, step, true)) => self.send_to_bmc(at, position, step),
                Some((position, step, _)) if step.uses_api() && self.world.api_is_up => {
                    self.report_power(at, Some(position), PowerEvent::Done);
                }
                _ if is_fenced => {
                    let state = if self.machines[at].is_off() { PowerState::Off } else { PowerState::On };
                    self.report_power(at, None, PowerEvent::Read(state, now_ms));
                }
                _ => {}
            }
        }
    }

    fn send_to_bmc(&mut self, at: usize, position: Position, step: PowerStep) {
        let is_off = self.machines[at].is_off();
        if self.observation_lag > 0 && self.world.state.may_hold_quorum(self.cluster(), &self.name_of(at)) {
            self.query_cluster();
        }
        if is_off == (step.leaves_machine() == PowerState::Off) {
            self.memory.nodes[at].boots_from_network |= step == PowerStep::NetworkBoot;
            self.report_power(at, Some(position), PowerEvent::Done);
        } else if step == PowerStep::NetworkBoot {
            self.report_power(at, Some(position), PowerEvent::Failed("it is on".to_owned()));
        } else if self.report_power(at, Some(position), PowerEvent::Send) {
            if is_off {
                self.power_on(at);
            } else {
                self.check_power_off(at);
                self.machines[at].lose_power();
            }
            self.report_power(at, Some(position), PowerEvent::Answered);
            self.observe();
        } else {
            // The leader repeats a refused request until the step times out.
            self.report_power(at, Some(position), PowerEvent::Failed("timed out".to_owned()));
        }
    }

    fn power_on(&mut self, at: usize) {
        let machine = &mut self.machines[at];
        machine.faults.remove(&Fault::PoweredOff);
        machine.booting = self.boot_ticks + 1;
        self.continue_boot(at);
    }

    /// Advances the boot of machine `at` by one tick. After a boot from the network, it enrols.
    pub(super) fn continue_boot(&mut self, at: usize) {
        let machine = &mut self.machines[at];
        let has_booted = machine.booting == 1;
        machine.booting = machine.booting.saturating_sub(1);
        let uses_network = has_booted && std::mem::take(&mut self.memory.nodes[at].boots_from_network);
        if uses_network && self.node(at).is_none() && !self.machines[at].faults.contains(&Fault::NoNetworkBoot) {
            self.memory.nodes[at] = Default::default();
            self.machines[at].runs_from_memory = true;
            let candidate = format!("booted-{}", self.next_serial());
            self.propose(Enrol { facts: self.machines[at].facts(), ..mk_enrol(&candidate, None) });
        }
    }
}
