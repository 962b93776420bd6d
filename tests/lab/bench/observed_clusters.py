#!/usr/bin/env python3
"""Provide the clusters of observation.sh.

observed_clusters.py populate DIRECTORY NODES   Create Nodes, Leases and DNS endpoints, and print the size of a Node in bytes
observed_clusters.py heartbeat DIRECTORY NODES  Renew the Leases and report the Nodes' status, until killed
observed_clusters.py serve DIRECTORY NODES      Run fake API servers that have those objects and heartbeats
observed_clusters.py fail-node DIRECTORY        Make the first Node of each cluster NotReady

DIRECTORY holds `servers` (one HOST:PORT per line) and `ca.crt`. Clients also use `client.pem` if it exists, and `serve` needs
`server.crt` and `server.key`.
"""

import asyncio
import concurrent.futures
import datetime
import hashlib
import http.client
import itertools
import json
import pathlib
import re
import ssl
import sys
import time
import urllib.parse
import uuid

VERSION = "v1.34.3"
# The defaults of leader election and of the kubelet's nodeStatusReportFrequency, in seconds.
LEASE_INTERVAL = 2
STATUS_INTERVAL = 300
LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
COMPONENTS = ("kube-controller-manager", "kube-scheduler")
SYSTEM = "/api/v1/namespaces/kube-system"


def now(precision="seconds"):
    return datetime.datetime.now(datetime.timezone.utc).isoformat(timespec=precision).replace("+00:00", "Z")


def node_name(index):
    return f"node-{index:05}"


def node_conditions(ready=True):
    rows = [(f"{kind}Pressure", False, f"KubeletHasNo{kind}Pressure", f"kubelet has no {kind} pressure") for kind in ("Memory", "Disk", "PID")]
    rows.append(("Ready", True, "KubeletReady", "kubelet is posting ready status") if ready else
                ("Ready", False, "KubeletNotReady", "container runtime is down"))
    return [{"type": kind, "status": str(status), "reason": reason, "message": message, "lastHeartbeatTime": now(),
             "lastTransitionTime": "2026-01-01T00:00:00Z" if ready else now()} for kind, status, reason, message in rows]


def field_set(value):
    """Return the FieldsV1 form of the fields of a value."""
    return {f"f:{key}": field_set(item) for key, item in value.items()} if isinstance(value, dict) else {}


def node(index):
    name = node_name(index)
    resources = {"cpu": "64", "memory": "263842112Ki", "ephemeral-storage": "936604980Ki", "hugepages-2Mi": "0", "pods": "110"}
    metadata = {
        "labels": {"kubernetes.io/arch": "amd64", "kubernetes.io/os": "linux", "kubernetes.io/hostname": name,
                   "topology.kubernetes.io/region": "lab", "topology.kubernetes.io/zone": f"zone-{index % 3}",
                   **{f"feature.example.org/cpu-flag-{flag}": "true" for flag in range(12)}},
        "annotations": {"node.alpha.kubernetes.io/ttl": "0", "volumes.kubernetes.io/controller-managed-attach-detach": "true"},
    }
    images = [(f"images.example.org/team-{image}/service", hashlib.sha256(f"{index}/{image}".encode()).hexdigest()) for image in range(32)]
    status = {
        "capacity": resources, "allocatable": resources, "conditions": node_conditions(),
        "addresses": [{"type": "InternalIP", "address": f"198.18.{index // 250}.{index % 250 + 1}"}, {"type": "Hostname", "address": name}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}},
        "nodeInfo": {"machineID": uuid.uuid4().hex, "systemUUID": str(uuid.uuid4()), "bootID": str(uuid.uuid4()), "kernelVersion": "6.12.0",
                     "osImage": "Debian GNU/Linux 13", "containerRuntimeVersion": "containerd://2.1.4", "kubeletVersion": VERSION,
                     "kubeProxyVersion": "", "operatingSystem": "linux", "architecture": "amd64"},
        "images": [{"names": [f"{image}@sha256:{digest}", f"{image}:v1.2.3"], "sizeBytes": 123456789} for image, digest in images],
    }
    manager = {"manager": "kubelet", "operation": "Update", "apiVersion": "v1", "time": now(), "fieldsType": "FieldsV1"}
    managed = [manager | {"fieldsV1": field_set({"metadata": metadata})}, manager | {"subresource": "status", "fieldsV1": field_set({"status": status})}]
    return {"apiVersion": "v1", "kind": "Node", "metadata": metadata | {"name": name, "managedFields": managed}, "spec": {}, "status": status}


def system_objects():
    """Yield (collection, object) for what a healthy control plane and DNS add-on create."""
    for name in COMPONENTS:
        yield LEASES, {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": name},
                       "spec": {"holderIdentity": "cp_1", "leaseDurationSeconds": 15, "renewTime": now("microseconds")}}
    yield f"{SYSTEM}/services", {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "kube-dns", "labels": {"k8s-app": "kube-dns"}},
                                 "spec": {"ports": [{"name": "dns", "port": 53, "protocol": "UDP"}]}}
    yield "/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices", {
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"name": "kube-dns-1", "labels": {"kubernetes.io/service-name": "kube-dns", "k8s-app": "kube-dns"}},
        "endpoints": [{"addresses": ["198.19.0.2"], "conditions": {"ready": True}}], "ports": [{"name": "dns", "port": 53, "protocol": "UDP"}]}


