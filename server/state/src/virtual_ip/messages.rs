//! Messages about virtual IPs.

use crate::message::messages;

messages! {
    virtual_ip_in_use(cluster) = "is the virtual IP of cluster {cluster}: use another address";
    virtual_ip_of_node(node) = "is in use by node {node}: use another address";
    virtual_ip_needs_control_plane() = "needs a control plane that Muster manages: adopt the control planes first";
    virtual_ip_not_checked(node, why) = "cannot be checked on {node}: {why}";
}
