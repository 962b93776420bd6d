"""Run the soak test in a lab that soak.sh has set up: `python3 -m soak real|fast WORK-DIRECTORY`."""

import dataclasses
import json
import os
import pathlib
import sys
import time

from . import faults, steps, storage, timeline, workloads  # noqa: F401 (importing faults registers all actions)
from .invariants import Watcher
from .lab import Lab
from .operations import bind_bmcs
from .user import User
from .world import World

# The typical number of seconds from the last step of a round until the cluster is healthy.
CONVERGENCE = {"real": 90, "fast": 60}
# Seconds from the last step of a round until its faults end.
TAIL = 45


def run_round(world, own_steps):
    bind_bmcs(world)
    world.begin_round()
    threads = []
    for step in own_steps:
        time.sleep(max(0, world.round_started + step.at - time.time()))
        if world.violations:
            return
        threads.append(world.spawn(lambda step=step: step.run(world)))
    time.sleep(TAIL)
    world.log("the faults end")
    world.calm.set()
    # A command may wait for what only the user can do, so the user does not wait for the commands.
    User(world).converge(lambda: any(thread.is_alive() for thread in threads))


def main(mode, work):
    world = World(Lab(work, steps.SERVERS[mode]), has_kubernetes=mode == "real")
    result = pathlib.Path(os.environ["SOAK_RESULT"])
    result.mkdir(parents=True, exist_ok=True)
    if saved := os.environ.get("SOAK_STEPS"):
        plan, last_start = json.loads(pathlib.Path(saved).read_text()), float("inf")
        rounds = [[steps.Step(**step) for step in own] for own in plan["rounds"]]
    else:
        plan, seconds = {"seed": os.environ["TEST_SEED"], "mode": mode}, float(os.environ["SOAK_MINUTES"]) * 60
        rounds = steps.generate(plan["seed"], mode, int(seconds // steps.ROUND[mode][0]) + 1)
        last_start = time.time() + seconds - steps.ROUND[mode][0] - CONVERGENCE[mode]

    def save(saved_rounds):
        listed = [[dataclasses.asdict(step) for step in own] for own in saved_rounds]
        (result / "steps.json").write_text(json.dumps(plan | {"rounds": listed}, indent=1))

    save(rounds)
    if world.has_kubernetes:
        workloads.start(world)
        storage.start(world)
    Watcher(world).start()
    for count, own_steps in enumerate(rounds, 1):
        world.log(f"== round {count}: {', '.join(' '.join([step.action, *step.targets]) for step in own_steps)}")
        run_round(world, own_steps)
        if world.violations or time.time() > last_start:
            break
    world.ended.set()
    save(rounds[:count])
    title = f"Soak test, {mode}, seed {plan['seed']}"
    (result / "violations.json").write_text(json.dumps(world.violations, indent=1))
    (result / "timeline.html").write_text(timeline.render(title, world.spans, world.started, time.time()))
    world.log(f"{title}: {count} rounds in {(time.time() - world.started) / 60:.1f} minutes, {len(world.violations)} violations; see {result}")
    return 1 if world.violations else 0


sys.exit(main(sys.argv[1], pathlib.Path(sys.argv[2])))
