# shellcheck shell=bash
# conda-forge.sh: sourced by prepare.sh. Kubernetes' programs from conda-forge. Both ways say the digest of each archive
# that they have taken, and nothing of it runs before that is compared.

by_micromamba() { # FOLDER PACKAGE…
  local folder=$1; shift
  export CONDA_PKGS_DIRS=$folder
  logged "micromamba can't get $*" micromamba create --yes --quiet --root-prefix "$folder" --prefix "$folder/none" \
    --no-deps --download-only --override-channels --channel conda-forge "$@"
  (cd "$folder" && find . \( -name '*.conda' -o -name '*.tar.bz2' \) -exec sha256sum {} +) | sed 's|[^ ]*/||' >"$folder/digests"
}

by_rattler() { # FOLDER PACKAGE…
  local folder=$1 tool; shift
  tool=$LAB/py-rattler
  if ! [ -e "$tool/ready" ]; then
    logged "python3 can't make an environment: apt-get install python3-venv, or install micromamba" python3 -m venv --clear "$tool"
    logged "PyPI's py-rattler can't be had" "$tool/bin/pip" install --require-hashes -r "$PARTS/py-rattler.txt"
    touch "$tool/ready"
  fi
  logged "py-rattler can't get $*" "$tool/bin/python" "$PARTS/conda_forge.py" "$folder" "$@"
}

compare() { # FILE: each line in it against what is written down; only a version that is not there at all is let through
  local digest name known
  while read -r digest name; do
    known=$(awk -v name="$name" '$2 == name { print $1 }' "$PARTS/conda-forge.sha256")
    if [ -n "$known" ]; then
      [ "$digest" = "$known" ] || die "$name is not what it was: its digest is $digest, and should be $known"
    elif grep -qF "  ${name%-*}-" "$PARTS/conda-forge.sha256"; then
      die "$name is another build than the ones in $PARTS/conda-forge.sha256"
    else
      echo "$name: no digest is written down, so this is taken on the registry's word ($digest)" >&2
    fi
  done <"$1"
}

from_conda_forge() { # FOLDER PACKAGE=VERSION…
  local folder=$1; shift
  mkdir -p "$folder"
  if command -v micromamba >/dev/null; then by_micromamba "$folder" "$@"; else by_rattler "$folder" "$@"; fi
  [ "$(wc -l <"$folder/digests")" = $# ] || die "conda-forge gave other packages than $*"
  compare "$folder/digests"
}
