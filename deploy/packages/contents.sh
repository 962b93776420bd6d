# shellcheck shell=bash disable=SC2154 # deploy/package.sh sets the variables
# contents.sh: defines the contents of each package and builds each format. Sourced by deploy/package.sh.

put() { # MODE FILE PATH: installs a file under $root
  install -D -m "$1" "$2" "$root/$3"
}
unit() { put 644 "deploy/systemd/$1" "usr/lib/systemd/system/$1"; }
native() { "$work/bin/$host/$1" "${@:2}"; } # PROGRAM ARGUMENT…: runs the build for this host
completions() { # PROGRAM
  mkdir -p "$root"/usr/share/{bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}
  native "$1" completion bash >"$root/usr/share/bash-completion/completions/$1"
  native "$1" completion zsh >"$root/usr/share/zsh/site-functions/_$1"
  native "$1" completion fish >"$root/usr/share/fish/vendor_completions.d/$1.fish"
}
documents() { # PROGRAM: installs the documentation that every package includes
  local directory=$root/usr/share/doc/$1
  mkdir -p "$directory"
  sed "s/@YEAR@/$(date -d "@$SOURCE_DATE_EPOCH" +%Y)/" deploy/packages/copyright >"$directory/copyright"
  gzip -9n <"$work/licences.txt" >"$directory/licences.txt.gz"
  gzip -9n <CHANGELOG.md >"$directory/changelog.gz"
}

stage_files() { # FOLDER: stages the file trees of both packages
  local root=$1/muster manual=$stage/manual file page
  native muster help --man-pages "$manual"
  put 755 "$BIN/muster" usr/bin/muster
  put 755 deploy/systemd/muster-on-disk usr/sbin/muster-on-disk
  unit muster.service
  put 644 deploy/sysusers/muster.conf usr/lib/sysusers.d/muster.conf
  put 644 deploy/config/server.toml etc/muster/server.toml
  put 644 deploy/packages/needrestart.conf etc/needrestart/conf.d/muster.conf
  deploy/boot/build.sh "$root/usr/lib/muster/boot" "$work"/bin/*/muster-agent
  find deploy/image -type f | while read -r file; do
    put "$([ -x "$file" ] && echo 755 || echo 644)" "$file" "usr/share/muster/$file"
  done
  completions muster
  documents muster
  for page in README.md SECURITY.md deploy/{README.md,prometheus/*,grafana/*,kubernetes/*/*,ansible/*.yml,ansible/roles/*/*/*} \
    docs/{*.md,*.png,*/*.md,images/*} examples/{*.*,*/*.*,*/*/*}; do
    put 644 "$page" "usr/share/doc/muster/$page"
  done
  chmod 755 "$root"/usr/share/doc/muster/examples/{client.py,pipeline.sh}
  for page in proto/muster/*/v1/*.proto; do put 644 "$page" "usr/share/muster/$page"; done
  native muster cluster schema >"$root/usr/share/muster/cluster.schema.json"
  mkdir -p "$root"/usr/share/man/man{1,8}
  for page in "$manual"/*; do
    case ${page##*/} in muster-agent*) ;; *) gzip -9n <"$page" >"$root/usr/share/man/man1/${page##*/}.gz" ;; esac
  done
  gzip -9n <deploy/systemd/muster-on-disk.8 >"$root/usr/share/man/man8/muster-on-disk.8.gz"

  root=$1/muster-agent
  put 755 "$BIN/muster-agent" usr/bin/muster-agent
  unit muster-agent.service
  unit muster-agent-console.service
  put 644 deploy/tmpfiles/muster-agent.conf usr/lib/tmpfiles.d/muster-agent.conf
  put 644 deploy/config/agent.toml etc/muster/agent.toml
  put 644 deploy/packages/needrestart-agent.conf etc/needrestart/conf.d/muster-agent.conf
  completions muster-agent
  documents muster-agent
  mkdir -p "$root/usr/share/man/man1"
  for page in "$manual"/muster-agent*; do gzip -9n <"$page" >"$root/usr/share/man/man1/${page##*/}.gz"; done
}

deb() { # PACKAGE
  local root=$stage/deb-$1 name
  cp -a "$stage/files/$1" "$root"
  mkdir -p "$root/DEBIAN" "$root/usr/share/lintian/overrides"
  [ ! -e "$root/usr/share/zsh" ] || mv "$root/usr/share/zsh/site-functions" "$root/usr/share/zsh/vendor-completions"
  install -m 644 "deploy/packages/deb/$1/lintian" "$root/usr/share/lintian/overrides/$1"
  printf '%s (%s-1) unstable; urgency=medium\n\n  * Built from commit %s.\n\n -- %s  %s\n' "$1" "$version" "$revision" "$maintainer" \
    "$(date -R -d "@$SOURCE_DATE_EPOCH")" | gzip -9n >"$root/usr/share/doc/$1/changelog.Debian.gz"
  for name in postinst prerm postrm; do install -m 755 "deploy/packages/deb/$1/$name" "$root/DEBIAN/"; done
  (cd "$root" && find etc -type f | sort | sed 's|^|/|' >DEBIAN/conffiles
    find . -path ./DEBIAN -prune -o -type f -printf '%P\n' | sort | grep -v '^etc/' | xargs -d '\n' md5sum >DEBIAN/md5sums)
  sed -e "s/@VERSION@/$version/; s/@ARCHITECTURE@/$architecture/; s/@SIZE@/$(du -sk --apparent-size "$root" | cut -f1)/" -e "s/@MAINTAINER@/$maintainer/" \
    "deploy/packages/deb/$1/control" >"$root/DEBIAN/control"
  find "$root" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
  dpkg-deb --root-owner-group -Z"$compression" --build "$root" "$out/$1_$version-1_$architecture.deb" >/dev/null
}

