"""A volume that each drain of a worker degrades. soak.sh gives the workers a health gate on its ConfigMap."""

import math
import time

from .kubernetes import Api, is_cordoned
from .lab import WORKERS

CONFIGMAPS = "/api/v1/namespaces/default/configmaps"
# Seconds for which the volume is degraded after a worker was cordoned.
REBUILD = 60
# Seconds for which Muster may act on a reading: 15, and the time until the cordon shows.
NOTICE = 25
# Seconds between two lists of the Nodes, beyond which a cordon may be old.
GAP = 5


def is_unprotected(name, now, cordoned_at, degraded_since):
    """Check whether a drain of `name` that begins `now` degrades a second replica, long after the first was reported."""
    has_other = any(other != name and now < at + REBUILD for other, at in cordoned_at.items())
    return has_other and now > degraded_since + NOTICE


class Volume:
    def __init__(self, world):
        self.world, self.api = world, Api(world.lab)
        self.cordoned_at, self.schedulable, self.listed_at = {}, set(), 0
        # Since when the API has shown the volume as degraded.
        self.degraded_since = math.inf

    def reconcile(self):
        world, now = self.world, time.time()
        nodes = {name: node for name, node in self.api.nodes().items() if name in WORKERS}
        # A restore brings back old cordons and an old ConfigMap.
        is_observed = time.time() < self.listed_at + GAP and world.ledger.restored is None
        for name in (name for name, node in nodes.items() if is_cordoned(node) and name in self.schedulable):
            if is_observed and not world.is_excused(name) and is_unprotected(name, now, self.cordoned_at, self.degraded_since):
                world.violate("health gate", f"{name} was drained while the volume was degraded")
            self.cordoned_at[name] = now
        self.schedulable, self.listed_at = {name for name, node in nodes.items() if not is_cordoned(node)}, now
        self.report(any(now < at + REBUILD for at in self.cordoned_at.values()))

    def report(self, is_degraded):
        wanted = {"metadata": {"name": "volume", "labels": {"robustness": "degraded" if is_degraded else "healthy"}}}
        stored = self.api.get(f"{CONFIGMAPS}/volume")
        if stored is None or stored["metadata"]["labels"] != wanted["metadata"]["labels"]:
            self.degraded_since = math.inf
            self.api.send(*(("PUT", f"{CONFIGMAPS}/volume") if stored else ("POST", CONFIGMAPS)), wanted)
        self.degraded_since = min(self.degraded_since, time.time()) if is_degraded else math.inf


def start(world):
    world.repeat(1, Volume(world).reconcile)
