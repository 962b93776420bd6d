#!/bin/bash
# readme.sh: runs the README's one command for a real cluster, which runs the quick start against the deb, and then uses the result.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
on_server() { "$HERE/try.sh" shell s1 "$@"; }

"$HERE/try.sh"
trap '"$HERE/try.sh" down' EXIT
on_server kubectl run hello --image "$(on_server kubectl -n observer get deployment web -o 'jsonpath={..image}')" -- -c 'curl -sSf --retry 10 --retry-all-errors http://web.observer && sleep 600'
on_server kubectl wait pod/hello --for condition=Ready --timeout 2m
on_server timeout 60 sh -c 'until kubectl logs hello | grep ^web-; do sleep 1; done'
echo "ok: a Pod reaches a Service by name"
"$HERE/node.sh" off s1
"$HERE/node.sh" on s1
on_server timeout 60 sh -c 'until muster status; do sleep 1; done'
on_server kubectl get node n1
echo "ok: muster and kubectl work for root after a power cut of the server's host"
