//! Messages about etcd.

use crate::message::messages;

messages! {
    automatic_defragmentation(count) = "defragmenting the etcd members whose databases are mostly free: {count}";
    etcd_leader_goes_last() = "it leads etcd, so it goes last";
    external_etcd_not_defragmented() = "its cluster's etcd is external: run `etcdctl defrag` for each member";
    worker_has_no_etcd() = "a worker has no etcd member";
    join_withdrawn_for_space() = "the join stopped before etcd added the member, and starts again when the quota is raised";
    etcd_join_lacks_space(why) =
        "{why}: raise quota-backend-bytes under kubeadm.cluster.etcd.local.extraArgs in the cluster file, or free space";
    not_an_abandoned_learner(member) = "member {member} is not a learner left behind by a failed join";
    removing_abandoned_learner(member) = "removing {member}, which was left behind by a failed join";
    etcd_member_not_removed(member, problem) = "etcd member {member} was not removed: {problem}";
    etcd_list_failed(message) = "cannot list etcd members: {message}";
    members_per_etcd() = "members per etcd cluster";
    etcd_list_recovered() = "etcd members can be listed again";
    etcd_member_removed(id) = "etcd member {id} was removed";
    etcd_member_changed(member) = "the member has changed and is now a {member}";
    etcd_has_no_learner() = "etcd shows no learner";
    etcd_learner_reused() = "etcd's only learner has never started, and its machine is back and will reuse that member";
    remove_with_muster(name) = "`muster cluster etcd remove {name} …`";
    remove_with_etcdctl() = "etcdctl (docs/clusters/replace-control-plane.md)";
    etcd_lock_kept(ids, remedy) =
        "lock etcd-join is kept: etcd still has learner {ids}; remove it with {remedy} if its machine is gone";
    no_etcd_ca_key() = "Muster does not hold the etcd CA key; use etcdctl on a control plane";
    etcd_not_listed_yet() = "Muster has not listed the cluster's etcd members yet";
    etcd_unreachable(message) = "cannot list etcd members: {message}; use etcdctl on a control plane";
    kind_etcd_member() = "etcd member";
    etcd_removal_in_progress(member) = "member {member} is being removed; wait until that has finished";
    etcd_removal_requested(member, reason) = "removal of {member} was requested by a user: {reason}";
    etcd_member_unknown(id) = "etcd has no member {id}";
    etcd_only_voter(member) =
        "{member} is etcd's only voter: removing it would destroy the cluster's data; join another control plane first";
    etcd_has_no_quorum(healthy, voters) =
        "only {healthy} of {voters} voters are healthy, so etcd can't change its members; bring members back, or \
         restore etcd from a snapshot";
    etcd_would_lose_quorum(member, left, voters) =
        "without {member} only {left} of {voters} voters would be healthy, and etcd would lose quorum; bring another \
         member back, or remove an unhealthy one first";
    etcd_join_waits(why) = "cannot join etcd yet: {why}";
    etcd_join_waits_for_node(node, why) = "cannot join etcd until {node} is back: {why}";
    member_of_external_etcd() = "Muster does not change the members of an external etcd: use etcdctl member remove";
    former_member_being_removed(id) = "etcd member {id}, which was at this machine's address, is being removed";
    former_member_still_listed(member, name, id) =
        "etcd still lists {member} at this machine's address, but its data is gone; once you are sure that no other \
         etcd member runs there, run `muster cluster etcd remove {name} {id}`";
    etcd_join_waits_for_removal(member) = "waiting for the removal of etcd member {member}";
    unstarted() = "unstarted ";
    etcd_member(started, role, id, urls) = "{started}{role} {id} ({urls})";
    voter() = "voter";
    learner() = "learner";
}
