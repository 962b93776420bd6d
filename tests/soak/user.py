"""A user who knows no way out except the commands that `muster status -o json` prints."""

import contextlib
import os
import shlex
import time

from . import kubernetes, workloads
from .kubernetes import Api, Refused
from .lab import CLUSTER, CONTROL_PLANES, NODES, Unknown, accepts
from .operations import LOST_DISK, open_operations
from .world import eventually

# Seconds within which the cluster must be healthy after the faults have ended.
LIMIT = 900
# Seconds for which the user lets a problem solve itself, and then waits after each command.
PATIENCE = 20
# Seconds after which the user also acts on a notice.
NOTICE_PATIENCE = 100
# Seconds after which the user gives up a node or an operation.
LONG_PATIENCE = 240
READ_ONLY = {"describe", "doctor", "events", "get", "logs", "status", "wait"}
# The status shows this for a day, to prompt revocations that the test does not make.
ROLLBACK = "DataRolledBack"
LAST_RESORTS = {"cancel", "release", "release-lock", "remove", "replace", "restore", "skip", "uncordon"}


def is_useful(words):
    """Check whether a printed command changes something, and needs nothing filled in but the cluster file."""
    has_placeholder = any(word.isupper() and word != "FILE" for word in words)
    return words[0] in ("muster", "systemctl") and not READ_ONLY & set(words[1:3]) and not has_placeholder


