# shellcheck shell=bash
# Sourced by all-features.sh. Adds a chart, and an edit that Muster must not revert.

configure() {
  "$HERE/prepare.sh" --tool helm
  node exec s1 install /dev/stdin /usr/local/bin/helm <"$K8S_LAB/../helm/4/helm"
  cp -r "$HERE/features/addons/chart" "$WORK/"
  echo "image: $(tools_image)" >"$WORK/values.yaml"
  edit_spec '.addons += [{ name: "shop", namespace: "shop", chart: "chart", values: "values.yaml" }]'
}

chart_identity() { kubectl -n shop get secret/key job/post-install -o 'jsonpath={.items[*].metadata.uid} {.items[0].data.key}'; }

populate() {
  kubectl -n shop patch configmap settings -p '{"data":{"value":"edited"}}'
  chart_identity >"$WORK/chart-identity"
}

verify() {
  check "the chart keeps its random key, and its hook has not run again" "$(chart_identity)" "$(<"$WORK/chart-identity")"
  check "its ConfigMap keeps the edit" "$(kubectl -n shop get configmap settings -o 'jsonpath={.data.value}')" edited
  check "its custom resource exists" "$(kubectl -n shop get basket first -o 'jsonpath={.kind}')" Basket
}
