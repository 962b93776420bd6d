//! Messages about add-ons.

use crate::message::messages;

messages! {
    kind_addons() = "add-ons of cluster";
    addons_too_large() = "exceeds a limit on the size of add-ons";
    addon_changed(name, revision, objects) = "add-on {name} is at revision {revision}, with {objects} objects";
    addon_removed(name) = "add-on {name} was removed from the cluster file; its objects stay in the cluster";
    addon_not_ready(name, why) = "add-on {name} is not ready: {why}";
    addon_ready(name) = "add-on {name} is ready";
    addon_needs_control_plane() = "the cluster has no control plane yet";
    addons_of_cluster(names, cluster) = "add-ons [{names}] of cluster {cluster}";
    addon_revision(all, name, revision) = "revision {revision} of {name}, among the {all}";
}
