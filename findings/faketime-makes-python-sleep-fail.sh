#!/usr/bin/env bash
# A test uses libfaketime 0.9.10 (Debian 12) with Python 3.11.2 to shift the wall clock but not the monotonic clock. The documented setting
# for this is FAKETIME_DONT_FAKE_MONOTONIC=1.
#
# Expected: time.sleep(0.2) sleeps for 0.2 s with that setting, and needs it.
# Actual:   it works only without the setting. With it, time.sleep raises OSError 22 (invalid argument) at any offset, including 0. Since
#           3.11, Python sleeps until an absolute monotonic time (clock_nanosleep with TIMER_ABSTIME).
#
# Fails if this behaviour changes. Needs Debian 12 on amd64 with apt-get. Uses a temporary directory and installs nothing.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
apt-get download -q libfaketime=0.9.10-2.1 python3.11-minimal=3.11.2-6+deb12u* libpython3.11-minimal=3.11.2-6+deb12u* >/dev/null 2>&1
for package in *.deb; do dpkg-deb -x "$package" root; done

sleeps() { # SETTING OFFSET
    env -i PYTHONHOME="$folder/root/usr" FAKETIME="$2" FAKETIME_DONT_FAKE_MONOTONIC="$1" \
        LD_PRELOAD="$folder/root/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1" \
        "$folder/root/usr/bin/python3.11" -c '
import time
before = time.monotonic()
try:
    time.sleep(0.2)
    print("slept" if time.monotonic() - before > 0.19 else "woke early")
except OSError as error:
    print("error", error.errno)'
}

status=0
for offset in +0 +400d -1h; do
    for expected in "0 slept" "1 error 22"; do
        setting=${expected%% *}
        seen=$(sleeps "$setting" "$offset")
        echo "offset $offset, FAKETIME_DONT_FAKE_MONOTONIC=$setting: $seen"
        [ "$seen" = "${expected#* }" ] || status=1
    done
done
[ "$status" = 0 ] || echo "this has changed"
exit "$status"
