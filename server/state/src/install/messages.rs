//! Messages about the jobs that precede a join.

use crate::message::messages;

messages! {
    importing_images(node) = "waiting for {node} to import the images of its bundle";
    images_not_imported(node, why) = "{node} has not imported the images of its bundle: {why}";
    install_action_not_allowed() = "is outdated, or is not what the machine needs now";
    installing_os() = "installing the operating system";
    preparing_host() = "applying the host settings";
    installing_software() = "installing the container runtime and Kubernetes";
    install_starting(kind) = "waiting for {kind} to start";
    install_attempt(what, number) = "{what}, attempt {number}";
    install_retrying(kind, error) = "{kind} failed and is retried automatically: {error}";
    install_blocked_by_leftovers() = "nothing is installed on a machine with files of an earlier cluster";
    rebooting_from_disk() = "the operating system is installed; waiting for the machine to reboot from its disk";
    installed_but_network_booted(name) = "the operating system is installed, but the machine has booted from the \
        network again: boot it from its disk, or run `muster node retry {name}` to install again";
    bundle_missing(version, architecture) = "no bundle for {version} on {architecture}: run `muster fleet bundle create \
        {version} --arch {architecture} -f cluster.yaml --file bundle.tar`, then `muster fleet bundle upload bundle.tar`";
    os_image_missing(name, architecture) = "no OS image {name} for {architecture}: build one with \
        deploy/image/build.sh, then run `muster fleet os-image upload {name} DIR`";
    machine_is_etcd_member(name, cluster, id) = "the machine's disks are not written, because it appears to be the \
        etcd member {name} of cluster {cluster}: boot it from its disk, or run `muster cluster etcd remove {cluster} {id}`";
    machine_may_be_etcd_member(name, cluster) = "the machine's disks are not written, because it may be the etcd \
        member {name} of cluster {cluster}, whose current members are unknown: boot it from its disk, or repair or \
        restore that cluster";
    wipe_with_outdated_records(cluster) = "no disk is wiped while Muster's records of cluster {cluster} may be \
        outdated: check them, and run `muster cluster resume {cluster}`";
    wipe_without_member_list(cluster) = "no disk is wiped while the etcd members of cluster {cluster} are unknown: \
        wait until etcd responds, select an empty disk, or erase the disk yourself";
    wipe_allowed(disk) = "a user has allowed install-os to destroy the data on disk {disk:?}";
    wipe_cancelled() = "a user has cancelled the consent to wipe a disk";
    wipe_of_member() = "the machine has begun to join or belongs to a cluster: remove its node first";
    wipe_without_os_image(pool) = "pool {pool} has no install.osImage, so no disk is written";
    wipe_needs_network_boot() = "the machine runs from a disk: only a network-booted machine is installed";
    wipe_after_install(name) = "its operating system is already installed: to install again, run `muster node retry \
        {name}` first";
    disk_unknown(disk, name) = "the machine has no disk with the ID {disk:?}: see `muster describe node {name}`";
    disks_of_machine() = "the machine's facts";
    disk_of_node(disk, node) = "disk {disk:?} of {node}";
    wipe_cancellation(node) = "cancellation for {node}";
}
