# Packs what deploy/package.sh has laid out; run by that script.
Name: muster
Version: %{muster_version}
Release: 1
Summary: Server and command line that bring bare machines into Kubernetes
License: Apache-2.0
Packager: %{packager_of_muster}
Group: System Environment/Daemons
Requires: systemd
%global debug_package %{nil}
%global __strip /bin/true
%global __os_install_post %{nil}
%global _build_id_links none
%global _buildhost reproducible
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1
%global _binary_payload w9.gzdio

%description
A server makes a cluster's certificate authority, tokens and certificate key
before any machine exists, and tells each machine what to do once it has
booted. Stock kubeadm joins.

This package brings the server, the operator's command line, and the agents
that machines get which boot over the network. It starts nothing: the first
start of a server makes a fleet.

%package -n muster-agent
Summary: Agent that brings this machine into a Kubernetes cluster
Group: System Environment/Daemons
Requires: systemd

%description -n muster-agent
The agent shows its key to the servers of a Muster fleet, waits until it is
let in, and runs kubeadm as they say. It needs kubeadm, a kubelet and a
container runtime beside it.

Its service starts only where the machine was told of its fleet: by the kernel
command line, a credential, or /etc/muster/agent.toml.

%install
cp -a %{laid_out}/muster/. %{laid_out}/muster-agent/. %{buildroot}/

%files -f %{laid_out}/muster.files
%files -n muster-agent -f %{laid_out}/muster-agent.files

%post
systemd-sysusers muster.conf || :
[ ! -d /run/systemd/system ] || systemctl daemon-reload || :
if [ $1 -eq 1 ]; then
  echo "muster: not started yet. To create a new fleet, run 'muster server init'. To join one, see /usr/share/doc/muster/deploy/README.md."
elif [ -d /run/systemd/system ] && systemctl --quiet is-active muster.service; then
  echo "muster: the program before this one still runs. Restart one server after the other: systemctl restart muster"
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
  # By the distribution's presets, as for every service.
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
- Made of commit %{commit}.
