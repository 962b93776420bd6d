#!/usr/bin/env python3
"""pack.py ARCHIVE NAME PATH=FILE…

Write a container image in the format of `docker save` with these files and their shared libraries. The first file is the entrypoint.
"""

import hashlib
import io
import json
import os
import subprocess
import sys
import tarfile


def libraries(file):
    """Return the paths of a binary's loader and shared libraries. A script has none."""
    listed = subprocess.run(["ldd", file], capture_output=True, text=True, check=False).stdout
    return {word for word in listed.split() if word.startswith("/")}


def add(archive, path, content, mode=0o755):
    entry = tarfile.TarInfo(path.lstrip("/"))
    entry.size, entry.mode = len(content), mode
    archive.addfile(entry, io.BytesIO(content))


def layer(files):
    made = io.BytesIO()
    with tarfile.open(fileobj=made, mode="w") as archive:
        for directory in ("tmp", "etc"):
            entry = tarfile.TarInfo(directory)
            entry.type, entry.mode = tarfile.DIRTYPE, 0o755
            archive.addfile(entry)
        for path, file in sorted(files.items()):
            with open(os.path.realpath(file), "rb") as source:
                add(archive, path, source.read())
    return made.getvalue()


def main(out, name, *parts):
    files = dict(part.split("=", 1) for part in parts)
    command = next(iter(files))
    # Always include the shell's libraries: a binary can need the loader even if ldd lists nothing.
    for file in [*files.values(), "/bin/sh"]:
        files.update({library: library for library in libraries(file)})
    content = layer(files)
    digest = hashlib.sha256(content).hexdigest()
    settings = {"Env": ["PATH=/usr/local/bin:/usr/bin:/bin"], "Entrypoint": [command]}
    config = json.dumps({
        "architecture": "amd64",
        "os": "linux",
        "config": settings,
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]},
    }).encode()
    config_name = hashlib.sha256(config).hexdigest() + ".json"
    manifest = [{"Config": config_name, "RepoTags": [name], "Layers": [f"{digest}/layer.tar"]}]
    with tarfile.open(out, "w") as archive:
        add(archive, config_name, config, 0o644)
        add(archive, f"{digest}/layer.tar", content, 0o644)
        add(archive, "manifest.json", json.dumps(manifest).encode(), 0o644)


main(*sys.argv[1:])
