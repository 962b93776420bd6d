"""Keeps the results that outlive a run: the passes of shards, the progress of unfinished ones, and the seeds that have failed."""
import fcntl
import json
import re
import time
from dataclasses import astuple, dataclass, replace

from .shards import TOP, Failure, output_of

TABLE = TOP / "tests/last-passes.txt"
FAILED_SEEDS = TOP / "tests/failed-seeds.txt"


def rows_of(path, pattern):
    """Returns the groups of a regular expression for each line of a table."""
    name, rows = path.relative_to(TOP), []
    try:
        lines = path.read_text(errors="replace").splitlines()
    except OSError as error:
        raise Failure(f"cannot read {name}: {error.strerror}; restore it from Git") from None
    for number, line in enumerate(lines, 1):
        if row := re.fullmatch(pattern, line.strip()):
            rows.append(row.groups())
        elif line.strip() and not line.startswith("#"):
            raise Failure(f"{name}:{number}: this line is damaged; repair or delete it")
    return rows


@dataclass
class Pass:
    """A row of tests/last-passes.txt."""

    inputs: str
    time: str
    revision: str
    minutes: str


def read_passes():
    """Returns the last pass for the name of each shard that has one."""
    return {name: Pass(*fields) for name, *fields in rows_of(TABLE, r"(\S+) +(\S+) +(\S+) +(\S+) +(\d+\.\d)")}


def record_passes(catalogue, new):
    """Adds passes to the table in one write, and drops those of shards that no longer exist."""
    with TABLE.open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        passes = read_passes() | new
        rows = [("# SHARD", "INPUTS", "LAST PASS", "REVISION", "MINUTES")]
        rows += [(name, *astuple(passes[name])) for name in catalogue.shards if name in passes]
        TABLE.write_text("".join("{:<24}{:<18}{:<19}{:<20}{}\n".format(*row) for row in rows))


def revoke_pass(catalogue, shard):
    """Makes a shard that has failed stale, even if it has passed with the same inputs before."""
    if last := read_passes().get(shard.name):
        record_passes(catalogue, {shard.name: replace(last, inputs="failed")})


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
        self.directory.parent.mkdir(parents=True, exist_ok=True)
        self.lock = self.directory.with_suffix(".lock").open("w")
        try:
            fcntl.flock(self.lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Failure(f"another tests/run is running {shard.name}; wait until it ends") from None

    def resume(self):
        try:
            saved = json.loads(self.file.read_text())
        except (FileNotFoundError, ValueError):
            return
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
    return [(int(seed), entry) for seed, entry in rows_of(FAILED_SEEDS, r"(\d+) +(.+)")]


def keep_failed_seed(seed, entry):
    if (seed, str(entry)) not in failed_seeds():
        lines = [*FAILED_SEEDS.read_text().splitlines(), f"{seed} {entry}"]
        FAILED_SEEDS.write_text("".join(f"{line}\n" for line in lines))
