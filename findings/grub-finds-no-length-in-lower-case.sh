#!/usr/bin/env bash
# The http module of GRUB 2.06 (Debian 12) reads a file from a server that sends lower-case header names, as many servers do.
#
# Expected: header names are case-insensitive (RFC 9110, 5.1), so both files are read.
# Actual:   `cat` prints the file sent with `Content-Length`. For the one with `content-length` it prints nothing, and reports "timeout
#           reading" after a few seconds.
#
# Fails if this behaviour changes. Needs Debian 12 on amd64 with qemu-system-x86, ipxe-qemu, python3 and apt-get. Uses a temporary directory
# and installs nothing. The VM has a private network. Takes 30 seconds.
set -euo pipefail
folder=$(mktemp -d)
server=
trap '[ -z "$server" ] || kill "$server"; rm -rf "$folder"' EXIT
cd "$folder"
apt-get download -q grub-common=2.06-13+deb12u2 grub-pc-bin=2.06-13+deb12u2 libdevmapper1.02.1 >/dev/null 2>&1
for package in *.deb; do dpkg-deb -x "$package" root; done

cat >server.py <<'P'
import socketserver
BODY = b"hello from the server\n"
class Answer(socketserver.StreamRequestHandler):
    def handle(self):
        path = self.rfile.readline().split()[1].decode()
        while self.rfile.readline().strip():
            pass
        name = "content-length" if "lower" in path else "Content-Length"
        self.wfile.write(f"HTTP/1.1 200 OK\r\n{name}: {len(BODY)}\r\nConnection: close\r\n\r\n".encode() + BODY)
with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Answer) as server:
    print(server.server_address[1], flush=True)
    server.serve_forever()
P
python3 server.py >port & server=$!
until [ -s port ]; do sleep 0.1; done
place="(http,10.0.2.2:$(cat port))"

mkdir tftp
cat >tftp/grub.cfg <<G
serial
terminal_output serial
net_bootp
for name in Capital lower; do
  echo "\$name:"; cat $place/\$name
done
halt
G
echo 'normal (tftp,10.0.2.2)/grub.cfg' >start.cfg
LD_LIBRARY_PATH=root/lib/x86_64-linux-gnu root/usr/bin/grub-mkimage -d root/usr/lib/grub/i386-pc -O i386-pc-pxe -o tftp/core.0 -c start.cfg -p / \
    pxe tftp http net normal echo cat halt serial terminal
timeout 120 qemu-system-x86_64 -m 128 -display none -serial file:console -no-reboot -boot n \
    -netdev user,id=n0,tftp=tftp,bootfile=core.0 -device virtio-net-pci,netdev=n0 || true
tr -d '\r' <console | grep -aE 'hello|timeout' | tee seen
printf "hello from the server\nerror: timeout reading \`/lower'.\n" | cmp -s - seen || { echo "this has changed"; exit 1; }
