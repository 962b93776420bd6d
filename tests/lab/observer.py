#!/usr/bin/env python3
"""Observe a cluster as its clients do, independently of Muster. Runs in the lab's network namespace.

observer.py run DIRECTORY            Probe four times a second: create a ConfigMap (api), resolve a name (dns), call a Service (service)
observer.py outages DIRECTORY        Print each probe's totals and outages
observer.py longest DIRECTORY PROBE [SINCE]
                                     Print the longest time without a success, in seconds, optionally since a Unix time
observer.py failing DIRECTORY SINCE  Print the probes that have not succeeded since a Unix time
observer.py lost DIRECTORY           Print the acknowledged writes that the cluster no longer has

DIRECTORY holds `server` (a URL), `ca.crt` and `token`. `run` appends to `results`: start and end time, probe, "ok" or "failed", detail.
"""

import http.client
import itertools
import json
import pathlib
import socket
import ssl
import struct
import subprocess
import sys
import threading
import time
import urllib.parse

PROBES = ("api", "dns", "service")
INTERVAL = 0.25
API_TIMEOUT = 2
SERVICE_TIMEOUT = 0.5
NODE_REFRESH_INTERVAL = 3
CONFIGMAPS = "/api/v1/namespaces/observer/configmaps"
SERVICE_NAME = "web.observer.svc.cluster.local"
ERRORS = (OSError, http.client.HTTPException)


class Api:
    """A keep-alive connection to the cluster's endpoint, reopened after an error. A test may replace the token and the CA."""

    def __init__(self, directory, timeout=API_TIMEOUT):
        self.directory, self.timeout = directory, timeout
        self.url = urllib.parse.urlsplit((directory / "server").read_text().strip())
        self.connection = self.connect()

    def connect(self):
        context = ssl.create_default_context(cafile=self.directory / "ca.crt")
        return http.client.HTTPSConnection(self.url.hostname, self.url.port, timeout=self.timeout, context=context)

    def call(self, path, body=None):
        """GET the path, or POST the body. Raise OSError unless the status is 2xx."""
        headers = {"Authorization": f"Bearer {(self.directory / 'token').read_text().strip()}", "Content-Type": "application/json"}
        try:
            self.connection.request("POST" if body else "GET", path, body and json.dumps(body), headers)
            response = self.connection.getresponse()
            content = response.read()
            if response.status // 100 != 2:
                raise OSError(f"HTTP {response.status}")
            return json.loads(content)
        except ERRORS:
            self.connection.close()
            self.connection = self.connect()
            raise


class Gateway:
    """Routes a Service's address through one Ready Node's kube-proxy, and through the next Node after a failure."""

    def __init__(self, namespace, name):
        self.path = f"/api/v1/namespaces/{namespace}/services/{name}"
        self.address = None
        self.nodes = []
        self.current = None
        self.turns = itertools.count()

    def call(self, request):
        if not (self.address and self.nodes):
            raise OSError("no Service or no Ready Node")
        if self.current not in self.nodes:
            nodes = self.nodes
            self.current = nodes[next(self.turns) % len(nodes)]
            subprocess.run(["ip", "route", "replace", self.address, "via", self.current], check=True)
        try:
            return request(self.address)
        except ERRORS:
            self.current = None
            raise


def refresh(api, gateways):
    for gateway in gateways:
        gateway.address = gateway.address or api.call(gateway.path)["spec"]["clusterIP"]
    ready = [
        node["status"]["addresses"][0]["address"]
        for node in api.call("/api/v1/nodes")["items"]
        if node["status"].get("addresses")
        and any((condition["type"], condition["status"]) == ("Ready", "True") for condition in node["status"].get("conditions", []))
    ]
    for gateway in gateways:
        gateway.nodes = ready or gateway.nodes


def resolve(server):
    """Return the IPv4 address of SERVICE_NAME (RFC 1035, section 4.1)."""
    question = b"".join(bytes([len(label)]) + label.encode() for label in SERVICE_NAME.split(".")) + b"\0\0\1\0\1"
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as connection:
        connection.settimeout(SERVICE_TIMEOUT)
        connection.connect((server, 53))
        connection.send(struct.pack("!6H", 1, 0x0100, 1, 0, 0, 0) + question)
        answer = connection.recv(512)
    _, flags, _, answers = struct.unpack("!4H", answer[:8])
    if flags & 0xF or answers != 1:
        raise OSError(f"DNS rcode {flags & 0xF} with {answers} answers")
    return socket.inet_ntoa(answer[-4:])


