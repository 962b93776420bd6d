"""Tests tests/run in a small repository, and what it selects in this one. Run with: python3 -B -m unittest discover -s tests"""
import json
import os
import shutil
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from .check import check_inputs
from .records import read_passes
from .shards import TOP, Catalogue, source_files

SHARDS = """
helpers = []
not_source = ["*.md"]

[inputs]
code = ["src", "!src/notes.txt"]

[shards.first]
tier = "routine"
inputs = ["@code"]
run = [{ command = "echo one >>target/ran" }, { command = "echo two >>target/ran; sh target/two" }]

[shards.second]
tier = "routine"
inputs = ["second.txt"]
run = [{ command = "echo three >>target/ran; sh target/three" }]

[shards.random]
tier = "tag"
inputs = ["@code"]
run = [{ command = "echo $TEST_SEED >>target/ran; sh target/random", budget_seconds = 2 }]
"""


class SmallRepository(unittest.TestCase):
    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.env = {name: value for name, value in os.environ.items() if not name.startswith(("MUSTER_", "CARGO_TARGET_", "RUSTC_"))}
        shutil.copytree(TOP / "tests/runner", self.top / "tests/runner")
        shutil.copy(TOP / "tests/run", self.top / "tests")
        self.write("Cargo.toml", 'package = { name = "muster", edition = "2024" }')
        self.write("src/main.rs", "fn main() {}")
        self.write(".gitignore", "target")
        self.write("tests/shards.toml", SHARDS)
        for name in ["second.txt", "README.md", "tests/last-passes.txt", "tests/failed-seeds.txt", "target/two", "target/three", "target/random"]:
            self.write(name, "")
        commit = "git init -q && git add . && git -c user.name=test -c user.email=test@example.org commit -qm first"
        subprocess.run(commit, shell=True, cwd=self.top, check=True)

    def write(self, name, text):
        (self.top / name).parent.mkdir(exist_ok=True)
        (self.top / name).write_text(text)

    def start(self, *arguments):
        self.write("target/ran", "")
        return subprocess.Popen([self.top / "tests/run", *arguments], env=self.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def run_tests(self, *arguments, status=0):
        process = self.start(*arguments)
        output, _ = process.communicate()
        self.assertEqual(process.returncode, status, output)
        return output

    def ran(self):
        return (self.top / "target/ran").read_text().split()

    def stale(self):
        return json.loads(self.run_tests("--changed", "--json"))

    def wait_for(self, word):
        deadline = time.monotonic() + 60
        while word not in self.ran():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.05)

    def interrupt_at(self, word):
        process = self.start("--changed")
        self.wait_for(word)
        process.terminate()
        process.communicate()

    def test_pass_is_valid_until_an_input_changes(self):
        self.run_tests("--changed")
        self.assertEqual(self.ran(), ["one", "two", "three"])
        self.write("README.md", "changed")
        self.write("src/notes.txt", "excluded")
        self.assertEqual(self.stale(), [])
        self.write("src/new.rs", "")
        self.assertEqual(self.stale(), ["first"])
        (self.top / "src/new.rs").unlink()
        self.write("tests/shards.toml", SHARDS.replace("echo three", "echo four"))
        self.assertEqual(self.stale(), ["second"])

    def test_interrupted_run_resumes_with_the_unfinished_entry(self):
        self.write("target/two", "sleep 60")
        self.interrupt_at("two")
        self.write("target/two", "")
        self.run_tests("--changed")
        self.assertEqual(self.ran(), ["two", "three"])

    def test_interrupted_run_records_the_shards_that_have_passed(self):
        self.write("target/three", "sleep 60")
        self.interrupt_at("three")
        self.assertEqual(self.stale(), ["second"])

    def test_failed_shard_stays_stale_and_starts_again_after_a_change(self):
        self.write("target/two", "exit 1")
        self.assertIn("FAILED: first: echo two", self.run_tests("--changed", status=1))
        self.assertEqual(self.stale(), ["first"])
        self.write("target/two", "")
        self.write("src/main.rs", "fn main() { }")
        self.run_tests("--changed")
        self.assertEqual(self.ran(), ["one", "two"])

    def test_output_of_a_failure_ends_with_its_cause(self):
        self.write("target/three", "echo FAILED: a check; seq 200; echo error: refused; echo the test ended at: approve; seq 200; exit 1")
        end = "\n".join(self.run_tests("second", status=1).splitlines()[-25:])
        for cause in ["FAILED: a check", "error: refused", "the test ended at: approve"]:
            self.assertIn(cause, end)

    def test_pass_does_not_count_if_an_input_changed_during_the_run(self):
        self.write("target/three", "echo changed >second.txt")
        self.run_tests("--changed")
        self.write("second.txt", "")
        self.assertEqual(self.stale(), ["second"])

    def test_pass_does_not_count_if_an_edit_was_reverted_during_the_run(self):
        self.write("target/three", "sleep 0.1; echo changed >second.txt; : >second.txt")
        self.run_tests("--changed")
        self.assertEqual(self.stale(), ["second"])

    def test_failure_revokes_a_pass_with_the_same_inputs(self):
        self.run_tests("--changed")
        self.write("target/three", "exit 1")
        self.run_tests("second", status=1)
        self.assertEqual(self.stale(), ["second"])

    def test_new_regression_seed_makes_its_shard_stale(self):
        self.run_tests("--changed")
        self.write("tests/failed-seeds.txt", "4711 echo one >>target/ran")
        self.assertEqual(self.stale(), ["first"])

    def test_entry_does_not_inherit_the_settings_of_tests(self):
        self.env["OPERATION_PAIRS"] = "none"
        self.write("target/three", 'test -z "$OPERATION_PAIRS"')
        self.assertIn("OPERATION_PAIRS is ignored", self.run_tests("second"))

    def test_merge_conflict_in_a_table_is_named(self):
        for table in ["tests/last-passes.txt", "tests/failed-seeds.txt"]:
            self.write(table, "<<<<<<< HEAD\n")
            self.assertIn(f"error: {table}:1:", self.run_tests("--list", status=1))
            self.write(table, "")

    def test_shard_runs_only_once_at_a_time_and_ends_with_a_runner_that_is_killed(self):
        self.write("target/three", "trap 'echo ended >>target/ran; exit' TERM; echo waits >>target/ran; sleep 60 & wait")
        process = self.start("second")
        self.wait_for("waits")
        self.assertIn("another tests/run", self.run_tests("second", status=1))
        process.kill()
        process.communicate()
        self.wait_for("ended")

    def test_pass_does_not_count_with_other_binaries(self):
        self.write("target/muster", "")
        self.env["MUSTER_BINARIES"] = str(self.top / "target")
        self.run_tests("--changed")
        self.assertEqual(self.stale(), ["first", "second"])

    def test_random_test_draws_new_seeds_and_repeats_one_that_has_failed(self):
        self.run_tests("random")
        passed = self.ran()
        self.assertGreater(len(passed), 1)
        self.write("target/random", "exit 1")
        output = self.run_tests("random", status=1)
        [failed] = self.ran()
        self.assertIn(f"with seed {failed}", output)
        self.write("target/random", "")
        self.run_tests("random")
        self.assertEqual(self.ran()[0], failed)
        seeds = passed + self.ran()
        self.assertEqual(len(seeds), len(set(seeds)))


