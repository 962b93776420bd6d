"""Reduce a failed list of steps to one that fails in the same way: `python3 -m soak.shrink DIRECTORY`, in tests/ and as root.

DIRECTORY is the result of the failed run. The shortest list so far is always in its shrunk.json.
"""

import json
import os
import pathlib
import subprocess
import sys

SCRIPT = pathlib.Path(__file__).resolve().parent.parent / "lab/features/soak/soak.sh"


def shrink(items, fails):
    """Return a sublist that still `fails`, and from which no single item can be dropped (delta debugging)."""
    size = len(items) // 2
    while size:
        starts = range(0, len(items), size)
        shorter = next((rest for at in starts if (rest := items[:at] + items[at + size :]) and fails(rest)), None)
        items, size = (shorter, min(size, len(shorter) // 2)) if shorter else (items, size // 2)
    return items


def main(directory):
    plan = json.loads((directory / "steps.json").read_text())
    invariant = json.loads((directory / "violations.json").read_text())[0][0]
    candidate, replay = directory / "candidate.json", directory / "replay"

    def fails(rounds):
        candidate.write_text(json.dumps(plan | {"rounds": rounds}, indent=1))
        (replay / "violations.json").unlink(missing_ok=True)
        subprocess.run([SCRIPT, plan["mode"]], env=os.environ | {"SOAK_STEPS": candidate, "SOAK_RESULT": replay}, check=False)
        has_failed = any(found == invariant for found, _ in json.loads((replay / "violations.json").read_text()))
        if has_failed:
            candidate.replace(directory / "shrunk.json")
        return has_failed

    # The last round is the one that has failed, and most often fails alone.
    rounds = plan["rounds"][-1:] if fails(plan["rounds"][-1:]) else shrink(plan["rounds"], fails)
    for at in range(len(rounds)):
        rounds[at] = shrink(rounds[at], lambda steps: fails([*rounds[:at], steps, *rounds[at + 1 :]]))


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]).resolve())
