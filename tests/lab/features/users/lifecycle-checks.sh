# shellcheck shell=bash
# Sourced by all-features.sh. Adds a viewer, and a revoked administrator whose certificate has not expired.

# shellcheck source=tests/lab/access.sh
. "$HERE/access.sh"

populate() {
  muster -q user add ann --role viewer --to "$WORK/ann" >/dev/null
  muster -q user add bob --role admin --to "$WORK/bob" >/dev/null
  as_user ann muster -q kubeconfig lab
  as_user bob muster -q kubeconfig lab
  jq -er '.certificate + .key' "$WORK"/bob/*.kubectl >"$WORK/bob.pem"
  check "the administrator has access" "$(status_of_revoked_user)" 200
  muster user revoke bob --yes
}

status_of_revoked_user() { in_lab curl -sk -m 3 --cert "$WORK/bob.pem" -o /dev/null -w '%{http_code}' https://192.0.2.11:6443/api/v1/pods; }
viewer_rights() { local kind; for kind in pods secrets; do as_user ann kubectl auth can-i list $kind -A || true; done | xargs; }

verify() { # OPERATION
  local refusal=403
  # Each kubeconfig has a copy of the CA.
  [ "$1" != rotate-ca ] || as_user ann muster -q kubeconfig lab
  [ ! -e "$WORK/retired-first" ] || refusal=401
  check_eventually 60 "the viewer can list Pods but not Secrets" "yes no" viewer_rights
  check_eventually 60 "the revoked administrator is refused" $refusal status_of_revoked_user
}
