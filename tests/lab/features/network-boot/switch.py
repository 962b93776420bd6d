#!/usr/bin/env python3
"""Connect a VM's 2 NICs to the lab's network, as a switch with VLAN 20. The host's kernel may lack VLANs.

Port N is UDP port 7000 + N on the loopback address, and sends to QEMU at 7010 + N. The uplink is the tap device `vm`.
A port gets tagged frames after the VM has sent it a tagged IPv4 or ARP frame, and untagged ones after an untagged one, as during a network boot.
Each change is printed.
"""
import fcntl
import os
import select
import socket
import struct

TUNSETIFF, TAP_WITHOUT_HEADER = 0x400454CA, 0x1002
TAG, IPV4, ARP = b"\x81\x00\x00\x14", b"\x08\x00", b"\x08\x06"

uplink = os.open("/dev/net/tun", os.O_RDWR)
fcntl.ioctl(uplink, TUNSETIFF, struct.pack("16sH22x", b"vm", TAP_WITHOUT_HEADER))
ports = [socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in range(2)]
for number, port in enumerate(ports):
    port.bind(("127.0.0.1", 7000 + number))
is_tagged, port_of = [False, False], {}

while True:
    for source in select.select([uplink, *ports], [], [])[0]:
        if source == uplink:
            frame = os.read(uplink, 65536)
            for number in [port_of[frame[:6]]] if frame[:6] in port_of else range(len(ports)):
                ports[number].sendto(frame[:12] + (TAG if is_tagged[number] else b"") + frame[12:], ("127.0.0.1", 7010 + number))
            continue
        number, frame = ports.index(source), source.recv(65536)
        has_tag = frame[12:14] == TAG[:2] and int.from_bytes(frame[14:16], "big") & 0xFFF == TAG[3]
        frame = frame[:12] + frame[16:] if has_tag else frame
        if frame[12:14] in (IPV4, ARP):
            if is_tagged[number] != has_tag:
                print(f"port {number}: {'VLAN 20' if has_tag else 'untagged'}", flush=True)
            is_tagged[number], port_of[frame[6:12]] = has_tag, number
            os.write(uplink, frame)
