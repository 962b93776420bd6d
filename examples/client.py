#!/usr/bin/env python3
"""Create a cluster and a worker token through Muster's gRPC API, approve the control planes, and wait until it is Ready.

docs/reference/api.md shows how to generate the modules that this program imports.
"""

import argparse
import os
import pathlib
import uuid

import grpc
from muster.admin.v1 import cluster_pb2, cluster_pb2_grpc, fleet_pb2, fleet_pb2_grpc, node_pb2, node_pb2_grpc, token_pb2, token_pb2_grpc
from muster.cluster.v1 import spec_pb2
from muster.enrolment.v1.enrolment_pb2 import Phase

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("server", help="HOST:9445 of a voter")
parser.add_argument("root", type=pathlib.Path, help="the output of `muster server ca`")
parser.add_argument("credentials", type=pathlib.Path, help="the file from `muster user add --to-file`")
parser.add_argument("token_file", help="the file to create for the workers' `muster-agent --token-file`")
parser.add_argument("fingerprints", nargs="+", help="the key of each control plane, from its console")
parser.add_argument("--workers", type=int, default=1)
parser.add_argument("--timeout", type=int, default=1800, help="in seconds")
args = parser.parse_args()

# The file holds both the key and the certificate chain.
pem = args.credentials.read_bytes()
channel = grpc.secure_channel(args.server, grpc.ssl_channel_credentials(args.root.read_bytes(), pem, pem))

spec = spec_pb2.ClusterSpec(
    name="example",
    kubernetes=spec_pb2.Kubernetes(version="v1.36.3", endpoint="k8s.example.org:6443"),
    pools=[
        spec_pb2.Pool(name="control-plane", role="control-plane", count=len(args.fingerprints)),
        spec_pb2.Pool(name="worker", role="worker", count=args.workers, admission="token"),
    ],
)
spec.kubeadm.kubelet.update({"maxPods": 200})
applied = cluster_pb2_grpc.ClusterServiceStub(channel).ApplyCluster(
    cluster_pb2.ApplyClusterRequest(request_id=str(uuid.uuid4()), spec=spec), timeout=120)
print(f"cluster {spec.name} {applied.outcome}")

generated = token_pb2_grpc.TokenServiceStub(channel).GenerateToken(
    token_pb2.CreateTokenRequest(request_id=str(uuid.uuid4()), cluster=spec.name, pool="worker", uses=args.workers, ttl_seconds=3600),
    timeout=30)
with open(os.open(args.token_file, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as file:
    print(generated.secret, file=file)

# The watch is not limited to the cluster, because a machine without a token belongs to none yet.
watch = fleet_pb2.WatchRequest(kinds=[fleet_pb2.KIND_NODE, fleet_pb2.KIND_CLUSTER])
waiting = set(args.fingerprints)
for change in fleet_pb2_grpc.FleetServiceStub(channel).Watch(watch, timeout=args.timeout):
    node, cluster = change.put.node, change.put.cluster
    if node.phase == Phase.PendingApproval and node.key_fingerprint in waiting:
        node_pb2_grpc.NodeServiceStub(channel).ApproveNode(
            node_pb2.ApproveNodeRequest(
                request_id=str(uuid.uuid4()), node=node.id, key_fingerprint=node.key_fingerprint, facts_revision=node.facts_revision,
                cluster=spec.name, pool="control-plane"),
            timeout=30)
        waiting.remove(node.key_fingerprint)
        print(f"approved {node.facts.fields['hostname']}")
    if (cluster.id == applied.cluster.id and cluster.control_planes_ready >= cluster.control_planes_desired
            and cluster.workers_ready >= cluster.workers_desired):
        print(f"cluster {spec.name} is Ready")
        break
