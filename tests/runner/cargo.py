"""Builds with Cargo, and selects Rust tests."""
import json
import os
import re
import shlex
import shutil
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import cached_property
from pathlib import Path

from .shards import TOP, Failure, output_of

PROGRAMS = ["muster", "muster-agent", "secret_scan", "hollow_agents", "release_agent"]


@dataclass
class TestBinary:
    package: Path
    name: str
    path: str

    @property
    def prefix(self):
        return f"{self.package.relative_to(TOP)}/{self.name}::"

    @cached_property
    def tests(self):
        """Maps the name of each test to whether it is ignored."""
        everything, ignored = (re.findall(r"(?m)^(.*): test$", output_of(self.path, "--list", *more)) for more in ([], ["--ignored"]))
        return {name: name in ignored for name in everything}


def cargo(arguments):
    """Builds, and returns the test binaries and the directory of `muster`, if the build has it."""
    command = ["cargo", *shlex.split(arguments), "--message-format", "json-render-diagnostics"]
    binaries, directory = [], None
    for message in map(json.loads, output_of(*command).splitlines()):
        if message.get("executable") and message["profile"]["test"]:
            binaries.append(TestBinary(Path(message["manifest_path"]).resolve().parent, message["target"]["name"], message["executable"]))
        elif message.get("executable") and message["target"]["name"] == "muster":
            directory = Path(message["executable"]).parent
    return sorted(binaries, key=lambda binary: binary.prefix), directory


def selected_tests(catalogue, entry, binary):
    """Returns the names of the entry's tests in a binary. A test belongs to the longest pattern that matches it."""
    patterns = [it.rust for it in catalogue.entries() if it.rust and not it.must_fail]

    def is_selected(test, is_ignored):
        if not fnmatchcase(test, entry.rust):
            return False
        if entry.must_fail:
            return True
        longest = max(len(pattern) for pattern in patterns if fnmatchcase(test, pattern))
        return len(entry.rust) == longest and (is_ignored or entry.include_default)

    return [name for name, is_ignored in binary.tests.items() if is_selected(binary.prefix + name, is_ignored)]


class Builds:
    """Builds what the entries of one run need."""

    def __init__(self, entries, directory):
        self.directory, self.last, self.copies = directory, (None, None), {}
        self.default = "build --workspace --bins" + " --tests" * any(it.rust and not it.build for it in entries)

    def build(self, arguments):
        # Builds with other features replace the binaries in target/debug, so only the last build is valid.
        if self.last[0] != arguments:
            self.last = arguments, cargo(arguments)
        return self.last[1]

    def test_binaries(self, entry):
        return self.build(f"test --no-run {entry.build}" if entry.build else self.default)[0]

    def programs(self, entry):
        """Returns a directory with a copy of Muster's binaries, which a later build does not change."""
        build = f"build {entry.build}" if entry.build else self.default
        if build not in self.copies:
            given = os.environ.get("MUSTER_BINARIES")
            source = Path(given) if given else self.build(build)[1]
            if not source or not (source / "muster").exists():
                raise Failure(f"{given or build} has no muster binary")
            copy = self.directory / str(len(self.copies))
            copy.mkdir(parents=True, exist_ok=True)
            for name in PROGRAMS:
                if (source / name).exists():
                    shutil.copy2(source / name, copy)
            self.copies[build] = copy
        return self.copies[build]
