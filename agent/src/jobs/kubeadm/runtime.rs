//! Finds the container runtime's socket.

use crate::host::Host;

/// The name, binary and socket of each supported container runtime, in the order in which kubeadm detects them.
pub(crate) const RUNTIMES: [(&str, &str, &str); 3] = [
    ("containerd", "containerd", "/run/containerd/containerd.sock"),
    ("cri-o", "crio", "/run/crio/crio.sock"),
    ("cri-dockerd", "cri-dockerd", "/run/cri-dockerd.sock"),
];

/// Returns the well-known container runtime sockets that accept connections. If the first one does
/// not serve the CRI, as with Docker's containerd, it is moved to the end.
pub(crate) async fn listening_sockets(host: &dyn Host) -> Vec<&'static str> {
    let mut found = Vec::new();
    for (_, _, socket) in RUNTIMES {
        if host.answers(socket).await {
            found.push(socket);
        }
    }
    if found.len() > 1 && host.is_cri_unimplemented(found[0]).await {
        found.rotate_left(1);
    }
    found
}
