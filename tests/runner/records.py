"""Keeps the results that outlive a run: the passes of shards, the progress of unfinished ones, and the seeds that have failed."""
import fcntl
import json
import time
from dataclasses import astuple, dataclass

from .shards import TOP, output_of

TABLE = TOP / "tests/last-passes.txt"
FAILED_SEEDS = TOP / "tests/failed-seeds.txt"


def lines_of(path):
    return [line for line in path.read_text().splitlines() if line and not line.startswith("#")]


@dataclass
class Pass:
    """A row of tests/last-passes.txt."""

    inputs: str
    time: str
    revision: str
    minutes: str


def read_passes():
    """Returns the last pass for the name of each shard that has one."""
    return {name: Pass(*fields) for name, *fields in map(str.split, lines_of(TABLE))}


def record_passes(catalogue, new):
    """Adds passes to the table in one write, and drops those of shards that no longer exist."""
    with TABLE.open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        passes = read_passes() | new
        rows = [("# SHARD", "INPUTS", "LAST PASS", "REVISION", "MINUTES")]
        rows += [(name, *astuple(passes[name])) for name in catalogue.shards if name in passes]
        TABLE.write_text("".join("{:<24}{:<18}{:<19}{:<20}{}\n".format(*row) for row in rows))


def revision():
    changes = output_of("git", "status", "--porcelain", "--", ".", f":!{TABLE.relative_to(TOP)}")
    return output_of("git", "rev-parse", "--short=12", "HEAD").strip() + ("-dirty" if changes else "")


class Progress:
    """The seconds of each entry of a shard that has passed with the current inputs."""

    def __init__(self, shard, inputs):
        self.shard, self.inputs, self.passed = shard, inputs, {}
        self.directory = TOP / "target/shards" / shard.name
        self.file = self.directory / "progress.json"
        self.revision = revision()

    def resume(self):
        saved = json.loads(self.file.read_text()) if self.file.exists() else {}
        if saved.get("inputs") == self.inputs:
            self.passed = saved["passed"]

    def pending(self):
        return [entry for entry in self.shard.run if str(entry) not in self.passed]

    def add(self, entry, seconds):
        self.passed[str(entry)] = seconds
        written = self.file.with_suffix(".new")
        written.write_text(json.dumps({"inputs": self.inputs, "passed": self.passed}))
        written.replace(self.file)

    def as_pass(self):
        now = time.strftime("%Y-%m-%dT%H:%MZ", time.gmtime())
        return Pass(self.inputs, now, self.revision, f"{self.shard.minutes(self.passed):.1f}")


def failed_seeds():
    """Returns the seed and the entry of each regression case."""
    return [(int(seed), entry) for seed, entry in (line.split(maxsplit=1) for line in lines_of(FAILED_SEEDS))]


def keep_failed_seed(seed, entry):
    if (seed, str(entry)) not in failed_seeds():
        with FAILED_SEEDS.open("a") as file:
            file.write(f"{seed} {entry}\n")
