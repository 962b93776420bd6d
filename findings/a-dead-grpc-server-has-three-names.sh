#!/usr/bin/env bash
# nginx 1.22.1 and HAProxy 2.6.12 (Debian 12) each proxy a gRPC server for a grpcio 1.86.1 client. The server is killed during a stream.
#
# Expected: the client gets UNAVAILABLE, the retryable status, as it does without a proxy.
# Actual:   behind nginx it gets INTERNAL, because nginx resets the stream with INTERNAL_ERROR. Behind HAProxy it gets UNKNOWN, because
#           HAProxy ends the stream normally, without a status.
#
# Affects clients that retry only on UNAVAILABLE and are tested without the proxy: one server crash permanently ends every watch.
#
# Fails if this behaviour changes. Needs Debian 12 on amd64 with python3, pip and apt-get. Uses a temporary directory and installs nothing.
set -euo pipefail
folder=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$folder"' EXIT
cd "$folder"
apt-get download -q nginx=1.22.1-9+deb12u* haproxy=2.6.12-1+deb12u* liblua5.3-0 libopentracing1 libopentracing-c-wrapper0 >/dev/null 2>&1
for package in *.deb; do dpkg-deb -x "$package" root; done
python3 -m pip install -q --disable-pip-version-check --root-user-action ignore --target lib grpcio==1.86.1
cat >nginx.conf <<C
daemon off; master_process off; pid nginx.pid; events {}
http { access_log off; client_body_temp_path t1; proxy_temp_path t2; fastcgi_temp_path t3; uwsgi_temp_path t4; scgi_temp_path t5;
  server { listen unix:$folder/nginx http2; location / { grpc_pass grpc://unix:$folder/direct; } }
}
C
cat >haproxy.cfg <<C
listen grpc
  mode http
  timeout connect 5s
  timeout client 60s
  timeout server 60s
  bind unix@$folder/haproxy proto h2
  server backend unix@$folder/direct proto h2
C
root/usr/sbin/nginx -p "$folder" -e nginx.log -c nginx.conf &
LD_LIBRARY_PATH=root/usr/lib/x86_64-linux-gnu root/usr/sbin/haproxy -f haproxy.cfg 2>haproxy.log &

cat >server.py <<'P'
import time, grpc
from concurrent.futures import ThreadPoolExecutor
def watch(request, context):
    yield b"first event"
    time.sleep(60)
server = grpc.server(ThreadPoolExecutor())
server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("fleet", {"Watch": grpc.unary_stream_rpc_method_handler(watch)}),))
server.add_insecure_port("unix:direct")
server.start()
print("ready", flush=True)
server.wait_for_termination()
P
cat >client.py <<'P'
import subprocess, sys, grpc
for place in ["direct", "nginx", "haproxy"]:
    with subprocess.Popen([sys.executable, "server.py"], stdout=subprocess.PIPE) as server, grpc.insecure_channel("unix:" + place) as channel:
        server.stdout.readline()
        events = channel.unary_stream("/fleet/Watch")(b"", wait_for_ready=True, timeout=30)
        next(events)
        server.kill()
        print(f"{place}: {events.code().name}")
P
PYTHONPATH=lib python3 client.py | tee seen
printf 'direct: UNAVAILABLE\nnginx: INTERNAL\nhaproxy: UNKNOWN\n' | cmp -s - seen || { echo "this has changed"; exit 1; }
