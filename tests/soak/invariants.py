"""What must hold at all times. The rules are pure functions, and `Watcher` feeds them what it observes."""

import contextlib
import time

from . import kubernetes, workloads
from .kubernetes import Api
from .lab import CONTROL_PLANES, NODES, POOLS, Unknown, accepts

# Seconds that Muster has to notice a failed etcd member. A restart that it has begun by then is not its fault.
NOTICE = 45
# Seconds for which a pool may exceed its budget while one node is handed over to the next.
HANDOVER = 15
# Seconds for which a command, or a failure that has ended, justifies a fence.
FENCE_AGE = 60
# Seconds for which an outage may go unreported once all faults have ended.
UNREPORTED = 120


def endangered_quorum(down_since, taken):
    """Return the etcd member that Muster has stopped although another was down, if there is one.

    `down_since` maps each stopped member to the time at which it stopped, and `taken` has those that a fault took.
    """
    own = sorted(set(down_since) - taken, key=down_since.get)
    if len(own) > 1:
        return own[-1]
    return next((member for member in own if any(down_since[member] > since + NOTICE for since in down_since.values())), None)


def justify(change, reasons, is_failed):
    """Return the command that allows a power-off, or None. A fence also needs a machine that is still failed."""
    own = [it for it in reasons if it.machine == change.machine and it.time < change.time]
    return next((it for it in own if not it.is_fence or is_failed or change.time < it.time + FENCE_AGE), None)


class Watcher:
    def __init__(self, world):
        self.world, self.api = world, Api(world.lab)
        self.nodes = {}
        # The open span of each outage, by its lane and text.
        self.outages = {}
        self.power_changes_seen = len(world.lab.power_changes())

    def start(self):
        self.world.repeat(1, self.watch)
        if self.world.has_kubernetes:
            self.world.repeat(1, self.read_nodes)
            self.world.repeat(5, self.check_status)
            self.world.repeat(5, self.check_replicas)

    def track(self, lane, text, is_on):
        """Record an outage on the timeline. Return its start, or None if there is none."""
        if is_on and (lane, text) not in self.outages:
            self.outages[lane, text] = self.world.begin("outage", lane, text)
        elif not is_on and (lane, text) in self.outages:
            self.outages.pop((lane, text)).end = time.time()
        return self.outages[lane, text].start if is_on else None

    def read_nodes(self):
        asked = time.time()
        self.nodes = self.api.nodes()
        self.world.schedulable_at.update({name: asked for name, node in self.nodes.items() if not kubernetes.is_cordoned(node)})

    def watch(self):
        self.check_power()
        self.check_budgets()
        if self.world.has_kubernetes:
            self.check_quorum()

    def check_power(self):
        world = self.world
        changes = world.lab.power_changes()[self.power_changes_seen :]
        self.power_changes_seen += len(changes)
        for change in changes:
            world.log(f"the BMC of {change.machine} switches it {change.state}")
            if change.state == "off":
                # Muster needs up to a minute to see that a machine is back.
                if reason := justify(change, world.power_reasons, world.is_taken(change.machine, FENCE_AGE)):
                    world.power_reasons.remove(reason)
                    if reason.is_fence:
                        world.excused.add(change.machine)
                else:
                    world.violate("power", f"{change.machine} has lost its power without a current reason")

    def unavailability(self, machine, switched_off):
        if machine in switched_off or self.world.lab.root(machine) is None:
            return "off"
        if not self.world.has_kubernetes:
            return "no Node" if self.world.lab.has_left(machine) else None
        if not self.nodes:
            return None
        if machine not in self.nodes:
            return "no Node"
        return "cordoned" if kubernetes.is_cordoned(self.nodes[machine]) else None

    def check_budgets(self):
        world = self.world
        switched_off = world.lab.switched_off()
        for pool, machines in POOLS.items():
            states = {machine: self.unavailability(machine, switched_off) for machine in machines}
            for machine, state in states.items():
                for text in ("off", "no Node", "cordoned"):
                    self.track(machine, text, state == text)
            missing = {it: state for it, state in states.items() if state and not world.is_excused(it)}
            since = self.track("violations", f"{pool} exceeds its budget", len(missing) > 1)
            if since and time.time() > since + HANDOVER:
                world.violate("budget", f"maxUnavailable is 1, but {pool} lacks {missing}")

    def check_quorum(self):
        world = self.world
        down = {it: since for it in CONTROL_PLANES if (since := self.track(it, "etcd is down", not accepts(it, 2379)))}
        # Two members cannot keep a quorum while one restarts.
        has_three = not self.nodes or all(it in self.nodes for it in CONTROL_PLANES)
        member = endangered_quorum(down, set(filter(world.is_excused, down))) if has_three else None
        since = self.track("violations", "etcd's quorum is lost", member is not None and len(down) > 1)
        if since and time.time() > since + 2:
            world.violate("quorum", f"the etcd member on {member} was stopped, and {sorted(down)} are down")

    def check_replicas(self):
        duplicates = workloads.duplicate_replicas(self.world)
        since = self.track("violations", "a replica runs twice", bool(duplicates) and self.world.ledger.restored is None)
        if since:
            self.world.log(f"these Pods run on several machines: {duplicates}")
        if since and time.time() > since + 4:
            self.world.violate("one replica", f"these Pods run on several machines: {duplicates}")

    def check_status(self):
        world = self.world
        failing = [("cluster", "the API", time.time() > world.written_at + workloads.FAILURE_AGE)]
        has_endpoints = False
        with contextlib.suppress(Unknown):
            has_endpoints = workloads.has_ready_endpoints(Api(world.lab))
        for machine in NODES:
            probes = workloads.failing_probes(world, machine) if has_endpoints else []
            failing += [(machine, probe, probe in probes) for probe in ("dns", "service")]
        for lane, probe, is_failing in failing:
            since = self.track(lane, f"{probe} fails", is_failing)
            if since and time.time() > max(since, world.faults_ended()) + UNREPORTED:
                sentence = world.lab.muster_json("status").get("verdict", {}).get("sentence", "")
                if sentence.startswith("No problems"):
                    world.violate("honest status", f"{probe} has failed on {lane} for {UNREPORTED} s, but the status is: {sentence}")
