"""What the test itself has done and seen. The invariants judge by this record, and never by Muster's."""

import collections
import contextlib
import copy
import dataclasses
import itertools
import math
import threading
import time

from .lab import KILLED, NODES, Unknown

# Seconds for which a machine still counts as taken after its fault has ended, while it boots and its Pods start.
RECOVERY = 120
# Seconds after which the user stops waiting for a command. Its operation continues.
PATIENCE = 600


@dataclasses.dataclass
class Span:
    """A bar of the timeline. `end` is infinite while it lasts."""

    kind: str
    lane: str
    text: str
    start: float
    end: float = math.inf


@dataclasses.dataclass
class PowerReason:
    """A command that allows one power-off of a machine."""

    machine: str
    time: float
    is_fence: bool


@dataclasses.dataclass
class Writes:
    """Acknowledged writes: the values of each counter, and the names of the Secrets."""

    counters: dict = dataclasses.field(default_factory=lambda: collections.defaultdict(set))
    secrets: set = dataclasses.field(default_factory=set)


class Ledger:
    """The writes that must survive."""

    def __init__(self):
        self.lock, self.writes = threading.Lock(), Writes()
        # The writes from before a snapshot that may be restored in this round. Only they must then survive.
        self.restored = None

    def floor(self, key):
        """Return the least value that a read of a counter may find if it starts now."""
        with self.lock:
            return max((self.restored or self.writes).counters[key], default=0)

    def acknowledge(self, key, value):
        """Record a compare-and-swap. Return False if another has written the same value."""
        with self.lock:
            is_first = value not in self.writes.counters[key]
            self.writes.counters[key].add(value)
            return is_first or self.restored is not None

    def add_secret(self, name):
        with self.lock:
            self.writes.secrets.add(name)

    def checkpoint(self):
        with self.lock:
            return copy.deepcopy(self.restored or self.writes)

    def end_round(self):
        with self.lock:
            self.writes, self.restored = self.restored or self.writes, None


class World:
    def __init__(self, lab, has_kubernetes):
        self.lab, self.has_kubernetes = lab, has_kubernetes
        self.started = self.round_started = self.written_at = time.time()
        # The machines that the user has given up in this round, by a removal or a fence.
        self.excused = set()
        # The nodes that the user has drained in this round.
        self.drained = set()
        self.spans, self.violations, self.power_reasons = [], [], []
        self.ledger = Ledger()
        # The kubeconfigs that a successful rotation has retired.
        self.retired = []
        # The last time at which each Node was seen schedulable.
        self.schedulable_at = {}
        # The newest version of the package that patches install.
        self.package_version = 1
        # The machines that a patch has been asked to give that version.
        self.patched = set(NODES)
        self.numbers = itertools.count(1)
        # Held during an edit of the cluster file or of the package repository.
        self.files = threading.Lock()
        # Held during a fault of the servers. They have one at a time.
        self.servers = threading.Lock()
        # Held while the cluster follows others.
        self.order = threading.Lock()
        # Set when the faults of a round must end, and when the run ends.
        self.calm, self.ended = threading.Event(), threading.Event()

    def log(self, text):
        print(time.strftime("%T"), text, flush=True)

    def begin(self, kind, lane, text):
        span = Span(kind, lane, text, time.time())
        self.spans.append(span)
        return span

    @contextlib.contextmanager
    def during(self, kind, lanes, text):
        spans = [self.begin(kind, lane, text) for lane in lanes]
        try:
            yield spans
        finally:
            for span in spans:
                span.end = time.time()

    def violate(self, invariant, text):
        if all(invariant != known for known, _ in self.violations):
            self.violations.append((invariant, text))
            self.begin("violation", "violations", f"{invariant}: {text}").end = time.time()
            self.log(f"VIOLATED {invariant}: {text}")

    def is_taken(self, machine, grace=RECOVERY):
        """Check whether a machine has a fault, or had one at most `grace` seconds ago."""
        return any(it.kind == "fault" and it.lane == machine and time.time() < it.end + grace for it in self.spans)

    def is_excused(self, machine):
        """Check whether a machine may be missing through no choice of Muster."""
        return machine in self.excused or self.is_taken(machine)

    def begin_round(self):
        self.round_started = time.time()
        self.ledger.end_round()
        for leftovers in (self.calm, self.excused, self.drained, self.power_reasons):
            leftovers.clear()

    def faults_ended(self):
        return max((it.end for it in self.spans if it.kind == "fault"), default=self.started)

    def command(self, *words, limit=PATIENCE, lane="commands"):
        """Run a muster command that changes something, and record it."""
        words = list(map(str, words))
        if words[:2] in (["node", "fence"], ["node", "reinstall"]) or words[:3] in (["node", "power", "off"], ["node", "power", "cycle"]):
            self.power_reasons += [PowerReason(word, time.time(), words[1] == "fence") for word in words]
        text = " ".join(["muster", *words])
        self.log(f"$ {text}")
        with self.during("command", [lane], text) as (span,):
            result = self.lab.muster(*words, limit=limit)
        error = "killed" if result.code == KILLED else " ".join(result.stderr.partition("error: ")[2].split())
        span.text += f": exit code {result.code} {error}"
        self.log(span.text)
        if result.code == 2:
            self.violate("valid commands", span.text)
        return result

    def repeat(self, interval, probe):
        """Call `probe` in a thread until the run ends. A probe that gets no answer is called again."""

        def loop():
            while not self.ended.wait(interval):
                with contextlib.suppress(Unknown):
                    probe()

        self.spawn(loop)

    def spawn(self, function):
        """Run a function in a thread. An exception fails the run, so that no check stops unnoticed."""

        def guarded():
            try:
                function()
            except Exception as error:
                self.violate("the test itself", repr(error))
                raise

        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        return thread


def eventually(seconds, condition):
    """Poll until `condition` holds. Return its last answer, or raise Unknown if the last attempt got none."""
    deadline = time.time() + seconds
    while time.time() < deadline:
        with contextlib.suppress(Unknown):
            if condition():
                return True
        time.sleep(1)
    return condition()
