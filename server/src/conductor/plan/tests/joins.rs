//! Where a join is cut in three, and where it is whole.

use super::*;

#[test]
fn machines_whose_kubeadm_can_not_join_etcd_alone_join_whole_under_the_permit() {
    let mut world = World::new("v1.33.4", 3, 1).with_whole_joins();
    world.run(30);
    assert!(world.all_ready());
    assert_eq!(world.node("cp1").steps[0].kind, JobKind::JoinWhole);
}

#[test]
fn joins_are_whole_where_the_phase_of_etcd_is_turned_off_by_its_gate() {
    for (gate, first) in [(false, JobKind::JoinWhole), (true, JobKind::JoinPrepare)] {
        let mut world = World::new("v1.34.3", 2, 0);
        let cluster = world.state.clusters.get_mut(&world.cluster).expect("the cluster");
        cluster.spec.kubeadm.cluster = serde_json::json!({ "featureGates": { "ControlPlaneKubeletLocalMode": gate } });
        world.run(30);
        assert!(world.all_ready());
        assert_eq!(world.node("cp1").steps[0].kind, first);
    }
}
