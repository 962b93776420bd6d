#!/usr/bin/env python3
"""A stand-in for a storage system, and its observer. Neither uses Muster. Runs in the lab's network namespace.

volume.py control DIRECTORY NODE...  Mark a node's replica as degraded from 5 s after its cordon until 60 s after its drain.
                                     The file DIRECTORY/heal makes all replicas healthy, and is then deleted
volume.py observe DIRECTORY          Print the time and the degraded replicas, twice a second

DIRECTORY holds `ca.crt`, and `admin.pem` with a client certificate and its key.
"""

import contextlib
import http.client
import json
import pathlib
import ssl
import sys
import time

VOLUME = "/apis/longhorn.io/v1beta2/namespaces/longhorn-system/volumes/pvc-1"
# A real status is late too. Only the gate's settling time covers that.
LAG = 5
REBUILD = 60
ERRORS = (OSError, http.client.HTTPException)


def call(context, path, patch=None):
    """GET the path, or send it a merge patch."""
    with contextlib.closing(http.client.HTTPSConnection("192.0.2.11", 6443, timeout=3, context=context)) as connection:
        connection.request("PATCH" if patch else "GET", path, patch and json.dumps(patch), {"Content-Type": "application/merge-patch+json"})
        response = connection.getresponse()
        if response.status != 200:
            raise OSError(f"HTTP {response.status}")
        return json.load(response)


def control(context, heal, names):
    since, until, reported = {}, {}, None
    while True:
        with contextlib.suppress(*ERRORS):
            now, heals = time.time(), heal.exists()
            if heals:
                until.clear()
            for node in call(context, "/api/v1/nodes")["items"]:
                name = node["metadata"]["name"]
                if name in names and node["spec"].get("unschedulable"):
                    if now >= until.get(name, 0):
                        since[name] = now + LAG
                    until[name] = now + REBUILD
            degraded = sorted(name for name in until if since[name] <= now < until[name])
            if degraded != reported:
                call(context, VOLUME, {"status": {"robustness": "degraded" if degraded else "healthy", "degradedReplicas": degraded}})
                reported = degraded
            if heals:
                heal.unlink()
        time.sleep(0.5)


def observe(context):
    while True:
        with contextlib.suppress(*ERRORS):
            print(time.time(), *call(context, VOLUME)["status"]["degradedReplicas"], flush=True)
        time.sleep(0.5)


def main(role, directory, *names):
    directory = pathlib.Path(directory)
    context = ssl.create_default_context(cafile=directory / "ca.crt")
    context.load_cert_chain(directory / "admin.pem")
    if role == "control":
        control(context, directory / "heal", names)
    else:
        observe(context)


main(*sys.argv[1:])
