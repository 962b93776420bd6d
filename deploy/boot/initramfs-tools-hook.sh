#!/bin/sh
# Copies the agent into the root file system that initramfs-tools starts. A failure does not stop the boot.
[ "$1" = prereqs ] && exit 0
/usr/bin/muster-agent install --next-root || echo "muster: failed to install the agent into the root file system" >/dev/kmsg
