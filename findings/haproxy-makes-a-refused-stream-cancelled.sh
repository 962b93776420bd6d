#!/usr/bin/env bash
# HAProxy 2.6.12 (Debian 12) proxies a gRPC server for a grpcio 1.86.1 client. The server rejects a stream immediately, while the client's
# side is still open.
#
# Expected: the client gets the server's PERMISSION_DENIED, as it does without the proxy.
# Actual:   it gets CANCELLED, "Stream removed", although the complete response arrives. The server ends the stream with
#           RST_STREAM(NO_ERROR), as gRPC over HTTP/2 specifies. HAProxy sends RST_STREAM(CANCEL) to the client, and grpcio then discards
#           the response.
#
# Affects streaming clients that must stop when they are rejected but retry after a lost connection.
#
# Fails if this behaviour changes. Needs Debian 12 on amd64 with python3, pip and apt-get. Uses a temporary directory and installs nothing.
set -euo pipefail
folder=$(mktemp -d)
proxy=
trap '[ -z "$proxy" ] || kill "$proxy"; rm -rf "$folder"' EXIT
cd "$folder"
apt-get download -q haproxy=2.6.12-1+deb12u* liblua5.3-0 libopentracing1 libopentracing-c-wrapper0 >/dev/null 2>&1
for package in *.deb; do dpkg-deb -x "$package" root; done
python3 -m pip install -q --disable-pip-version-check --root-user-action ignore --target lib grpcio==1.86.1

cat >proxy.cfg <<C
defaults
  mode http
  timeout connect 5s
  timeout client 60s
  timeout server 60s
listen grpc
  bind unix@$folder/proxy proto h2
  server backend unix@$folder/server proto h2
C
LD_LIBRARY_PATH=root/usr/lib/x86_64-linux-gnu root/usr/sbin/haproxy -f proxy.cfg 2>haproxy.log & proxy=$!

cat >refused.py <<'P'
import threading, grpc
from concurrent.futures import ThreadPoolExecutor

def refuse(requests, context):
    context.abort(grpc.StatusCode.PERMISSION_DENIED, "unknown machine")

server = grpc.server(ThreadPoolExecutor())
server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("fleet", {"Attach": grpc.stream_stream_rpc_method_handler(refuse)}),))
server.add_insecure_port("unix:server")
server.start()
for place in ["server", "proxy"]:
    over = threading.Event()
    def requests():
        yield b"hello"
        over.wait()
    with grpc.insecure_channel("unix:" + place) as channel:
        try:
            list(channel.stream_stream("/fleet/Attach")(requests(), wait_for_ready=True, timeout=30))
        except grpc.RpcError as error:
            print(f"{place}: {error.code().name}")
        over.set()
server.stop(None)
P
PYTHONPATH=lib python3 refused.py | tee seen
printf 'server: PERMISSION_DENIED\nproxy: CANCELLED\n' | cmp -s - seen || { echo "this has changed"; exit 1; }
