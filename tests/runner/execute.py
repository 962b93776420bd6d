"""Runs the entries of shards, with two small labs side by side."""
import contextlib
import os
import re
import resource
import secrets
import shlex
import shutil
import signal
import subprocess
import tempfile
import time
from dataclasses import dataclass, field
from pathlib import Path

from . import records
from .cargo import Builds, selected_tests
from .shards import LANES, TOP, Entry, Failure

# In case an entry hangs.
TIMEOUT = "90m"
# The variables that make a test check less or rewrite what it expects, apart from those that an entry sets.
TEST_SETTINGS = [
    "AGENTS", "FUZZ_TARGET", "LAB_DIR", "LEADERS_KILLED", "MANUAL_PAGES", "MUSTER_BLESS", "OFFICIAL", "OPERATION_PAIRS", "PROPTEST_RNG_SEED", "SCENARIO_SEED",
    "SIMULATION_DUPLICATES", "TEST_SEED", "THOUSAND", "UPDATE_GOLDEN",
]
# What a lab prints between a command that has failed and the state of its machines.
LAB_ENDED = "the test ended at:"


def failure_excerpt(lines):
    """Returns the end of a log, followed by the lines that show why it failed. CI keeps only the end of the output."""
    ended = next((number for number, line in enumerate(lines) if line.startswith(LAB_ENDED)), None)
    last_command = [] if ended is None else lines[max(0, ended - 15):ended + 1]
    causes = [line for line in lines if "FAILED" in line and line not in last_command] + last_command
    return lines[-120:] + (["", "why it failed:", *causes] if causes else [])


def prepare(shards):
    needs = dict.fromkeys(need for shard in shards for need in shard.prerequisites())
    if not needs:
        return
    if os.geteuid() != 0:
        raise Failure('this needs root: sudo --preserve-env env PATH="$PATH" tests/run ...')
    subprocess.run([TOP / "tests/prepare.sh", *needs], stdin=subprocess.DEVNULL, check=True)


def script_of(catalogue, entry, builds):
    """Returns the shell commands that run an entry."""
    if entry.lab:
        return f"exec tests/lab/apart.sh tests/lab/{entry.lab}"
    # The scale tests and the benchmarks open thousands of connections.
    lines = [f"ulimit -n {resource.getrlimit(resource.RLIMIT_NOFILE)[1]}"]
    if entry.command:
        return f"{lines[0]}; {entry.command}"
    for binary in builds.test_binaries(entry):
        if tests := selected_tests(catalogue, entry, binary):
            command = [binary.path, "--exact", "--include-ignored", "--show-output", f"--test-threads={entry.threads}"]
            start = f"cd {shlex.quote(str(binary.package))} && {shlex.join(command)}"
            if entry.must_fail:
                lines += [f"{start} {shlex.quote(test)} || exit" for test in tests]
            else:
                lines.append(f"{start} {shlex.join(tests)} || status=$?")
    if len(lines) == 1:
        raise Failure("it selects no test")
    return "\n".join(["status=0", *lines, "exit $status"])


def kill_session(process):
    """Kills what an entry has left running. A Rust test that a signal ends does not stop its servers."""
    for path in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(ProcessLookupError):
            if os.getsid(int(path.name)) == process.pid:
                os.kill(int(path.name), signal.SIGKILL)


