"""Reads tests/shards.toml, and finds the files on which each shard depends."""
import hashlib
import re
import shlex
import subprocess
import tomllib
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path, PurePosixPath

TOP = Path(__file__).resolve().parents[2]
KUBERNETES = "1.34.3"
VERSION = r"\b1\.\d+\.\d+\b"
TIERS = ["gate", "routine", "tag"]
# Two small clusters keep two cores busy.
LANES = 2
STANDING = "tests/lab/standing.sh"


class Failure(Exception):
    """An error whose message is enough for the user."""


def output_of(*command):
    return subprocess.run(command, cwd=TOP, check=True, stdout=subprocess.PIPE, errors="surrogateescape").stdout


def source_files(*patterns):
    """Returns the files of the work tree that Git does not ignore."""
    paths = output_of("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", *patterns).split("\0")
    return sorted({path for path in paths if (TOP / path).is_file()})


@cache
def matches(path, pattern):
    """Checks whether a pattern names a file or one of its directories. `*` also matches `/`."""
    return fnmatchcase(path, pattern) or fnmatchcase(path, f"{pattern}/*")


@dataclass
class Entry:
    """One item of a shard's `run` list. tests/shards.toml explains the fields."""

    rust: str = ""
    lab: str = ""
    command: str = ""
    env: dict = field(default_factory=dict)
    build: str = ""
    kubernetes: str = KUBERNETES
    alone: bool = False
    covers: list = field(default_factory=list)
    threads: int = 1
    include_default: bool = False
    must_fail: str = ""
    budget_seconds: int = 0

    def __post_init__(self):
        if [bool(self.rust), bool(self.lab), bool(self.command)].count(True) != 1:
            raise TypeError("an entry needs exactly one of rust, lab and command")
        self.lab = " ".join(self.lab.split())

    def __str__(self):
        version = [self.kubernetes] if self.lab else []
        return " ".join([*version, *(f"{name}={value}" for name, value in self.env.items()), self.rust or self.lab or self.command])

    @property
    def is_small(self):
        return bool(self.lab) and not self.alone and not self.build

    def scripts(self):
        """Returns the path and the arguments of each test script that the entry runs, also through standing.sh."""
        lines = [f"tests/lab/{line}" for line in [self.lab, *self.covers] if line]
        if self.command.startswith("tests/"):
            lines.append(self.command)
        scripts = []
        for script, *arguments in map(shlex.split, lines):
            if script == STANDING:
                scripts += [(f"tests/lab/features/{test}.sh", sections) for test, *sections in (word.split(":") for word in arguments)]
            else:
                scripts.append((script, arguments))
        return scripts


@dataclass
class Shard:
    """A group of entries that passes or fails as a whole."""

    name: str
    run: list
    tier: str
    inputs: list = field(default_factory=list)
    features: list = field(default_factory=list)
    needs: list = field(default_factory=list)

    def __post_init__(self):
        if self.tier not in TIERS:
            raise TypeError(f"its tier must be one of: {' '.join(TIERS)}")

    def prerequisites(self):
        """Returns the arguments of tests/prepare.sh."""
        versions = {version for it in self.run if it.lab for version in [KUBERNETES, it.kubernetes, *re.findall(VERSION, it.lab)]}
        return [*sorted(versions), *self.needs]

    def implied_inputs(self):
        """Returns the directory of each feature or benchmark whose lab it runs, and its other scripts."""
        scripts = [script for entry in self.run for script, _ in entry.scripts()]
        return [str(PurePosixPath(script).parent) if script.startswith("tests/lab/") else script for script in scripts]

    def minutes(self, seconds):
        """Returns the duration of the shard alone, from the seconds of each entry."""
        lanes = [0] * LANES
        for entry in self.run:
            took = seconds[str(entry)]
            lanes = sorted([lanes[0] + took, *lanes[1:]]) if entry.is_small else [lanes[-1] + took] * LANES
        return lanes[-1] / 60


@dataclass
class Catalogue:
    """The content of tests/shards.toml."""

    shards: dict
    groups: dict
    helpers: list
    not_source: list

    @classmethod
    def load(cls):
        try:
            document = tomllib.loads((TOP / "tests/shards.toml").read_text())
        except tomllib.TOMLDecodeError as error:
            raise Failure(f"tests/shards.toml: {error}") from None
        shards = {}
        for name, fields in document["shards"].items():
            try:
                defaults = fields.pop("defaults", {})
                shards[name] = Shard(name, [Entry(**defaults | entry) for entry in fields.pop("run", [])], **fields)
            except TypeError as error:
                raise Failure(f"tests/shards.toml: shard {name}: {error}") from None
        return cls(shards, document["inputs"], document["helpers"], document["not_source"])

    def entries(self):
        return [entry for shard in self.shards.values() for entry in shard.run]

    def select(self, patterns, files):
        """Returns the files that a list of inputs names. `@NAME` is a group, and `!` removes from what precedes it."""
        selected = set()
        for pattern in patterns:
            name = pattern.removeprefix("!")
            if not name.startswith("@"):
                found = {path for path in files if matches(path, name)}
            elif name[1:] in self.groups:
                found = self.select(self.groups[name[1:]], files)
            else:
                raise Failure(f"tests/shards.toml: [inputs] has no group {name[1:]}")
            selected = selected - found if pattern.startswith("!") else selected | found
        return selected

    def inputs(self, shard, files):
        return self.select([*shard.inputs, *shard.implied_inputs()], files)

    def last_edit(self, shard):
        """Returns when an input of the shard was last written, in Unix seconds."""
        return max(((TOP / path).stat().st_mtime for path in self.inputs(shard, source_files())), default=0)

    def rival_patterns(self, shard):
        """Returns the longer Rust patterns that may take tests from a shard. If one goes, the shard gets tests that it has not run."""

        def overlap(one, other):
            shorter, longer = sorted((re.split(r"[*?[]", pattern)[0] for pattern in [one, other]), key=len)
            return longer.startswith(shorter)

        own = {entry.rust for entry in shard.run if entry.rust}
        others = {entry.rust for entry in self.entries() if entry.rust and not entry.must_fail} - own
        return sorted(other for other in others if any(len(other) > len(pattern) and overlap(pattern, other) for pattern in own))

    def digests(self, shards, seeds=()):
        """Returns a digest for each shard's name, of its entries, their regression seeds and the names, modes and content of its inputs."""
        files = source_files()

        @cache
        def describe(path):
            is_executable = bool((TOP / path).stat().st_mode & 0o100)
            return f"{path} {is_executable} {hashlib.sha256((TOP / path).read_bytes()).hexdigest()}"

        def digest(shard):
            lines = [repr(shard.run), repr(shard.needs), *self.rival_patterns(shard), *map(describe, sorted(self.inputs(shard, files)))]
            lines += [f"{seed} {name}" for seed, name in seeds if name in map(str, shard.run)]
            return hashlib.sha256("\n".join(lines).encode(errors="surrogateescape")).hexdigest()[:16]

        return {shard.name: digest(shard) for shard in shards}
