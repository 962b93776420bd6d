# Packages the files that deploy/package.sh has staged. Run by that script.
Name: muster
Version: %{muster_version}
Release: 1
Summary: Server and CLI for provisioning kubeadm clusters on bare metal
License: Apache-2.0
Packager: %{packager_of_muster}
Group: System Environment/Daemons
Requires: systemd
# The binaries are static, and the scripts are examples or belong to the OS image.
AutoReqProv: no
%global debug_package %{nil}
%global __strip /bin/true
%global __os_install_post %{nil}
%global _build_id_links none
%global _buildhost reproducible
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1
%global _binary_payload w9.gzdio

%description
A server creates a cluster's certificate authority, tokens and certificate key
before any machine exists, and instructs each machine once it has
booted. Machines join with unmodified kubeadm.

This package contains the server, the CLI, and the agents for machines
that boot over the network. It does not start the server, because the first
start creates a fleet.

%package -n muster-agent
Summary: Agent that joins this machine to a Kubernetes cluster
Group: System Environment/Daemons
Requires: systemd
Suggests: keepalived
AutoReqProv: no

%description -n muster-agent
The agent enrols with the servers of a Muster fleet, waits for approval and
runs kubeadm as instructed. It requires kubeadm, a kubelet and a
container runtime.

Its service starts only if a fleet is configured: by the kernel
command line, a credential, or /etc/muster/agent.toml.

%install
cp -a %{staged_files}/muster/. %{staged_files}/muster-agent/. %{buildroot}/

%files -f %{staged_files}/muster.files
%files -n muster-agent -f %{staged_files}/muster-agent.files

%post
systemd-sysusers muster.conf || :
[ ! -d /run/systemd/system ] || systemctl daemon-reload || :
if [ $1 -eq 1 ]; then
  echo "muster: not started yet. To create a new fleet, run 'muster server init'. To join one, see /usr/share/doc/muster/docs/admin/high-availability.md."
elif [ -d /run/systemd/system ] && systemctl --quiet is-active muster.service; then
  echo "muster: the previous version is still running. Restart the servers one at a time: systemctl restart muster"
fi

%preun
if [ $1 -eq 0 ] && [ -d /run/systemd/system ]; then
  systemctl --no-reload disable --now muster.service || :
fi

%postun
if [ $1 -eq 0 ] && [ -e /var/lib/muster ]; then
  echo "muster: the fleet's data stays in /var/lib/muster. If no server needs it any more: rm -rf /var/lib/muster /var/lib/muster-seal /etc/muster/seal-key.cred"
fi

%post -n muster-agent
systemd-tmpfiles --create muster-agent.conf || :
if [ $1 -eq 1 ]; then
  # Follow the distribution's presets.
  systemctl --no-reload preset muster-agent.service || :
fi
[ ! -d /run/systemd/system ] || systemctl daemon-reload || :

%preun -n muster-agent
if [ $1 -eq 0 ] && [ -d /run/systemd/system ]; then
  systemctl --no-reload --no-block disable --now muster-agent.service muster-agent-console.service || :
fi

%postun -n muster-agent
if [ $1 -ge 1 ] && [ -d /run/systemd/system ]; then
  # Do not wait: a stopping agent waits for its own dnf, which waits for the lock that this transaction holds.
  systemctl --no-block try-restart muster-agent.service || :
fi

%changelog
* %{day_of_commit} %{packager_of_muster} - %{version}-1
- Built from commit %{commit}.
