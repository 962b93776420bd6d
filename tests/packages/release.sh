#!/bin/bash
# release.sh RELEASE: checks the files that `deploy/package.sh --release` built and deploy/sign.sh wrote to RELEASE.
set -euo pipefail
TOP=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=tests/common.sh
. "$TOP/tests/common.sh"
[ $# = 1 ] || usage
cd "$1"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'echo "FAILED: $BASH_COMMAND" >&2' ERR
read -ra keys <release-keys.txt
for KEY in "${keys[@]}"; do if minisign -V -q -P "$KEY" -m SHA256SUMS 2>/dev/null; then break; fi; done
version=$(jq -r .metadata.component.version ./*.cdx.json)
cargo_version=$(sed -n 's/^version = "\(.*\)"/\1/p' "$TOP/Cargo.toml")

section "the signed checksums cover every file"
commands_in docs/getting-started/install.md 'Verify other files' | KEY=$KEY bash -e
diff <(awk '{ print $2 }' SHA256SUMS | sort) <(find . -maxdepth 1 -type f ! -name 'SHA256SUMS*' -printf '%P\n' | sort)

while read -r machine architecture elf; do
  section "every format has the same $machine binaries"
  root=$work/$machine agent=muster-agent-$version-$machine
  mkdir -p "$root"/{deb,rpm,tar,image}
  [ "$(minisign -V -H -Q -P "$KEY" -m "$agent")" = "muster-agent $cargo_version $machine" ]
  tar -C "$root/tar" --strip-components 2 -xf "muster-$version-$machine.tar.gz"
  for program in muster muster-agent; do
    dpkg-deb --extract "apt/pool/main/m/$program/${program}_$version-1_$architecture.deb" "$root/deb"
    rpm2cpio "rpm/$program-$version-1.$machine.rpm" | cpio --quiet --extract --make-directories --directory "$root/rpm"
    [[ $(readelf --file-header "$root/tar/$program") = *"$elf"* ]]
    for format in deb rpm; do
      cmp "$root/tar/$program" "$root/$format/usr/bin/$program"
      zcat "$root/$format/usr/share/doc/$program/licences.txt.gz" | cmp - licences.txt
    done
  done
  cmp "$agent" "$root/tar/muster-agent"
  image=muster-$version-$machine.image.tar
  [ "$(skopeo inspect --format '{{.Architecture}}' "oci-archive:$image")" = "$architecture" ]
  tar -xOf "$image" "./$(tar -xOf "$image" ./manifest.json | jq -r '.[0].Layers[0]')" | tar -C "$root/image" -xz
  cmp "$root/tar/muster" "$root/image/usr/bin/muster"
  for other in x86_64 aarch64; do cmp "muster-agent-$version-$other" "$root/deb/usr/lib/muster/boot/muster-agent-$other"; done
done <<END
x86_64 amd64 X86-64
aarch64 arm64 AArch64
END

section "the package has the files of the empty-rack guide"
git diff --no-index "$TOP/deploy/image" "$work/x86_64/deb/usr/share/muster/deploy/image"
grep -oE '/usr/share/[a-z/.-]*[a-z]' "$TOP/docs/provisioning/empty-rack.md" | while read -r path; do ls "$work/x86_64/deb$path"; done
tar -tf "muster-os-$version-x86_64.tar" --wildcards '*/'{vmlinuz,initrd.img,disk.raw.zst}
tar -xOf "muster-os-$version-x86_64.tar" --wildcards '*/packages.txt' | grep '^linux-image-amd64 '

section "the notices and the bill of materials are complete"
jq -e '["aws-lc", "glibc", "libgcc", "mimalloc", "rust-std", "tokio", "zstd"] - [.components[].name] == []' ./*.cdx.json
[ "$(jq '[.components[] | select(.name == "glibc")] | length' ./*.cdx.json)" = 1 ] || die "the architectures have different versions of glibc"
jq -r '.components[] | select(.purl) | "==== \(.name) \(.version):"' ./*.cdx.json |
  while read -r heading; do grep -qF "$heading" licences.txt || die "licences.txt lacks $heading"; done
for text in 'Meta Platforms' 'Daan Leijen' 'fiat-crypto' 'GNU LESSER GENERAL PUBLIC LICENSE' 'GCC RUNTIME LIBRARY EXCEPTION' 'Rust Standard Library'; do
  grep -qF "$text" licences.txt || die "licences.txt lacks '$text'"
done
[ "$(cd "$TOP/server/dashboard/src/assets" && echo *)" = 'logo.svg page.css page.js' ] ||
  die "the dashboard's assets have changed; update their notice in deploy/packages/dependencies.sh"

section "the agents contain the release keys"
for machine in x86_64 aarch64; do grep -qFf release-keys.txt "muster-agent-$version-$machine" || die "the $machine agent lacks the keys"; done
