"""The registry of actions, and the steps that a seed makes of them."""

import collections
import dataclasses
import itertools
import random
from collections.abc import Callable

from .lab import CONTROL_PLANES, NODES, WORKERS

ACTIONS = {}
# The number of seconds over which the steps of a round start, and their number, with and without Kubernetes.
ROUND = {"real": (200, 7), "fast": (90, 12)}
SERVERS = {"real": ["s1"], "fast": ["s1", "s2", "s3"]}
KILLED_SHARE = 1 / 3
REPEATED_SHARE = 2 / 3
TRIAL_SHARE = 1 / 2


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
    # Whether the user runs the command again after it was killed or refused.
    is_repeated: bool = False
    # Whether the user tries the action on the first target, before running it on all.
    has_trial: bool = False

    def choose(self, options):
        return options[self.variant % len(options)]

    def run(self, world):
        if self.has_trial:
            ACTIONS[self.action].run(world, dataclasses.replace(self, targets=self.targets[:1], kill_after=None))
        ACTIONS[self.action].run(world, self)


@dataclasses.dataclass(frozen=True)
class Action:
    run: Callable
    targets: Callable
    weight: float
    # The kinds of operation that it starts, as docs/reference/operations.md names them.
    kinds: tuple[str, ...]
    needs_kubernetes: bool
    # Whether it takes its targets away without asking Muster.
    is_fault: bool
    # Whether it can succeed on one target first.
    allows_trial: bool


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
    return sorted(chance.sample(group, chance.choice([1, 2, 2, len(group)])))


def action(*, targets=no_node, weight=1, kinds=(), needs_kubernetes=False, is_fault=False, allows_trial=True):
    """Register a function of the world and a step under its name."""

    def register(function):
        ACTIONS[function.__name__.replace("_", "-")] = Action(function, targets, weight, tuple(kinds), needs_kubernetes, is_fault, allows_trial)
        return function

    return register


def deal(chance, mode):
    """Yield pairs of an action's name and a variant, as from a shuffled deck that holds each action as often as its weight says.

    Independent draws would leave a third of the actions out of a run of 45 minutes.
    """
    actions = {name: it for name, it in sorted(ACTIONS.items()) if mode == "real" or not it.needs_kubernetes}
    variants = collections.defaultdict(lambda: itertools.count(chance.randrange(1000)))
    while True:
        deck = [name for name, it in actions.items() for _ in range(int(it.weight + chance.random()))]
        chance.shuffle(deck)
        yield from ((name, next(variants[name])) for name in deck)


def generate_round(chance, mode, cards):
    length, count = ROUND[mode]
    # Faults take the same control plane throughout a round, so they leave etcd its quorum.
    unlucky = chance.choice(CONTROL_PLANES)
    steps = []
    for name, variant in itertools.islice(cards, count):
        targets = ACTIONS[name].targets(chance)
        if ACTIONS[name].is_fault:
            targets = [unlucky if target in CONTROL_PLANES else target for target in targets]
        step = Step(chance.randrange(length), name, targets, chance.randint(10, 180), variant)
        step.kill_after = chance.randint(1, 30) if chance.random() < KILLED_SHARE else None
        step.is_repeated = chance.random() < REPEATED_SHARE
        step.has_trial = ACTIONS[name].allows_trial and len(targets) > 1 and chance.random() < TRIAL_SHARE
        steps.append(step)
    return sorted(steps, key=lambda step: step.at)


def generate(seed, mode, rounds):
    """Return a list of rounds, each a list of steps. The faults end and the cluster must converge after each round."""
    chance = random.Random(seed)
    cards = deal(chance, mode)
    return [generate_round(chance, mode, cards) for _ in range(rounds)]