def heartbeats(nodes, turn):
    """Yield (path, merge patch) for one LEASE_INTERVAL. The first Node is left to `fail-node`."""
    for name in COMPONENTS:
        yield f"{LEASES}/{name}", {"spec": {"renewTime": now("microseconds")}}
    turns = STATUS_INTERVAL // LEASE_INTERVAL
    for index in range(1 + turn % turns, nodes, turns):
        yield f"/api/v1/nodes/{node_name(index)}/status", {"status": {"conditions": node_conditions()}}


# --- Clients


def servers(directory):
    return (directory / "servers").read_text().split()


class Client:
    def __init__(self, directory, server):
        context = ssl.create_default_context(cafile=directory / "ca.crt")
        if (directory / "client.pem").exists():
            context.load_cert_chain(directory / "client.pem")
        self.connection = http.client.HTTPSConnection(server, context=context, timeout=60)

    def call(self, method, path, body=None):
        """Return the response body. Raise OSError unless the status is 2xx."""
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        self.connection.request(method, path, body and json.dumps(body).encode(), {"Content-Type": kind, "User-Agent": "kubelet"})
        response = self.connection.getresponse()
        content = response.read()
        if response.status // 100 != 2:
            raise OSError(f"{method} {path}: HTTP {response.status}: {content[:500]}")
        return content


def populate(directory, nodes, threads=4):
    def create_nodes(first):
        client = Client(directory, server)
        for index in range(first, nodes, threads):
            client.call("POST", "/api/v1/nodes", node(index))

    [server] = servers(directory)
    with concurrent.futures.ThreadPoolExecutor(threads) as pool:
        list(pool.map(create_nodes, range(threads)))
    client = Client(directory, server)
    for collection, item in system_objects():
        client.call("POST", collection, item)
    print(len(client.call("GET", f"/api/v1/nodes/{node_name(0)}")))


def heartbeat(directory, nodes):
    [server] = servers(directory)
    client = Client(directory, server)
    for turn in itertools.count():
        start = time.monotonic()
        for path, patch in heartbeats(nodes, turn):
            client.call("PATCH", path, patch)
        time.sleep(max(0, start + LEASE_INTERVAL - time.monotonic()))


def fail_node(directory):
    for server in servers(directory):
        Client(directory, server).call("PATCH", f"/api/v1/nodes/{node_name(0)}/status", {"status": {"conditions": node_conditions(ready=False)}})


# --- Fake API servers

RESOURCE_PATH = re.compile(r"/(?:api/v1|apis/[^/]+/[^/]+)(?:/namespaces/([^/]+))?/([^/]+)(?:/([^/]+)(?:/[^/]+)?)?")


def merge(target, patch):
    """Apply a JSON merge patch (RFC 7386)."""
    if not isinstance(patch, dict):
        return patch
    target = target if isinstance(target, dict) else {}
    merged = target | {key: merge(target.get(key), value) for key, value in patch.items()}
    return {key: value for key, value in merged.items() if value is not None}


def failure(code, reason):
    return code, {"apiVersion": "v1", "kind": "Status", "status": "Failure", "code": code, "reason": reason, "message": reason}


class Selection:
    """The objects that a list or a watch asks for. Selectors support only `KEY` and `KEY=VALUE`."""

    def __init__(self, namespace, resource, query):
        self.namespace, self.resource = namespace, resource
        self.labels, self.fields = ([term.partition("=") for term in query.get(name, "").split(",") if term] for name in ("labelSelector", "fieldSelector"))

    def matches(self, resource, item):
        metadata = item["metadata"]
        labels, fields = metadata.get("labels", {}), {"metadata.name": metadata["name"], "type": item.get("type")}
        return (resource == self.resource and self.namespace in (None, metadata.get("namespace"))
                and all(key in labels and (not equals or labels[key] == value) for key, equals, value in self.labels)
                and all(fields.get(key) == value for key, _, value in self.fields))