@dataclass
class Job:
    """An entry that is running. A random test starts one process for each seed."""

    progress: records.Progress
    entry: Entry
    script: str
    env: dict
    # The seeds that run before new ones.
    regressions: list
    started: float = field(default_factory=time.monotonic)
    new_seeds: int = 0
    seed: int = None
    process: subprocess.Popen = None
    scratch: Path = None

    @property
    def seconds(self):
        return time.monotonic() - self.started

    @property
    def log(self):
        name = re.sub(r"[^A-Za-z0-9.]+", "-", str(self.entry).replace("features/", ""))[:80].strip("-")
        return self.progress.directory / f"{self.progress.shard.run.index(self.entry) + 1}-{name}.log"

    def wants_another_seed(self):
        budget = self.entry.budget_seconds
        return bool(budget) and (bool(self.regressions) or self.new_seeds == 0 or self.seconds < budget)

    def next_seed(self):
        if self.regressions:
            return self.regressions.pop(0)
        self.new_seeds += 1
        return secrets.randbits(48)

    def start_process(self):
        env = dict(self.env)
        if self.entry.rust:
            # A test cannot tell that it has failed when it drops its servers. The paths of sockets must be short.
            self.scratch = Path(tempfile.mkdtemp(prefix="muster-"))
            self.scratch.chmod(0o1777)
            env |= {"TMPDIR": str(self.scratch), "MUSTER_TESTS_KEEP": "1"}
        with self.log.open("a") as log:
            if self.entry.budget_seconds:
                self.seed = self.next_seed()
                env |= dict.fromkeys(["TEST_SEED", "PROPTEST_RNG_SEED"], str(self.seed))
                print(f"TEST_SEED={self.seed} PROPTEST_RNG_SEED={self.seed}", file=log, flush=True)
            # The names of a crate's tests exceed the size of one argument.
            script = self.log.with_suffix(".sh")
            script.write_text(self.script)
            # The entry also ends if the runner is killed.
            command = ["setpriv", "--pdeathsig=TERM", "timeout", "--kill-after=2m", TIMEOUT, "bash", script]
            self.process = subprocess.Popen(command, cwd=TOP, env=env, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def problem(self):
        """Returns why the process that has ended counts as a failure, or an empty string."""
        status = self.process.returncode
        if not self.entry.must_fail:
            return {0: "", 124: "timed out"}.get(status, f"exit code {status}")
        if status == 0:
            return "no test caught the planted bug"
        report = self.log.read_text(errors="replace").partition("\nfailures:\n")[2]
        return "" if re.search(self.entry.must_fail, report) else f"the failure does not match '{self.entry.must_fail}'"

    def keep_scratch_logs(self):
        for log in filter(Path.is_file, self.scratch.rglob("*.log") if self.scratch else []):
            copy = self.log.with_suffix("") / log.relative_to(self.scratch)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(log, copy)

    def remove_scratch(self):
        if self.scratch:
            shutil.rmtree(self.scratch, ignore_errors=True)


class Run:
    """One run of several shards. They share their builds and the lanes."""

    def __init__(self, catalogue, progresses):
        self.catalogue, self.progresses = catalogue, progresses
        self.pending = [(progress, entry) for progress in progresses for entry in progress.pending()]
        self.builds = Builds([entry for _, entry in self.pending], TOP / f"target/shards/.bin-{os.getpid()}")
        self.running, self.failures, self.prepared = [], [], set()
        self.started = time.time()
        settings = {*TEST_SETTINGS, *(name for entry in catalogue.entries() for name in entry.env)}
        self.env = {name: value for name, value in os.environ.items() if name not in settings}
        for name in sorted(settings & os.environ.keys()):
            print(f"warning: {name} is ignored, because only tests/shards.toml configures a shard")

    def prepare(self, progress):
        """Installs a shard's prerequisites when it starts, so that one that cannot be installed stops no other shard."""
        if progress.shard.name in self.prepared:
            return
        print(f"== {progress.shard.name}")
        prepare([progress.shard])
        if not progress.passed:
            shutil.rmtree(progress.directory, ignore_errors=True)
        progress.directory.mkdir(parents=True, exist_ok=True)
        self.prepared.add(progress.shard.name)

    def start(self, progress, entry):
        # Few Rust tests with their own build start Muster. Those build it in their own profile, or use the caller's MUSTER_BINARIES.
        programs = {} if entry.rust and entry.build else dict.fromkeys(["BIN", "MUSTER_BINARIES"], str(self.builds.programs(entry)))
        tools = ["/usr/sbin", "/sbin", f"{TOP}/target/lab/grpcurl", f"{TOP}/target/prometheus/usr/bin"]
        env = self.env | {name: str(value) for name, value in entry.env.items()}
        env |= programs | {"LAB_RESULTS": str(progress.directory)}
        env |= {"K8S_LAB": f"{TOP}/target/lab/{entry.kubernetes}", "PATH": ":".join([env["PATH"], *tools])}
        regressions = [seed for seed, name in records.failed_seeds() if name == str(entry)]
        job = Job(progress, entry, script_of(self.catalogue, entry, self.builds), env, regressions)
        print(f"running: {entry}")
        job.log.write_text("")
        job.start_process()
        self.running.append(job)

    def fail(self, progress, entry, problem):
        self.failures.append(f"{progress.shard.name}: {entry}: {problem}")
        print(f"FAILED: {self.failures[-1]}")

    def report_failure(self, job, problem):
        excerpt = failure_excerpt(job.log.read_text(errors="replace").splitlines())
        print(*(f"  | {line[:400]}" for line in excerpt), sep="\n")
        if job.seed is not None:
            records.keep_failed_seed(job.seed, job.entry)
            problem += f" with seed {job.seed}, which {records.FAILED_SEEDS.relative_to(TOP)} now has,"
        if not os.environ.get("MUSTER_BINARIES"):
            records.revoke_pass(self.catalogue, job.progress.shard)
        self.fail(job.progress, job.entry, f"{problem} after {job.seconds:.0f} s; see {job.log.relative_to(TOP)}")

    def report_pass(self, job):
        shard, seconds = job.progress.shard, job.seconds
        # Saved before it is printed, so that an interrupt loses no pass that the user has seen.
        if shard.tier != "gate" and not os.environ.get("MUSTER_BINARIES"):
            inputs = self.catalogue.digests([shard], records.failed_seeds())[shard.name]
            if inputs == job.progress.inputs and self.catalogue.last_edit(shard) <= self.started:
                job.progress.add(job.entry, seconds)
            else:
                print(f"the inputs of {shard.name} have changed since the run began, so the next pass does not count")
        seeds = f", with {job.new_seeds} new seeds" if job.entry.budget_seconds else ""
        print(f"passed in {seconds:.0f} s{seeds}: {job.entry}")

    def process_ended(self, job):
        kill_session(job.process)
        problem = job.problem()
        if problem:
            job.keep_scratch_logs()
        job.remove_scratch()
        if not problem and job.wants_another_seed():
            job.start_process()
            return
        self.running.remove(job)
        if problem:
            self.report_failure(job, problem)
        else:
            self.report_pass(job)

    def wait(self, at_most):
        """Waits until at most this many entries are running."""
        while len(self.running) > at_most:
            time.sleep(0.2)
            for job in [job for job in self.running if job.process.poll() is not None]:
                self.process_ended(job)

    def run_entries(self):
        # Small labs go last, where no other entry makes a lane wait.
        for progress, entry in sorted(self.pending, key=lambda item: item[1].is_small):
            self.wait(LANES - 1 if entry.is_small else 0)
            try:
                self.prepare(progress)
                self.start(progress, entry)
            except (Failure, subprocess.CalledProcessError) as error:
                self.fail(progress, entry, error)
            if not entry.is_small:
                self.wait(0)
        self.wait(0)

    def stop(self):
        """Ends the entries that an interrupt has left running. A lab then removes its machines."""
        for job in self.running:
            job.process.terminate()
        for job in self.running:
            job.process.wait()
            kill_session(job.process)
            job.remove_scratch()
        shutil.rmtree(self.builds.directory, ignore_errors=True)

    def record(self):
        passes = {it.shard.name: it.as_pass() for it in self.progresses if not it.pending()}
        for name, result in passes.items():
            print(f"{name} passed in {result.minutes} minutes")
        if passes:
            records.record_passes(self.catalogue, passes)
            print(f"commit {records.TABLE.relative_to(TOP)}")

    def run(self):
        """Runs the pending entries, and returns the failures. Records the shards that have passed, also after an interrupt."""
        try:
            self.run_entries()
        finally:
            self.stop()
            self.record()
        return self.failures