rpms() {
  local package
  for package in muster muster-agent; do
    # Only here: a deb refers to the copy in /usr/share/common-licenses.
    install -D -m 644 LICENSE "$stage/files/$package/usr/share/licenses/$package/LICENSE"
    # List the package's own directories too, because rpm removes only those that it owns.
    (cd "$stage/files/$package" && find . -type d -path '*/muster*' -printf '%%dir /%P\n' -o -type f -printf '/%P\n' | sort |
      sed 's|^/etc/|%config(noreplace) &|; s|^/usr/share/doc/|%doc &|; s|^/usr/share/licenses/|%license &|') >"$stage/files/$package.files"
  done
  rpmbuild --quiet -bb --target "$machine" \
    --define "_topdir $stage/rpm" --define "_rpmdir $out" --define "_rpmfilename %%{name}-%%{version}-%%{release}.%%{arch}.rpm" \
    --define "staged_files $stage/files" --define "muster_version $version" --define "packager_of_muster $maintainer" \
    --define "commit $revision" --define "day_of_commit $(date -d "@$SOURCE_DATE_EPOCH" '+%a %b %d %Y')" deploy/packages/muster.spec >/dev/null
}

write_tar() { # FOLDER: writes a reproducible tar archive
  tar -C "$1" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" --format=gnu -c .
}

archive() { # packs the static binaries with their dependency information
  local name=muster-$version-$machine
  mkdir -p "$stage/archive/$name"
  cp "$BIN/muster" "$BIN/muster-agent" "$sbom" "$work/licences.txt" LICENSE README.md CHANGELOG.md "$stage/archive/$name/"
  write_tar "$stage/archive" | gzip -9n >"$out/$name.tar.gz"
}

image() { # builds an OCI layout with a Docker manifest, for `podman load`, `docker load`, `ctr images import` and `skopeo`
  local root=$stage/image layout=$stage/oci layer config manifest
  local own=(run/muster-user var/lib/muster var/lib/muster-seal)
  mkdir -p "$root"/{etc,tmp,usr} "${own[@]/#/$root/}" "$layout/blobs/sha256"
  (cd "$stage/files/muster" && cp -a --parents usr/bin/muster usr/lib/muster "$root/")
  install -D -m 644 -t "$root/usr/share/doc/muster" LICENSE "$work/licences.txt"
  echo 'muster:x:65532:65532:Muster server:/run/muster-user:/' >"$root/etc/passwd"
  blob() { # stores standard input as a blob and prints its descriptor
    local file; file=$(mktemp "$stage/blob-XXXXXX"); cat >"$file"
    local digest size; digest=$(sha256sum "$file" | cut -d' ' -f1); size=$(stat -c %s "$file")
    mv "$file" "$layout/blobs/sha256/$digest"; chmod 644 "$layout/blobs/sha256/$digest"
    jq -cn --arg type "$1" --arg digest "sha256:$digest" --argjson size "$size" '{mediaType: $type, digest: $digest, size: $size}'
  }
  chmod 1777 "$root/tmp"
  # 65532 is an unprivileged user that owns the server's writable directories.
  tar -C "$root" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" --format=gnu "${own[@]/#/--exclude=./}" \
    -cf "$stage/layer.tar" .
  tar -C "$root" --sort=name --owner=65532 --group=65532 --numeric-owner --mode=0700 --mtime="@$SOURCE_DATE_EPOCH" --format=gnu -rf "$stage/layer.tar" \
    "${own[@]/#/./}"
  layer=$(gzip -9n <"$stage/layer.tar" | blob application/vnd.oci.image.layer.v1.tar+gzip)
  config=$(jq -cn --arg architecture "$architecture" --arg created "$(date -u -d "@$SOURCE_DATE_EPOCH" +%FT%TZ)" --arg revision "$revision" --arg version "$version" \
    --arg layer "sha256:$(sha256sum "$stage/layer.tar" | cut -d' ' -f1)" -f deploy/packages/image.jq | blob application/vnd.oci.image.config.v1+json)
  manifest=$(jq -cn --argjson config "$config" --argjson layer "$layer" \
    '{schemaVersion: 2, mediaType: "application/vnd.oci.image.manifest.v1+json", config: $config, layers: [$layer]}' | blob application/vnd.oci.image.manifest.v1+json)
  # Image tags cannot contain ~.
  jq -cn --argjson manifest "$manifest" --arg tag "${version//\~/-}" '{schemaVersion: 2, manifests: [$manifest + {annotations:
    {"org.opencontainers.image.ref.name": $tag, "io.containerd.image.name": "localhost/muster:\($tag)"}}]}' >"$layout/index.json"
  echo '{"imageLayoutVersion":"1.0.0"}' >"$layout/oci-layout"
  jq -cn --argjson config "$config" --argjson layer "$layer" --arg tag "${version//\~/-}" \
    'def path: "blobs/" + (.digest | sub(":"; "/"));
     [{Config: ($config | path), Layers: [$layer | path], RepoTags: ["localhost/muster:\($tag)"]}]' >"$layout/manifest.json"
  write_tar "$layout" >"$out/muster-$version-$machine.image.tar"
}
