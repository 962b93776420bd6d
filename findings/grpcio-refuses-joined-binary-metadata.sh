#!/usr/bin/env bash
# A call to a grpcio 1.86.1 server has two binary metadata values with one name (trace-bin). The client sends two headers, which an
# intermediary such as Node's http2 may join with a comma.
#
# Expected: the server reads two values either way: "Implementations must split Binary-Headers on ',' before decoding" (gRPC over HTTP/2).
# Actual:   it decodes the joined value as Base64, fails, and rejects the call with INTERNAL before any handler runs.
#
# Affects proxies in front of servers built on the gRPC C core. Text metadata and single values work, so tests usually pass.
#
# Fails if this behaviour changes. Needs python3 and pip. Installs into a temporary directory.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
python3 -m pip install -q --disable-pip-version-check --root-user-action ignore --target lib grpcio==1.86.1 h2==4.4.1

cat >joined.py <<'P'
import socket, grpc
from concurrent.futures import ThreadPoolExecutor
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.events import ResponseReceived, StreamEnded, TrailersReceived

def show(request, context):
    print("  handler:", [value for name, value in context.invocation_metadata() if name == "trace-bin"])
    return b""

server = grpc.server(ThreadPoolExecutor())
server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("fleet", {"Show": grpc.unary_unary_rpc_method_handler(show)}),))
server.add_insecure_port("unix:server")
server.start()

for values in [["AAE", "Ag"], ["AAE,Ag"]]:
    print("trace-bin:", *values)
    client = H2Connection(H2Configuration(header_encoding="utf-8"))
    client.initiate_connection()
    client.send_headers(1, [(":method", "POST"), (":scheme", "http"), (":path", "/fleet/Show"), (":authority", "fleet"),
                            ("te", "trailers"), ("content-type", "application/grpc"), *(("trace-bin", value) for value in values)])
    client.send_data(1, bytes(5), end_stream=True)
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(30)
        connection.connect("server")
        events = []
        while not any(isinstance(event, StreamEnded) for event in events):
            connection.sendall(client.data_to_send())
            events += client.receive_data(connection.recv(65536))
    headers = [pair for event in events if isinstance(event, (ResponseReceived, TrailersReceived)) for pair in event.headers]
    print("  grpc-status:", dict(headers)["grpc-status"])
server.stop(None)
P
PYTHONPATH=lib python3 joined.py | tee seen
cat >expected <<'S'
trace-bin: AAE Ag
  handler: [b'\x00\x01', b'\x02']
  grpc-status: 0
trace-bin: AAE,Ag
  grpc-status: 13
S
cmp -s expected seen || { echo "this has changed"; exit 1; }