class ThisRepository(unittest.TestCase):
    def setUp(self):
        self.catalogue, self.files = Catalogue.load(), source_files()

    def selected_by(self, pattern):
        changed = self.catalogue.select([pattern], self.files)
        self.assertTrue(changed, pattern)
        return [shard for shard in self.catalogue.shards.values() if changed & self.catalogue.inputs(shard, self.files)]

    def test_change_to_the_cli_selects_less_than_an_hour(self):
        passes = read_passes()
        routine = [shard for shard in self.selected_by("server/cli/src") if shard.tier == "routine"]
        self.assertTrue(routine)
        self.assertLess(sum(float(passes[shard.name].minutes) for shard in routine if shard.name in passes), 60)

    def test_page_that_no_test_reads_selects_nothing(self):
        for pattern in ["ARCHITECTURE.md", "docs/concepts", "docs/development"]:
            self.assertEqual(self.selected_by(pattern), [])

    def test_file_of_no_shard_fails_the_check(self):
        del self.catalogue.shards["fuzz"]
        self.assertIn("tests/fuzz/run.sh is an input of no shard", check_inputs(self.catalogue))

    def test_shard_is_stale_once_it_inherits_the_tests_of_another(self):
        shards = [self.catalogue.shards[name] for name in ["scenarios", "security"]]
        before = self.catalogue.digests(shards)
        del self.catalogue.shards["server-upgrade"]
        after = self.catalogue.digests(shards)
        self.assertEqual([name for name in before if before[name] != after[name]], ["scenarios"])
