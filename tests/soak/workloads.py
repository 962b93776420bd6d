"""Clients that notice harm. The Pods are in tests/lab/features/soak/workloads.yaml."""

import base64
import collections
import itertools
import pathlib
import random
import time

from .kubernetes import Api, Refused
from .lab import CONTROL_PLANES, NODES, Unknown

NAMESPACE = "soak"
COUNTERS = [f"counter-{number}" for number in range(4)]
CONFIGMAPS, SECRETS = (f"/api/v1/namespaces/{NAMESPACE}/{kind}" for kind in ("configmaps", "secrets"))
# Seconds for which a failed request of a probe Pod counts. With two endpoints, only some of its requests may fail.
FAILURE_AGE = 15


def read_counter(world, api, key):
    """Read a counter, and check that it includes every write that was acknowledged before."""
    floor = world.ledger.floor(key)
    counter = api.send("GET", f"{CONFIGMAPS}/{key}")
    value = int(counter["data"]["value"])
    if value < min(floor, world.ledger.floor(key)):
        world.violate("no lost write", f"{key} is {value}, but {floor} was acknowledged")
    return counter, value


def increment(world, api):
    """Increment a counter by compare-and-swap. Each value must be written at most once, which makes its history linearizable."""
    key = random.choice(COUNTERS)
    counter, value = read_counter(world, api, key)
    api.send("PUT", f"{CONFIGMAPS}/{key}", counter | {"data": {"value": str(value + 1)}})
    world.written_at = time.time()
    if not world.ledger.acknowledge(key, value + 1):
        world.violate("no lost write", f"two writers have set {key} to {value + 1}")


def start(world):
    for key in COUNTERS:
        Api(world.lab).send("POST", CONFIGMAPS, {"metadata": {"name": key}, "data": {"value": "0"}})
    for machine in CONTROL_PLANES:
        world.repeat(0.5, lambda api=Api(world.lab, [machine]): increment(world, api))

    api, numbers = Api(world.lab), itertools.count()

    def add_secret():
        name = f"secret-{next(numbers)}"
        api.send("POST", SECRETS, {"metadata": {"name": name}, "stringData": {"word": name}})
        world.ledger.add_secret(name)

    world.repeat(5, add_secret)


def check_secrets(world):
    expected = world.ledger.checkpoint().secrets
    try:
        stored = Api(world.lab).get(SECRETS)["items"]
    except Refused as error:
        if error.status == 500:
            world.violate("no lost write", f"the Secrets cannot be read: {error}")
        raise
    if lost := expected - {base64.b64decode(secret["data"]["word"]).decode() for secret in stored}:
        world.violate("no lost write", f"{len(lost)} acknowledged Secrets are gone, such as {min(lost)}")


def failing_probes(world, machine):
    """Return the probes that have recently failed in the machine's probe Pod: `dns`, `service` or both."""
    root = world.lab.root(machine)
    try:
        return [file.name for file in (root / "run/soak").iterdir() if time.time() - file.stat().st_mtime < FAILURE_AGE]
    except (OSError, TypeError):
        return []


def processes(root):
    """Return the cmdline file of each process of a machine. Early in its boot, it still has the host's /proc."""
    try:
        found = [] if (root / "proc").samefile("/proc") else list((root / "proc").glob("[0-9]*/cmdline"))
    except OSError:
        found = []
    return found


def duplicate_replicas(world):
    """Return the Pods of the StatefulSet whose process runs on several machines."""
    machines = collections.defaultdict(set)
    for machine in NODES:
        root = world.lab.root(machine)
        for process in processes(root) if root else []:
            try:
                words = pathlib.Path(process).read_bytes().split(b"\0")
            except OSError:
                continue
            if words[-3:-2] == [b"soak-replica"]:
                machines[words[-2].decode()].add(machine)
    return {name: sorted(found) for name, found in machines.items() if len(found) > 1}


def has_ready_endpoints(api):
    web = api.get(f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments/web")
    if web is None:
        raise Unknown("the Deployment is missing")
    return web["status"].get("readyReplicas", 0) > 0
