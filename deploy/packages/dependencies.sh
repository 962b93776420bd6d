# shellcheck shell=bash disable=SC2154 # deploy/package.sh sets the variables
# dependencies.sh: lists what the binaries contain besides Muster's own code. Sourced by deploy/package.sh.

heading() { printf '\n==== %s %s: %s\n' "$@"; } # NAME VERSION LICENCE
library() { # NAME VERSION LICENCE: adds a library that is not a crate to the bill of materials
  [ -n "$2" ] || fail "cannot find the version of $1. Next: update deploy/packages/dependencies.sh"
  printf '%s\t%s\t%s\n' "$@" >>"$work/libraries"
}

vendored_library() { # CRATE VERSION DIRECTORY: records the C library that a crate compiles
  case $1 in
    aws-lc-sys) library aws-lc "$(sed -n 's/^#define AWSLC_VERSION_NUMBER_STRING "\(.*\)"/\1/p' "$3/aws-lc/include/openssl/base.h")" \
      "$(sed -n 's/^license = "\(.*\)"/\1/p' "$3/Cargo.toml")" ;;
    libmimalloc-sys) library mimalloc "$(awk '$2 == "MI_MALLOC_VERSION" { printf "%d.%d.%d", $3 / 10000, $3 / 100 % 100, $3 % 100 }' \
      "$3/mimalloc/include/mimalloc.h")" MIT ;;
    zstd-sys) library zstd "${2#*+zstd.}" 'BSD-3-Clause OR GPL-2.0-only' ;;
    linux-raw-sys) ;;
    *-sys) fail "$1 may link a C library. Next: add it to deploy/packages/dependencies.sh" ;;
  esac
}

crate_notices() { # NAME VERSION LICENCE DIRECTORY AUTHORS
  local file files
  heading "$1" "$2" "$3"
  # Subdirectories hold the licences of vendored code.
  mapfile -t files < <(find "$4" -type f -regextype posix-extended ! -name '*.rs' ! -name '*.toml' \
    -iregex '.*/((un)?licen[sc]e|copying|copyright|notice|licenses/)[^/]*' -printf '%P\n' | sort)
  for file in "${files[@]}"; do printf '\n-- %s\n' "$file"; cat "$4/$file"; done
  [ "${#files[@]}" = 0 ] || return 0
  echo "The crate has no licence file. Its authors: ${5:-the $1 developers}"
  case ${3/\// OR } in
    Apache-2.0 | 'Apache-2.0 OR MIT' | 'MIT OR Apache-2.0') echo 'The text of Apache-2.0 is at the end of this file.' ;;
    MIT) sed -n '/^Permission/,$p' "$rust_documents/licenses/MIT.txt" ;;
    *) fail "$1 has no licence file. Next: add the text of $3 in deploy/packages/dependencies.sh" ;;
  esac
}

system_library() { # NAME LICENCE COMPILER ARCHIVE: records a library that the C compiler links, and prints its notices
  local package version
  package=$(dpkg-query --search "$(realpath "$("$3" "-print-file-name=$4")")") || fail "no Debian package owns $4 of $3. Next: use the distribution's gcc"
  package=${package%%: *} version=$(dpkg-query --show --showformat '${Version}' "$package")
  library "$1" "$version" "$2"
  heading "$1" "$version" "$2"
  cat "/usr/share/doc/${package%:*}/copyright"
}

toolchain_notices() {
  local machine compiler name rust
  rust=$(rustc --version | cut -d' ' -f2)
  library rust-std "$rust" 'MIT OR Apache-2.0'
  heading rust-std "$rust" 'MIT OR Apache-2.0'
  sed -E 's/<[^>]*>//g; s/&(quot|#34);/"/g; s/&#(39|x27);/\x27/g; s/&(lt|#60);/</g; s/&(gt|#62);/>/g; s/&(amp|#38);/\&/g; s/^\s+//' \
    "$rust_documents/COPYRIGHT-library.html" | cat --squeeze-blank
  for machine in "${machines[@]}"; do
    compiler=$machine-linux-gnu-gcc
    system_library glibc LGPL-2.1-or-later "$compiler" libc.a
    system_library libgcc 'GPL-3.0-or-later WITH GCC-exception-3.1' "$compiler" libgcc_eh.a
  done
  # The notices above only refer to these.
  for name in "$rust_documents/licenses/Unicode-3.0.txt" /usr/share/common-licenses/{LGPL-2.1,GPL-3,Apache-2.0}; do
    printf '\n==== The text of %s\n' "$(basename "$name" .txt)"
    cat "$name"
  done
}

list_dependencies() { # writes the CycloneDX bill of materials to $sbom, and the licence texts to $work/licences.txt
  local used=$work/used metadata=$work/metadata targets=("${machines[@]/%/-unknown-linux-gnu}") crate rust_documents
  sbom=$work/muster-$version.cdx.json rust_documents=$(rustc --print sysroot)/share/doc/rust
  [ -e "$rust_documents/COPYRIGHT-library.html" ] || fail "$rust_documents lacks the standard library's licences. Next: install Rust with rustup"
  cargo tree --locked "${targets[@]/#/--target=}" -p muster-server -p muster-agent -e normal,no-proc-macro --prefix none --format '{p}' |
    awk 'NF && !/^muster-/ {sub(/^v/, "", $2); print $1 "@" $2}' | sort -u >"$used"
  cargo metadata --locked --format-version 1 >"$metadata"
  {
    echo "Muster, including its dashboard's script, style sheet and logo, is licensed under Apache-2.0. Its binaries also contain the following."
    jq -r --rawfile used "$used" '($used | split("\n")) as $used | .packages[] | select("\(.name)@\(.version)" | IN($used[])) |
      [.name, .version, .license // "NOASSERTION", (.manifest_path | rtrimstr("/Cargo.toml")), (.authors | join(", "))] | @tsv' "$metadata" |
      sort | while IFS=$'\t' read -ra crate; do
        crate_notices "${crate[@]}"
        vendored_library "${crate[@]:0:2}" "${crate[3]}"
      done
    toolchain_notices
  } >"$work/licences.txt"
  jq -S --rawfile used "$used" --rawfile libraries "$work/libraries" --arg version "$version" --arg revision "$revision" \
    --arg date "$(date -u -d "@$SOURCE_DATE_EPOCH" +%FT%TZ)" -f deploy/packages/inside.jq "$metadata" >"$sbom"
}
