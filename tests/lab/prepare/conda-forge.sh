# shellcheck shell=bash
# Sourced by prepare.sh. Downloads packages from conda-forge, and verifies their digests before anything is run.

by_micromamba() { # DIRECTORY PACKAGE…
  local directory=$1; shift
  export CONDA_PKGS_DIRS=$directory
  logged "micromamba cannot download $*" micromamba create --yes --quiet --root-prefix "$directory" --prefix "$directory/none" \
    --no-deps --download-only --override-channels --channel conda-forge "$@"
  (cd "$directory" && find . \( -name '*.conda' -o -name '*.tar.bz2' \) -exec sha256sum {} +) | sed 's|[^ ]*/||' >"$directory/digests"
}

by_rattler() { # DIRECTORY PACKAGE…
  local directory=$1 tool; shift
  tool=$LAB/py-rattler
  if ! [ -e "$tool/ready" ]; then
    logged "cannot create a Python environment: apt-get install python3-venv, or install micromamba" python3 -m venv --clear "$tool"
    logged "cannot install py-rattler from PyPI" "$tool/bin/pip" install --require-hashes -r "$PARTS/py-rattler.txt"
    touch "$tool/ready"
  fi
  logged "py-rattler cannot download $*" "$tool/bin/python" "$PARTS/conda_forge.py" "$directory" "$@"
}

# Compares digests with conda-forge.sha256. A version that is not listed there is accepted with a warning.
verify_digests() { # FILE
  local digest name known
  while read -r digest name; do
    known=$(awk -v name="$name" '$2 == name { print $1 }' "$PARTS/conda-forge.sha256")
    if [ -n "$known" ]; then
      [ "$digest" = "$known" ] || die "digest mismatch for $name: got $digest, expected $known"
    elif grep -qF "  ${name%-*}-" "$PARTS/conda-forge.sha256"; then
      die "$name is not one of the builds listed in $PARTS/conda-forge.sha256"
    else
      echo "warning: $name has no pinned digest; it is $digest" >&2
    fi
  done <"$1"
}

from_conda_forge() { # DIRECTORY PACKAGE=VERSION…
  local directory=$1; shift
  mkdir -p "$directory"
  if command -v micromamba >/dev/null; then by_micromamba "$directory" "$@"; else by_rattler "$directory" "$@"; fi
  [ "$(wc -l <"$directory/digests")" = $# ] || die "conda-forge returned other packages than $*"
  verify_digests "$directory/digests"
}