class User:
    def __init__(self, world):
        self.world, self.lab = world, world.lab
        self.logged, self.first_seen, self.tried_at = set(), {}, {}
        self.problems = []

    def converge(self, is_busy):
        """Follow the status until the cluster is healthy, and no step `is_busy`. Fail the run if that takes too long."""
        deadline = time.time() + LIMIT
        with self.world.during("convergence", ["user"], "convergence"):
            while (defect := self.defect(is_busy)) and not self.world.violations:
                if time.time() > deadline:
                    printed = "; ".join(f"{it['what']}: {it.get('reason')}: {it.get('fix')}" for it in self.problems)
                    self.world.violate("convergence", f"{defect}, {LIMIT} s after the faults have ended. The status: {printed or 'no problem'}")
                with contextlib.suppress(Unknown):
                    self.follow_advice()
                time.sleep(3)

    def defect(self, is_busy):
        """Describe the first respect in which the cluster is not healthy, or return None."""
        try:
            status = self.lab.muster_json("status")
            self.problems = status.get("verdict", {}).get("problems", [])
            # A machine that shows new keys soon after its unattended approval is meant to be locked.
            expected = {f"{span.lane} is locked" for span in self.world.spans if span.text == LOST_DISK}
            for problem in (it for it in self.problems if it["kind"] == "Locked" and it["what"] not in expected):
                self.world.violate("no lock", f"there is no impostor, but {problem['what']}: {problem.get('reason')}")
            defect = self.reported_defect(is_busy()) or (self.world.has_kubernetes and self.observed_defect()) or self.failed_snapshot()
        except Unknown as error:
            defect = f"no answer: {error}"
        if defect and defect not in self.logged:
            self.logged.add(defect)
            self.world.log(f"not healthy: {defect}")
        return defect

    def reported_defect(self, is_busy):
        if urgent := [it["what"] for it in self.problems if it.get("severity") != "notice" and it["kind"] != ROLLBACK]:
            return urgent[0]
        if operations := open_operations(self.world):
            return f"{operations[0]['id']} ({operations[0]['type']}) is open: {operations[0].get('waits')}"
        if is_busy:
            return "a step has not ended"
        nodes = self.lab.muster_json("get", "nodes").get("items", [])
        if drained := [it["name"] for it in nodes if (it.get("maintenance") or {}).get("step") == "Drained"]:
            return f"{drained[0]} is drained"
        if off := [it for it in NODES if self.lab.root(it) is None]:
            return f"{off[0]} is off"
        ready = {it.get("name") for it in nodes if it["phase"] == "Ready"}
        return next((f"{it} has not joined" for it in NODES if it not in ready), None)

    def observed_defect(self):
        world, api = self.world, Api(self.lab)
        nodes = api.nodes()
        for name in NODES:
            if name not in nodes or not kubernetes.is_ready(nodes[name]) or kubernetes.is_cordoned(nodes[name]):
                return f"the Node {name} is missing, not Ready or cordoned"
            if probes := workloads.failing_probes(world, name):
                return f"the probes {probes} fail on {name}"
        for name in CONTROL_PLANES:
            if any(kubernetes.accepts_credentials(name, kubeconfig) for kubeconfig in world.retired):
                world.violate("retired credentials", f"the API server on {name} accepts an admin.conf from before a rotation")
            for key in workloads.COUNTERS:
                workloads.read_counter(world, Api(self.lab, [name]), key)
        workloads.check_secrets(world)
        return self.node_without_new_pod(api)

    def node_without_new_pod(self, api):
        pods, number = f"/api/v1/namespaces/{workloads.NAMESPACE}/pods", next(self.world.numbers)
        container = {"name": "new", "image": os.environ["TOOLS_IMAGE"], "command": ["sh", "-c", ":"]}
        for name in NODES:
            metadata = {"name": f"new-{number}-{name}", "labels": {"app": "new"}}
            api.send("POST", pods, {"metadata": metadata, "spec": {"nodeName": name, "restartPolicy": "Never", "containers": [container]}})

        def waiting():
            new = api.get(f"{pods}?labelSelector=app%3Dnew")["items"]
            return [pod["spec"]["nodeName"] for pod in new if pod["status"]["phase"] != "Succeeded"]

        try:
            return None if eventually(60, lambda: not waiting()) else f"no new Pod starts on {waiting()}"
        finally:
            with contextlib.suppress(Refused):
                api.send("DELETE", f"{pods}?labelSelector=app%3Dnew&gracePeriodSeconds=0")

    def failed_snapshot(self):
        result = self.lab.muster("cluster", "snapshot", "take", CLUSTER)
        return f"no snapshot can be taken: {result.stderr.strip()}" if result.code else None

    def follow_advice(self):
        """Run one printed command: of the first problem that has one, the command that was tried longest ago."""
        now = time.time()
        self.end_own_drains()
        # A problem that comes back is new, and justifies no last resort yet.
        current = {(problem["kind"], problem.get("subject")) for problem in self.problems}
        self.first_seen = {key: since for key, since in self.first_seen.items() if key in current}
        # The servers' administrator is still at work.
        for problem in [] if self.world.servers.locked() else self.problems:
            key = (problem["kind"], problem.get("subject"))
            age = now - self.first_seen.setdefault(key, now)
            patience = {"notice": NOTICE_PATIENCE, "decide": 0}.get(problem.get("severity"), PATIENCE)
            if age < patience or now < self.tried_at.get(key, 0) + PATIENCE:
                continue
            printed = [shlex.split(command) for step in problem.get("fix", []) for command in step.get("commands", [])]
            useful = [words for words in printed if is_useful(words) and self.is_justified(words, age)]
            if useful:
                words = min(useful, key=lambda it: self.tried_at.get(tuple(it), 0))
                self.run(words, problem)
                self.tried_at[key] = self.tried_at[tuple(words)] = time.time()
                return

    def end_own_drains(self):
        """Uncordon the nodes that the user has drained. The status cannot know that their maintenance is over."""
        for node in self.lab.muster_json("get", "nodes").get("items", []):
            if node.get("name") in self.world.drained and (node.get("maintenance") or {}).get("step") == "Drained":
                self.run(["muster", "node", "uncordon", node["name"]], {})

    def is_justified(self, words, age):
        """Check what the user would confirm with a command, and keep the last resorts for the last."""
        # The machine is back with a new disk, so its former system is off.
        if "--with" in words:
            return True
        if "--powered-off" in words and all(map(self.lab.root, NODES)):
            lost = {it.lane for it in self.world.spans if it.text == LOST_DISK and it.start > self.world.round_started}
            # Without --with, a replacement asks for a fingerprint.
            named = set(words[-1].split(",")) if "restore" in words else set(words) if "remove" in words else set()
            return bool(lost & named) and age > 3 * PATIENCE
        if words[1:3] == ["cluster", "restore"] and self.world.ledger.restored is None and self.world.has_kubernetes:
            return sum(accepts(it, 2379) for it in CONTROL_PLANES) < 2 and age > LONG_PATIENCE
        return age > LONG_PATIENCE or not LAST_RESORTS & set(words[1:4])

    def run(self, words, problem):
        if words[0] == "systemctl":
            names = {it["id"]: it.get("name") for it in self.lab.muster_json("get", "nodes").get("items", [])}
            for machine in filter(NODES.__contains__, map(names.get, problem.get("nodes", []))) if problem.get("nodes") else self.lab.servers:
                self.world.log(f"{machine}$ {shlex.join(words)}")
                self.lab.on(machine, shlex.join(words), check=False)
            return
        arguments = [self.lab.work / "cluster.yaml" if word == "FILE" else word for word in words[1:]]
        usage = self.lab.muster(*arguments, "--help").stdout
        if "remove" in words:
            self.world.excused.update(NODES)
        self.world.command(*arguments, *(flag for flag in ("--yes", "--no-wait") if flag in usage and flag not in words), limit=60, lane="user")
