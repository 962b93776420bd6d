# shellcheck shell=bash
# Sourced by all-features.sh. Adds a health gate, and a budget for the Service that the observer calls.

configure() {
  edit_spec 'pool("worker"; . + { reboot: "when-required", drain: { timeout: "5m" }, healthGate: { pods: [{ namespace: "observer", selector: "app=web" }] } })'
}

populate() {
  kubectl -n observer patch deployment web --patch "$(<"$HERE/upgrade/spread.yaml")"
  kubectl -n observer create poddisruptionbudget web --selector app=web --min-available 1
  kubectl -n observer rollout status deployment web --timeout 2m | tail -n 1
}

verify() { check_eventually 30 "no cordon is left" / cordons; }