class FakeApiServer:
    """Stores any object, and serves get, list and watch over HTTP/1.1. It neither authenticates nor validates."""

    def __init__(self, server, nodes):
        self.objects, self.watches, self.revision = {}, {}, 0
        configuration = {"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "ClusterConfiguration", "kubernetesVersion": VERSION,
                         "controlPlaneEndpoint": server, "networking": {"serviceSubnet": "10.96.0.0/12", "dnsDomain": "cluster.local"}}
        kubelet = {"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration"}
        for name, key, value in (("kubeadm-config", "ClusterConfiguration", configuration), ("kubelet-config", "kubelet", kubelet)):
            self.handle("POST", f"{SYSTEM}/configmaps", {}, {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {key: json.dumps(value)}})
        for collection, item in [*system_objects(), *(("/api/v1/nodes", node(index)) for index in range(nodes))]:
            self.handle("POST", collection, {}, item)

    def select(self, selection):
        return [item for (_, resource, _), item in self.objects.items() if selection.matches(resource, item)]

    def publish(self, kind, resource, item):
        self.revision += 1
        item = merge(item, {"metadata": {"resourceVersion": str(self.revision)}})
        for writer, selection in self.watches.items():
            if selection.matches(resource, item):
                send_event(writer, kind, item)
        return item

    def handle(self, method, path, query, body):
        """Return the status code and the body of the response."""
        if path in ("/readyz", "/livez", "/healthz"):
            return 200, "ok"
        if path.rstrip("/") == "/version":
            rest = dict.fromkeys(("gitCommit", "gitTreeState", "buildDate", "goVersion", "compiler", "platform"), "")
            return 200, rest | {"major": "1", "minor": VERSION.split(".")[1], "gitVersion": VERSION}
        if not (match := RESOURCE_PATH.fullmatch(path)):
            return failure(404, "NotFound")
        namespace, resource, name = match.groups()
        if resource.endswith("accessreviews"):
            return 201, body | {"status": {"allowed": True}}
        if method == "GET" and not name:
            return 200, {"metadata": {"resourceVersion": str(self.revision)}, "items": self.select(Selection(namespace, resource, query))}
        key = (namespace, resource, name or body["metadata"]["name"])
        old = self.objects.get(key)
        if method == "POST" and old:
            return failure(409, "AlreadyExists")
        # Server-side apply creates a missing object.
        if not old and not (method == "POST" or (method == "PATCH" and "kind" in body)):
            return failure(404, "NotFound")
        if method == "GET" or "dryRun" in query:
            return 200, old or body
        if method == "DELETE":
            return 200, self.publish("DELETED", resource, self.objects.pop(key))
        identity = {"namespace": namespace, "uid": old["metadata"]["uid"] if old else str(uuid.uuid4())}
        item = merge(merge(old, body) if method == "PATCH" else body, {"metadata": identity})
        self.objects[key] = self.publish("MODIFIED" if old else "ADDED", resource, item)
        return 200 if old else 201, self.objects[key]

    async def watch(self, path, query, reader, writer):
        namespace, resource, _ = RESOURCE_PATH.fullmatch(path).groups()
        selection = Selection(namespace, resource, query)
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n")
        for item in self.select(selection):
            if int(item["metadata"]["resourceVersion"]) > int(query.get("resourceVersion") or 0):
                send_event(writer, "MODIFIED", item)
        self.watches[writer] = selection
        try:
            await asyncio.wait_for(reader.read(), int(query.get("timeoutSeconds", 1800)))
        except asyncio.TimeoutError:
            writer.write(b"0\r\n\r\n")
        finally:
            del self.watches[writer]

    async def serve_connection(self, reader, writer):
        try:
            while True:
                head = (await reader.readuntil(b"\r\n\r\n")).decode()
                method, target, _ = head.split(" ", 2)
                length = re.search(r"^content-length: *(\d+)", head, re.IGNORECASE | re.MULTILINE)
                body = json.loads(await reader.readexactly(int(length[1]) if length else 0) or "{}")
                path, _, query = target.partition("?")
                path, query = urllib.parse.unquote(path), dict(urllib.parse.parse_qsl(query))
                if query.get("watch") in ("true", "1"):
                    return await self.watch(path, query, reader, writer)
                code, response = self.handle(method, path, query, body)
                content = (response if isinstance(response, str) else json.dumps(response)).encode()
                writer.write(f"HTTP/1.1 {code} {http.client.responses[code]}\r\nContent-Type: application/json\r\n"
                             f"Content-Length: {len(content)}\r\n\r\n".encode() + content)
        except (OSError, asyncio.IncompleteReadError):
            pass  # The client has gone.
        finally:
            writer.close()


def send_event(writer, kind, item):
    line = json.dumps({"type": kind, "object": item}).encode() + b"\n"
    writer.write(b"%x\r\n%b\r\n" % (len(line), line))


async def serve(directory, nodes):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(directory / "server.crt", directory / "server.key")
    fakes = {server: FakeApiServer(server, nodes) for server in servers(directory)}
    for server, fake in fakes.items():
        await asyncio.start_server(fake.serve_connection, *server.split(":"), ssl=context)
    print("listening", flush=True)
    for turn in itertools.count():
        for offset, fake in enumerate(fakes.values()):
            for path, patch in heartbeats(nodes, turn + offset):
                fake.handle("PATCH", path, {}, patch)
        await asyncio.sleep(LEASE_INTERVAL)


COMMANDS = {"populate": populate, "heartbeat": heartbeat, "fail-node": fail_node, "serve": lambda *arguments: asyncio.run(serve(*arguments))}
if len(sys.argv) < 3 or sys.argv[1] not in COMMANDS:
    sys.exit(__doc__)
COMMANDS[sys.argv[1]](pathlib.Path(sys.argv[2]), *map(int, sys.argv[3:]))
