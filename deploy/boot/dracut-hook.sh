#!/bin/sh
# Copies the agent into the root file system that dracut starts. A failure does not stop the boot. dracut sources this file, so getarg
# also sees arguments built into the initramfs. Those are not on the kernel command line, so they are passed on in a file.
if /usr/bin/muster-agent install --next-root; then
  (
    umask 077
    for name in SERVER=server CA_HASH=ca ROLE=role NODE=node LABELS=labels TOKEN=token; do
      value=$(getarg "muster.${name#*=}=") && echo "MUSTER_AGENT_${name%=*}=$value"
    done >/run/muster-boot/environment
  )
  mkdir -p /run/systemd/system/muster-agent.service.d
  printf '[Service]\nEnvironmentFile=/run/muster-boot/environment\n' >/run/systemd/system/muster-agent.service.d/environment.conf
else
  echo "muster: failed to install the agent into the root file system" >/dev/kmsg
fi
