# shellcheck shell=bash
# Sourced by the benchmarks that need no machines, after common.sh. Runs the servers of $BIN on loopback, with their files in $RUN.
NETWORK=127.55.0 CALLED=1
export no_proxy='*'

# The processes of the current scenario, by a name that is also that of their log in $RUN.
declare -A PID=()
start() { "${@:2}" </dev/null >"$RUN/$1.log" 2>&1 & PID[$1]=$!; } # NAME COMMAND…
stop() { kill -KILL "${PID[$1]}" || true; wait "${PID[$1]}" || true; unset "PID[$1]"; } 2>/dev/null

# Runs a command with the context of the server $CALLED.
muster() { MUSTER_CONFIG=$RUN/s$CALLED/context.toml "$BIN/muster" "$@"; }
serve() { start "s$1" env MUSTER_CONFIG="$RUN/s$1/context.toml" "$BIN/muster" server run --config "$RUN/s$1/server.toml"; } # ID
leader() { muster get servers -o json | jq -er '.items[] | select(.state == "Leader") | .id'; }
start_fleet() { # SERVERS: 1 or 3
  local id pin
  for id in $(seq "$1"); do
    mkdir "$RUN/s$id"
    cat >"$RUN/s$id/server.toml" <<END
[server]
data_dir = "$RUN/s$id/data"
listen = "$NETWORK.$id"
advertise = "$NETWORK.$id"
promote_after = "1s"
[seal]
kind = "file"
path = "$RUN/s$id/seal.key"
END
  done
  CALLED=1
  serve 1
  retry 60 muster status
  [ "$1" = 3 ] || return 0
  pin=$(muster status -o json | jq -r .rootPin)
  for id in 2 3; do
    muster -q server token create >"$RUN/token"
    start "join-$id" env MUSTER_CONFIG="$RUN/s$id/context.toml" "$BIN/muster" server join "https://$NETWORK.1:9443" --ca "$pin" \
      --token-file "$RUN/token" --config "$RUN/s$id/server.toml"
    retry 60 grep 'server approve' "$RUN/join-$id.log"
    muster -q server approve "$id" --yes --fingerprint "$(grep -om1 'sha256:[0-9a-f]*' "$RUN/join-$id.log")" >/dev/null
    wait "${PID[join-$id]}"
    unset "PID[join-$id]"
    serve "$id"
  done
  for id in 2 3; do retry 60 muster server promote "$id"; done
  # A server registers its host's user up to 10 seconds after its promotion.
  for id in 1 2 3; do CALLED=$id retry 60 has_three_voters; done
}

memory_kib() { awk -v field="$2:" '$1 == field { print $2 }' "/proc/$1/status"; } # PID FIELD
cpu_ticks() { awk '{ print $14 + $15 }' "/proc/$1/stat"; } # PID
metrics() { curl -sf -m 60 "http://$NETWORK.$1:9080/metrics"; } # ID
# Prints the sum of the series that match a regular expression. Prints nothing if the server does not answer.
metric() { metrics "$1" | awk -v series="^$2$" '$1 ~ series { sum += $2 } END { if (NR) printf "%.15g", sum }'; } # ID SERIES
