"""Tests of the soak test's generator and of its judges."""

import pathlib
import re
import unittest

from . import faults, steps  # noqa: F401 (importing faults registers all actions)
from .invariants import endangered_quorum, justify
from .lab import CONTROL_PLANES, PowerChange
from .storage import is_unprotected
from .shrink import shrink
from .user import is_useful
from .world import Ledger, PowerReason

TOP = pathlib.Path(__file__).resolve().parents[2]


class Generator(unittest.TestCase):
    def test_every_kind_of_operation_in_the_manual_is_generated(self):
        table = (TOP / "docs/reference/operations.md").read_text().split("| Kind |")[1].split("\n\n")[0]
        documented = {kind for row in table.split("\n")[2:] for kind in re.findall(r"`([a-z-]+)`", row.split("|")[1])}
        generated = {kind for own in steps.generate("1", "real", 200) for step in own for kind in steps.ACTIONS[step.action].kinds}
        self.assertEqual(generated, documented)

    def test_a_run_of_45_minutes_has_every_common_action(self):
        common = {name for name, it in steps.ACTIONS.items() if it.weight >= 1}
        for seed in range(20):
            self.assertLessEqual(common, {step.action for own in steps.generate(str(seed), "real", 9) for step in own})

    def test_a_seed_decides_the_steps(self):
        self.assertEqual(steps.generate("1", "fast", 5), steps.generate("1", "fast", 9)[:5])
        self.assertNotEqual(steps.generate("1", "fast", 5), steps.generate("2", "fast", 5))

    def test_the_faults_of_a_round_take_at_most_one_control_plane(self):
        for own in steps.generate("1", "real", 500):
            taken = {target for step in own if steps.ACTIONS[step.action].is_fault for target in step.targets}
            self.assertLessEqual(len(taken & set(CONTROL_PLANES)), 1)


class Judges(unittest.TestCase):
    def test_a_drain_is_unprotected_only_long_after_another_replica_was_reported_as_degraded(self):
        self.assertTrue(is_unprotected("n5", 140, {"n4": 100}, degraded_since=101))
        self.assertFalse(is_unprotected("n5", 110, {"n4": 100}, degraded_since=101))
        self.assertFalse(is_unprotected("n4", 140, {"n4": 100}, degraded_since=101))
        self.assertFalse(is_unprotected("n5", 161, {"n4": 100}, degraded_since=101))

    def test_muster_may_stop_an_etcd_member_only_while_the_others_run(self):
        self.assertIsNone(endangered_quorum({"n1": 100}, set()))
        self.assertIsNone(endangered_quorum({"n1": 100, "n2": 200}, {"n2"}))
        self.assertIsNone(endangered_quorum({"n1": 110, "n2": 100}, {"n2"}))
        self.assertEqual(endangered_quorum({"n1": 200, "n2": 100}, {"n2"}), "n1")
        self.assertEqual(endangered_quorum({"n1": 100, "n2": 101}, set()), "n2")

    def test_an_old_fence_justifies_no_power_off_of_a_machine_that_has_recovered(self):
        fence, cycle = PowerReason("n4", 100, is_fence=True), PowerReason("n4", 100, is_fence=False)
        late = PowerChange(400, "n4", "off")
        self.assertIsNone(justify(late, [fence], is_failed=False))
        self.assertIsNone(justify(PowerChange(101, "n5", "off"), [fence, cycle], is_failed=True))
        self.assertEqual(justify(late, [fence], is_failed=True), fence)
        self.assertEqual(justify(late, [fence, cycle], is_failed=False), cycle)

    def test_only_a_restore_may_lose_a_write_and_only_one_after_its_snapshot(self):
        ledger = Ledger()
        self.assertTrue(ledger.acknowledge("a", 1))
        self.assertFalse(ledger.acknowledge("a", 1))
        snapshot = ledger.checkpoint()
        ledger.acknowledge("a", 2)
        self.assertEqual(ledger.floor("a"), 2)
        ledger.restored = snapshot
        self.assertEqual((ledger.floor("a"), ledger.acknowledge("a", 2)), (1, True))

    def test_the_user_runs_only_complete_commands_that_change_something(self):
        useful = [line for line in ("muster node retry n4", "muster cluster apply -f FILE", "muster node skip NAME", "muster describe node n4") if is_useful(line.split())]
        self.assertEqual(useful, ["muster node retry n4", "muster cluster apply -f FILE"])

    def test_shrinking_keeps_only_the_steps_that_are_needed(self):
        self.assertEqual(shrink(list(range(9)), lambda rest: {2, 7} <= set(rest)), [2, 7])
