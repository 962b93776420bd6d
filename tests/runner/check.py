"""Checks that every test and every source file belongs to a shard. Each `check_` function yields its problems."""
import os
import re
import tomllib
from functools import cache

from .cargo import cargo, selected_tests
from .records import failed_seeds
from .shards import TOP, VERSION, Failure, output_of, source_files


def missing(kind, required, covered):
    if not required:
        yield f"found no {kind} at all; update tests/runner/check.py"
    yield from (f"no shard runs the {kind} {name}" for name in sorted(set(required) - set(covered)))


def check_rust_tests(catalogue, entries):
    binaries, _ = cargo("build --workspace --bins --tests")
    covered = set()
    for entry in entries:
        if entry.rust:
            tests = {binary.prefix + name for binary in binaries for name in selected_tests(catalogue, entry, binary)}
            covered |= set() if entry.must_fail else tests
            if not tests:
                yield f"{entry} selects no test"
        for name in re.findall(r"--test (\S+)", entry.build):
            if all(binary.name != name for binary in binaries):
                yield f"{entry} builds the test binary {name}, which does not exist"
    yield from missing("ignored test", [it.prefix + name for it in binaries for name, is_ignored in it.tests.items() if is_ignored], covered)


@cache
def declared(script, array):
    """Returns the words of a script's literal array."""
    found = re.search(rf"(?m)^{array}=\(([^)]*)\)", (TOP / script).read_text())
    return found[1].split() if found else []


def check_scripts(entries, helpers):
    # Any other script is only sourced.
    scripts = [path for path in source_files("tests/*.sh") if re.search(r"\A#!|\nSTANDING_CLUSTER=", (TOP / path).read_text())]
    yield from (f"the helper {path} does not exist" for path in helpers if path not in scripts)
    required, covered = [], []
    for script in set(scripts) - set(helpers):
        parts = declared(script, "SECTIONS") + declared(script, "VARIANTS")
        required += [script, *(f"{script} {part}" for part in parts)]
        for name in re.findall(r"(?m)^test_([\w-]+)\(\)", (TOP / script).read_text()):
            if name not in parts:
                yield f"{script} defines test_{name}, but SECTIONS lacks it"
    for entry in entries:
        for script, arguments in entry.scripts():
            if script not in scripts:
                yield f"{entry}: {script} does not exist"
                continue
            parts = declared(script, "SECTIONS") + declared(script, "VARIANTS")
            # Versions and durations are not names.
            names = [word for word in arguments if not word[0].isdigit()] if arguments else declared(script, "SECTIONS")
            yield from (f"{entry}: {script} has no section or variant {name}" for name in names if parts and name not in parts)
            covered += [script, *(f"{script} {name}" for name in names)]
    yield from missing("script", required, covered)


def check_matrix(entries):
    matrix, covered = "tests/lab/features/joins/matrix.sh", []
    # The caller's FAULTS would hide cells.
    cells = ["env", "-u", "FAULTS", matrix, "--list"]
    everything = output_of(*cells).splitlines()
    for entry in entries:
        for arguments in (arguments for script, arguments in entry.scripts() if script == matrix):
            covered += output_of(*cells[:3], *(f"{name}={value}" for name, value in entry.env.items()), *cells[3:], *arguments).splitlines()
    yield from missing("matrix cell", everything, covered)


def check_versions(entries):
    versions = re.findall(rf"kubernetes-server-({VERSION})", (TOP / "tests/lab/prepare/conda-forge.sha256").read_text())
    yield from missing("Kubernetes version", versions, [entry.kubernetes for entry in entries if entry.lab])


def check_fuzz_targets(entries):
    table = re.search(r"(?ms)^pub const TARGETS.*?^\];", (TOP / "tests/fuzz/src/lib.rs").read_text())
    targets, covered = re.findall(r'(?m)^    \(\s*"([\w-]+)",', table[0] if table else ""), []
    for entry in entries:
        for arguments in (arguments for script, arguments in entry.scripts() if script == "tests/fuzz/run.sh"):
            covered += arguments[1:] or os.listdir(TOP / "tests/fuzz/corpus")
    yield from (f"there is no fuzz target {name}" for name in covered if name not in targets)
    yield from missing("fuzz target", targets, covered)


def check_planted_bugs(entries):
    bugs = re.findall(r"(?m)^    ([A-Z]\w+)(?: = 1)?,$", (TOP / "server/planted-bugs/src/lib.rs").read_text())
    enabled = [entry.env.get("PLANTED_BUG") for entry in entries if entry.must_fail]
    yield from (f"there is no planted bug {name}" for name in enabled if name not in bugs)
    # The simulation checks all others.
    table = re.search(r"const CAUGHT_ELSEWHERE[^;]*", (TOP / "tests/tests/simulation/main.rs").read_text())
    yield from missing("planted bug", re.findall(r"Bug::(\w+)", table[0] if table else ""), enabled)


def check_benchmarks(entries):
    manifests = [tomllib.loads((TOP / path).read_text()) for path in source_files("*Cargo.toml")]
    benchmarks = [bench["name"] for manifest in manifests for bench in manifest.get("bench", [])]
    run = [name for entry in entries for name in re.findall(r"cargo bench .*--bench (\w+)", entry.command)]
    yield from (f"there is no benchmark {name}" for name in run if name not in benchmarks)
    yield from missing("benchmark", benchmarks, run)


def check_shards(shards):
    gate, known = (TOP / ".ci/run").read_text(), declared("tests/prepare.sh", "NEEDS")
    for shard in shards.values():
        if not shard.run:
            yield f"the shard {shard.name} is empty"
        if len(set(map(str, shard.run))) < len(shard.run):
            yield f"the shard {shard.name} repeats an entry"
        if shard.tier == "gate" and not re.search(rf"(?m)^stage .* tests/run {shard.name}$", gate):
            yield f".ci/run does not run the shard {shard.name}"
        yield from (f"tests/prepare.sh lacks {need}" for need in shard.needs if need not in known and not re.fullmatch(VERSION, need))


def check_inputs(catalogue):
    files = source_files()
    lists = {f"the group {name}": patterns for name, patterns in catalogue.groups.items()}
    lists |= {f"the shard {shard.name}": shard.inputs for shard in catalogue.shards.values()}
    for owner, patterns in (lists | {"not_source": catalogue.not_source}).items():
        yield from (f"{owner} names {it}, which matches no file" for it in patterns if not catalogue.select([it.removeprefix("!")], files))
    yield from (f"the shard {it.name} names no inputs" for it in catalogue.shards.values() if it.tier != "gate" and not it.inputs)
    covered = catalogue.select(catalogue.not_source, files).union(*(catalogue.inputs(it, files) for it in catalogue.shards.values()))
    yield from (f"{path} is an input of no shard" for path in files if path not in covered)


def check_failed_seeds(entries):
    random = {str(entry) for entry in entries if entry.budget_seconds}
    yield from (f"the failed seed {seed} belongs to '{entry}', which is no random test" for seed, entry in failed_seeds() if entry not in random)


def check(catalogue):
    entries = catalogue.entries()
    problems = [*check_shards(catalogue.shards), *check_inputs(catalogue), *check_failed_seeds(entries)]
    problems += [*check_rust_tests(catalogue, entries), *check_scripts(entries, catalogue.helpers), *check_matrix(entries)]
    problems += [*check_versions(entries), *check_fuzz_targets(entries), *check_planted_bugs(entries), *check_benchmarks(entries)]
    if problems:
        raise Failure("\n  ".join(["tests/shards.toml does not match the tests:", *problems]))
    print(f"every test and every source file belongs to one of {len(catalogue.shards)} shards")
