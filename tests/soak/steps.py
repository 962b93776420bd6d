"""The registry of actions, and the steps that a seed makes of them."""

import dataclasses
import random
from collections.abc import Callable

from .lab import CONTROL_PLANES, NODES, WORKERS

ACTIONS = {}
# The number of seconds over which the steps of a round start, and their number, with and without Kubernetes.
ROUND = {"real": (200, 6), "fast": (90, 9)}
SERVERS = {"real": ["s1"], "fast": ["s1", "s2", "s3"]}
KILLED_SHARE = 1 / 3


@dataclasses.dataclass
class Step:
    """An action that starts `at` seconds into its round. A fault or a hold lasts for `seconds`."""

    at: int
    action: str
    targets: list[str]
    seconds: int
    # Selects among the action's variants.
    variant: int
    # The number of seconds after which the command is killed, if it is.
    kill_after: int | None = None

    def choose(self, options):
        return options[self.variant % len(options)]


@dataclasses.dataclass(frozen=True)
class Action:
    run: Callable
    targets: Callable
    weight: float
    # The kinds of operation that it starts, as docs/clusters/operations.md names them.
    kinds: tuple[str, ...]
    needs_kubernetes: bool
    # Whether it takes its targets away without asking Muster.
    is_fault: bool


def no_node(_):
    return []


def one_node(chance):
    return [chance.choice(NODES)]


def one_worker(chance):
    return [chance.choice(WORKERS)]


def one_control_plane(chance):
    return [chance.choice(CONTROL_PLANES)]


def some_nodes(chance):
    group = chance.choice([NODES, WORKERS, WORKERS, CONTROL_PLANES])
    return sorted(chance.sample(group, chance.choice([1, 1, 2, len(group)])))


def action(*, targets=no_node, weight=1, kinds=(), needs_kubernetes=False, is_fault=False):
    """Register a function of the world and a step under its name."""

    def register(function):
        ACTIONS[function.__name__.replace("_", "-")] = Action(function, targets, weight, tuple(kinds), needs_kubernetes, is_fault)
        return function

    return register


def generate_round(chance, mode):
    length, count = ROUND[mode]
    actions = {name: it for name, it in sorted(ACTIONS.items()) if mode == "real" or not it.needs_kubernetes}
    # Faults take the same control plane throughout a round, so they leave etcd its quorum.
    unlucky = chance.choice(CONTROL_PLANES)
    steps = []
    for name in chance.choices(list(actions), [it.weight for it in actions.values()], k=count):
        targets = actions[name].targets(chance)
        if actions[name].is_fault:
            targets = [unlucky if target in CONTROL_PLANES else target for target in targets]
        kill_after = chance.randint(1, 30) if chance.random() < KILLED_SHARE else None
        steps.append(Step(chance.randrange(length), name, targets, chance.randint(10, 180), chance.randrange(1000), kill_after))
    return sorted(steps, key=lambda step: step.at)


def generate(seed, mode, rounds):
    """Return a list of rounds, each a list of steps. The faults end and the cluster must converge after each round."""
    chance = random.Random(seed)
    return [generate_round(chance, mode) for _ in range(rounds)]
