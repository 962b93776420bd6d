"""Reach the lab as a user reaches a site: through Muster's CLI, root on the machines, and their power switches."""

import contextlib
import dataclasses
import json
import os
import pathlib
import socket
import subprocess

MACHINES = pathlib.Path("/run/muster-lab")
CLUSTER = "lab"
CONTROL_PLANES = ["n1", "n2", "n3"]
WORKERS = ["n4", "n5", "n6"]
NODES = CONTROL_PLANES + WORKERS
POOLS = {"cp": CONTROL_PLANES, "worker": WORKERS}
# The exit code of a process that `timeout --signal KILL` has ended.
KILLED = 137
NOT_FOUND = 127
# Muster's exit codes if the server has refused a request, and if no server has answered.
REFUSED, NO_SERVER = 3, 5


class Unknown(Exception):
    """The lab or the cluster gave no answer, which proves nothing."""


@dataclasses.dataclass
class Result:
    code: int
    stdout: str
    stderr: str


@dataclasses.dataclass(frozen=True)
class PowerChange:
    """A request that a machine's BMC has received."""

    time: float
    machine: str
    state: str


def address(machine):
    number = int(machine[1])
    return f"192.0.2.{10 + number if machine[0] == 'n' else number + 1}"


def accepts(machine, port):
    with contextlib.suppress(OSError), socket.create_connection((address(machine), port), timeout=1):
        return True
    return False


class Lab:
    """The machines that soak.sh has started. `work` is its directory, which the servers' hosts also mount."""

    def __init__(self, work, servers):
        self.work, self.servers = work, servers

    def call(self, function, *arguments, check=True):
        """Run a shell function of soak.sh. Raise Unknown if it fails and `check` is set."""
        command = ["bash", "-euo", "pipefail", "-c", '. "$0"; "$@"', self.work / "functions.sh", function, *map(str, arguments)]
        return self.run(command, check)

    def on(self, machine, script, check=True):
        """Run a shell script as root on a machine."""
        return self.run([os.environ["NODE_SH"], "exec", machine, "sh", "-c", script], check)

    def muster(self, *arguments, limit=60):
        """Run the CLI on s1, and kill it after `limit` seconds."""
        command = [os.environ["NODE_SH"], "exec", "s1", "timeout", "--signal", "KILL", str(limit), "muster", *map(str, arguments)]
        result = self.run(command, check=False)
        # A restore of the fleet installs s1 anew, and with it the CLI.
        if "machine s1 is not running" in result.stderr or result.code == NOT_FOUND:
            return dataclasses.replace(result, code=NO_SERVER)
        return dataclasses.replace(result, code=KILLED) if result.code < 0 else result

    def muster_json(self, *arguments):
        result = self.muster(*arguments, "-o", "json", limit=20)
        try:
            return json.loads(result.stdout)
        except ValueError:
            raise Unknown(result.stderr) from None

    def run(self, command, check):
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", check=False)
        if check and done.returncode:
            raise Unknown(f"{command[-3:]}: exit code {done.returncode}: {done.stderr[-500:]}")
        return Result(done.returncode, done.stdout, done.stderr)

    def root(self, machine):
        """Return the machine's root directory, or None if it is off."""
        try:
            parent = (MACHINES / machine / "pid").read_text().strip()
            return pathlib.Path("/proc", pathlib.Path(f"/proc/{parent}/task/{parent}/children").read_text().split()[0], "root")
        except (OSError, IndexError):
            return None

    def read(self, machine, path):
        try:
            return (self.root(machine) / path.lstrip("/")).read_text()
        except (OSError, TypeError) as error:
            raise Unknown(f"{machine}: {path}: {error}") from None

    def has_left(self, machine):
        """Check whether a simulated machine is known to be reset. Its agent's journal stands in for kubelet.conf."""
        with contextlib.suppress(Unknown):
            journal = json.loads(self.read(machine, "/var/lib/muster-agent/journal.json"))
            return not journal["joined"] or any((it["kind"], it["state"]) == ("Decommission", "succeeded") for it in journal["entries"])
        return False

    def power_changes(self):
        lines = (self.work / "power.log").read_text().split("\n")[:-1]
        return [PowerChange(float(time), machine, state) for time, machine, state in map(str.split, lines)]

    def switched_off(self):
        """Return the machines whose BMC keeps them off."""
        last = {change.machine: change.state for change in self.power_changes()}
        return {machine for machine, state in last.items() if state == "off"}
