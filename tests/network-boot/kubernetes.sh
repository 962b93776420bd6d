# shellcheck shell=bash
# Sourced by image.sh, which provides OUT, ROOT, BASE and the kernel. Adds the Kubernetes binaries and a root that supports pivot_root.
mkdir -p "$ROOT/opt/cni/bin" "$ROOT"/etc/{containerd,kubernetes/manifests} "$ROOT/boot"
cp "$BASE"/usr/bin/{containerd,containerd-shim-runc-v2,ctr,kubeadm,kubelet,kubectl} "$ROOT/usr/bin/"
cp -L "$BASE/usr/sbin/runc" "$ROOT/usr/sbin/"
cp "$BASE"/usr/lib/cni/{bridge,host-local,loopback,portmap} "$ROOT/opt/cni/bin/"
cp "$BASE/etc/containerd/config.toml" "$ROOT/etc/containerd/"
cp "$BASE/etc/ssl/certs/ca-certificates.crt" "$ROOT/etc/ssl/certs/" # includes the CA of the lab's registry
cp "$OUT"/kernel/boot/config-* "$ROOT/boot/" # kubeadm reads the kernel configuration
ln -sf ../run/systemd/resolve/stub-resolv.conf "$ROOT/etc/resolv.conf"
cat >"$ROOT/etc/systemd/system/containerd.service" <<'U'
[Service]
Type=notify
ExecStart=/usr/bin/containerd
Delegate=yes
KillMode=process
Restart=always
TimeoutStartSec=600
[Install]
WantedBy=multi-user.target
U
cat >"$ROOT/etc/systemd/system/kubelet.service" <<'U'
[Unit]
After=containerd.service network-online.target
Wants=network-online.target
[Service]
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
ExecStart=/usr/bin/kubelet --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf --config=/var/lib/kubelet/config.yaml $KUBELET_KUBEADM_ARGS
Restart=always
RestartSec=10
[Install]
WantedBy=multi-user.target
U
# Tests log in as root with OUT/key.
[ -e "$OUT/key" ] || ssh-keygen -q -t ed25519 -N '' -C muster-tests -f "$OUT/key"
install -D -m 600 "$OUT/key.pub" "$ROOT/root/.ssh/authorized_keys"
printf '[Service]\nExecStart=/usr/sbin/dropbear -F -R -s\n' >"$ROOT/etc/systemd/system/dropbear.service"
mkdir -p "$ROOT/etc/dropbear"
for unit in containerd kubelet dropbear; do ln -sf "../$unit.service" "$ROOT/etc/systemd/system/multi-user.target.wants/"; done
printf 'overlay\nbr_netfilter\n' >"$ROOT/etc/modules-load.d/k8s.conf"
printf 'net.ipv4.ip_forward=1\n' >"$ROOT/etc/sysctl.d/99-k8s.conf"
# pivot_root does not work in an initramfs, so move all files, including the agent's, to a tmpfs.
cp /usr/bin/busybox "$ROOT/busybox"
rm -f "$ROOT/init"
cat >"$ROOT/init" <<'U'
#!/busybox sh
/busybox mkdir /next
/busybox mount -t tmpfs -o size=90%,mode=755 tmpfs /next
for each in /*; do
  case $each in /next | /busybox | /init) ;; *) /busybox mv "$each" /next/ ;; esac
done
/busybox mount -t devtmpfs dev /next/dev
exec /busybox switch_root /next /usr/lib/systemd/systemd
U
chmod +x "$ROOT/init"