def fetch(address):
    connection = http.client.HTTPConnection(address, timeout=SERVICE_TIMEOUT)
    try:
        connection.request("GET", "/")
        response = connection.getresponse()
        if response.status != 200:
            raise OSError(f"HTTP {response.status}")
        return response.read().decode().strip()
    finally:
        connection.close()


def run(directory):
    writer, reader = Api(directory), Api(directory)
    dns, web = Gateway("kube-system", "kube-dns"), Gateway("observer", "web")
    results = open(directory / "results", "ab", buffering=0)

    def write():
        return writer.call(CONFIGMAPS, {"metadata": {"name": f"write-{time.time_ns()}"}})["metadata"]["name"]

    def look_up():
        address = dns.call(resolve)
        if address != web.address:
            raise OSError(f"wrong address {address}")
        return address

    def repeat(name, probe):
        while True:
            start = time.time()
            try:
                outcome = f"ok {probe()}"
            except ERRORS as error:
                outcome = f"failed {error!r}"
            results.write(f"{start:.3f} {time.time():.3f} {name} {outcome}\n".encode())
            time.sleep(max(0, start + INTERVAL - time.time()))

    for name, probe in zip(PROBES, (write, look_up, lambda: web.call(fetch))):
        threading.Thread(target=repeat, args=(name, probe), daemon=True).start()
    while True:
        try:
            refresh(reader, (dns, web))
        except ERRORS:
            pass  # The last known Nodes stay in use while the API is down.
        time.sleep(NODE_REFRESH_INTERVAL)


def read_results(directory, probe):
    """Return (start, end, succeeded, detail) for each attempt."""
    # The last element is empty, or a line that is still being written.
    rows = (line.split(" ", 4) for line in (directory / "results").read_text().split("\n")[:-1])
    return [(float(start), float(end), outcome == "ok", detail) for start, end, name, outcome, detail in rows if name == probe]


def outages(results):
    """Yield (start, seconds, first error) for each run of failures after the first success."""
    results = list(itertools.dropwhile(lambda result: not result[2], results))
    for succeeded, group in itertools.groupby(results, lambda result: result[2]):
        if not succeeded:
            group = list(group)
            yield group[0][0], group[-1][1] - group[0][0], group[0][3]


def print_outages(directory):
    for probe in PROBES:
        results = read_results(directory, probe)
        found = list(outages(results))
        print(f"observer: {probe}: {sum(result[2] for result in results)} successes, {len(found)} outages")
        for start, seconds, error in found:
            if seconds >= 1:
                print(f"observer:   {time.strftime('%T', time.localtime(start))} for {seconds:.1f} s: {error}")


def print_longest(directory, probe, since="0"):
    times = [end for _, end, succeeded, _ in read_results(directory, probe) if succeeded] + [time.time()]
    if len(times) == 1:
        sys.exit(f"{probe} never succeeded")
    longest = max(after - max(before, float(since)) for before, after in zip(times, times[1:]) if after > float(since))
    print(f"{longest:.3f}")


def print_failing(directory, since):
    def has_succeeded(probe):
        return any(succeeded and start > float(since) for start, _, succeeded, _ in read_results(directory, probe))

    print(*(probe for probe in PROBES if not has_succeeded(probe)))


def print_lost(directory):
    acknowledged = {detail for _, _, succeeded, detail in read_results(directory, "api") if succeeded}
    if not acknowledged:
        sys.exit("no write was acknowledged")
    stored = {item["metadata"]["name"] for item in Api(directory, timeout=60).call(CONFIGMAPS)["items"]}
    print(*sorted(acknowledged - stored))


COMMANDS = {"run": run, "outages": print_outages, "longest": print_longest, "failing": print_failing, "lost": print_lost}
if len(sys.argv) < 3 or sys.argv[1] not in COMMANDS:
    sys.exit(__doc__)
COMMANDS[sys.argv[1]](pathlib.Path(sys.argv[2]), *sys.argv[3:])
