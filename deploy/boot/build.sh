#!/bin/sh
# build.sh OUT AGENT…: builds the network boot files. Each AGENT is a static muster-agent. For each architecture, OUT receives the agent
# and ARCHITECTURE.cpio.gz, an initramfs with the agent, its units, and dracut and initramfs-tools hooks that copy both into the
# root file system. The output is reproducible. Requires cpio and gzip.
set -eu
[ $# -ge 2 ] || { sed -n '2,4s/^# //p' "$0" >&2; exit 2; }
here=$(cd "$(dirname "$0")" && pwd)
out=$1; shift
mkdir -p "$out"; out=$(cd "$out" && pwd)
root=$(mktemp -d); trap 'rm -rf "$root"' EXIT
units=usr/lib/systemd/system

for agent; do
  # e_machine of the ELF header.
  case $(od -An -tu1 -j18 -N1 "$agent" | tr -d ' ') in
    62) architecture=x86_64 ;;
    183) architecture=aarch64 ;;
    *) echo "$agent: not an x86_64 or aarch64 binary" >&2; exit 1 ;;
  esac
  rm -rf "${root:?}"/*
  # Avoid directories that are symlinks in some images: use usr/lib, never lib.
  mkdir -p "$root/usr/bin" "$root/$units" "$root/etc/systemd/system/multi-user.target.wants" "$root/etc/systemd/system/muster-agent.service.d"
  install -m 755 "$agent" "$root/usr/bin/muster-agent"
  install -m 644 "$here"/../systemd/muster-agent.service "$here"/../systemd/muster-agent-console.service "$root/$units/"
  install -m 644 "$here/console.conf" "$root/etc/systemd/system/muster-agent.service.d/"
  for unit in muster-agent muster-agent-console; do
    ln -s "/$units/$unit.service" "$root/etc/systemd/system/multi-user.target.wants/"
  done
  # The hook directory depends on the dracut version, so install to both.
  for hooks in usr/lib/dracut/hooks var/lib/dracut/hooks; do
    install -D -m 755 "$here/dracut-hook.sh" "$root/$hooks/pre-pivot/90-muster.sh"
  done
  install -D -m 644 "$here/initramfs-tools.conf" "$root/conf/conf.d/muster"
  install -D -m 755 "$here/initramfs-tools-hook.sh" "$root/scripts/init-bottom/muster"
  find "$root" -exec touch -h -d @0 {} +
  (cd "$root" && find . -mindepth 1 | LC_ALL=C sort | cpio --quiet --reproducible -o -H newc -R 0:0) | gzip "-${GZIP_LEVEL:-9}n" >"$out/$architecture.cpio.gz"
  install -m 755 "$agent" "$out/muster-agent-$architecture"
done
install -m 644 "$here/../systemd/muster-agent.service" "$out/"
(cd "$out" && sha256sum -- *.cpio.gz muster-agent* >SHA256SUMS)
