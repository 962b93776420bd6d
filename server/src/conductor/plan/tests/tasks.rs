//! How much a custodian has to do at once.

use muster_state::{
    NodeId,
    command::SetManifests,
    record::{JobKind, Task},
};

use super::{World, sealed};

fn tokens_of_tasks(world: &World, custodian: &NodeId) -> Vec<usize> {
    let kinds = world.tasks_of(custodian).map(|(_, task)| task);
    kinds.filter(|kind| matches!(kind, Task::ApplyTokens(_))).map(|kind| kind.tokens().len()).collect()
}

#[test]
fn tokens_that_come_up_while_a_custodian_is_at_work_go_into_its_next_task_together() {
    let mut world = World::new("v1.36.2", 1, 8);
    let custodian = NodeId::from("id-cp0");
    let workers: Vec<NodeId> = world.attached.iter().filter(|id| **id != custodian).cloned().collect();
    world.attached.retain(|id| *id == custodian);
    world.run(30);
    for worker in workers {
        world.attached.insert(worker);
        world.conduct();
        assert_eq!(tokens_of_tasks(&world, &custodian), [1]);
    }
    world.machines_act();
    world.conduct();
    assert_eq!(tokens_of_tasks(&world, &custodian), [7]);
    world.run(30);
    assert!(world.all_ready());
}

#[test]
fn what_a_custodian_left_alone_goes_to_another_within_half_a_minute() {
    let mut world = World::new("v1.36.2", 2, 1);
    let worker = NodeId::from("id-w0");
    world.attached.remove(&worker);
    world.run(30);
    world.attached.insert(worker);
    world.conduct();
    let [one, other] = ["id-cp0", "id-cp1"].map(NodeId::from);
    let (custodian, other) = if tokens_of_tasks(&world, &one).is_empty() { (other, one) } else { (one, other) };
    assert_eq!(tokens_of_tasks(&world, &custodian), [1]);
    world.attached.remove(&custodian);
    world.state.nodes.get_mut(&custodian).expect("a node").last_seen_ms = world.now_ms;
    world.now_ms += 10_000;
    world.conduct();
    assert!(tokens_of_tasks(&world, &other).is_empty(), "it may have been started again");
    world.now_ms += 10_000;
    world.conduct();
    world.now_ms += 10_000;
    world.conduct();
    assert_eq!(tokens_of_tasks(&world, &other), [1]);
    world.run(30);
    assert!(world.all_ready());
}

#[test]
fn changed_labels_and_taints_of_a_pool_go_to_a_custodian_for_the_nodes_that_exist_and_once_only() {
    let mut world = World::new("v1.36.2", 1, 20);
    world.run(20);
    let (custodian, cluster) = (world.node("cp0").id.clone(), world.state.clusters[&world.cluster].clone());
    let mut spec = cluster.spec;
    spec.pools[1].labels.insert("rack".into(), "7".into());
    spec.pools[1].taints.push("batch:NoSchedule".into());
    let update = muster_state::command::UpdateCluster::new(cluster.id, cluster.revision, spec);
    world.state.apply_command(world.now_ms, update).expect("a change");
    let mut batches = Vec::new();
    for _ in 0..4 {
        world.conduct();
        for (_, task) in world.tasks_of(&custodian) {
            let Task::LabelNodes(relabel) = task else { continue };
            assert!(relabel.from.labels.is_empty() && relabel.to.labels["rack"] == "7" && relabel.to.taints.len() == 1);
            batches.push(relabel.nodes.len());
        }
        world.machines_act();
    }
    assert_eq!(batches, [16, 4]);
}

#[test]
fn a_change_of_labels_that_was_overtaken_while_its_custodian_was_away_leaves_nothing_behind() {
    let mut world = World::new("v1.36.2", 1, 1);
    world.run(20);
    let custodian = world.node("cp0").id.clone();
    let set = |world: &mut World, key: &str| {
        let mut cluster = world.state.clusters[&world.cluster].clone();
        cluster.spec.pools[1].labels = [(key.to_owned(), "1".to_owned())].into();
        let update = muster_state::command::UpdateCluster::new(cluster.id, cluster.revision, cluster.spec);
        world.state.apply_command(world.now_ms, update).expect("a change");
        world.conduct();
    };
    // The keys before and after, of each open change.
    let open = |world: &World| -> Vec<[String; 2]> {
        let keys = |(_, task): (_, &Task)| {
            let Task::LabelNodes(relabel) = task else { return None };
            Some([&relabel.from, &relabel.to].map(|labelling| labelling.labels.keys().cloned().collect()))
        };
        world.tasks_of(&custodian).filter_map(keys).collect()
    };
    set(&mut world, "b");
    assert_eq!(open(&world), [["", "b"]]);
    world.attached.remove(&custodian);
    set(&mut world, "c");
    assert!(open(&world).is_empty(), "what was taken back is not carried out later");
    world.attached.insert(custodian.clone());
    world.now_ms += 60_000;
    // The state's time follows commands.
    world.state.apply_command(world.now_ms, muster_state::command::Sweep {}).expect("a sweep");
    let mut changes = Vec::new();
    for _ in 0..4 {
        world.conduct();
        changes.extend(open(&world));
        world.machines_act();
    }
    assert_eq!(changes, [["b", "c"], ["", "c"]], "the agent may have set b before it went away");
}

#[test]
fn a_task_goes_to_a_custodian_whose_agent_knows_its_kind() {
    let mut world = World::new("v1.36.2", 2, 0);
    world.run(30);
    let first = world.state.custodian(&world.cluster).expect("a custodian").id.clone();
    let other = world.attached.iter().find(|id| **id != first).expect("two of them").clone();
    let older = JobKind::ALL.iter().copied().filter(|kind| *kind != JobKind::ApplyManifests);
    world.state.nodes.get_mut(&first).expect("a node").job_kinds = older.collect();
    let set = SetManifests { cluster: world.cluster.clone(), files: vec!["a".into()], objects: 1, secret: sealed() };
    world.state.apply_command(world.now_ms, set).expect("manifests");
    world.conduct();
    assert!(world.tasks_of(&other).any(|(_, task)| *task == Task::ApplyManifests(1)));
    world.machines_act();
    assert_eq!(world.state.clusters[&world.cluster].manifests_due(), None);
}
