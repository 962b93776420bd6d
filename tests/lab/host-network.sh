# shellcheck shell=bash
# Sourced after lab.sh and prepare/debian.sh by tests that give the workers n2 and n3 their network with netplan.

# shellcheck disable=SC2034 # for the tests
PORT='.pools[1].host.network.ethernets.eth0'

install_netplan() { # NODE
  tar -C "$WORK/netplan" -c . | node exec "$1" sh -c 'mkdir /run/debs && tar -C /run/debs -x && dpkg --install --force-depends-version /run/debs/*.deb &&
    ln -sf ../run/systemd/resolve/resolv.conf /etc/resolv.conf && systemctl start systemd-resolved && sync' >>"$WORK/dpkg.log" 2>&1
}
write_cluster() {
  jq -n --arg version "$KUBERNETES" '
    def nodes: map({ name: "n\(.)", address: "192.0.2.1\(.)" });
    { apiVersion: "muster/v1", kind: "Cluster", metadata: { name: "lab" }, spec: {
      kubernetes: { $version, endpoint: "192.0.2.11:6443" }, admission: "bound",
      addons: [{ name: "network-plugin", files: ["network-plugin.yaml"] }],
      pools: [{ name: "cp", role: "control-plane", nodes: [1] | nodes },
        { name: "worker", role: "worker", maxUnavailable: 2, nodes: [2, 3] | nodes, host: { network: { ethernets: { eth0: {
          addresses: ["{address}/24"], routes: [{ to: "default", via: "192.0.2.1" }], nameservers: { addresses: ["192.0.2.1"] } } } } } }] } }' >"$WORK/cluster.yaml"
}
edit() { jq ".spec |= ($1)" "$WORK/cluster.yaml" >"$WORK/edited.yaml" && mv "$WORK/edited.yaml" "$WORK/cluster.yaml"; } # FILTER
roll_out() { muster cluster apply -f "$WORK/cluster.yaml" --yes --wait "$@"; }                                          # [ARGUMENT…]
revert() { cp "$WORK/before-section.yaml" "$WORK/cluster.yaml"; roll_out --overwrite-drift >/dev/null; }
gateway() { node exec "$1" ip -4 route show default | cut -d' ' -f3 | xargs; } # NODE
# Prints a node's addresses, gateways and MTU.
network() { echo "$(node exec "$1" ip -4 -brief address show eth0 | xargs | cut -d' ' -f3-) $(gateway "$1") $(node exec "$1" cat /sys/class/net/eth0/mtu)"; } # NODE
networks() { echo "$(network n2), $(network n3)"; }
boot_ids() { node exec n2 cat /proc/sys/kernel/random/boot_id; node exec n3 cat /proc/sys/kernel/random/boot_id; }
