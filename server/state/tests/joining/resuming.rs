//! Tests of steps that fail on a machine that cannot be reset.

use super::*;

#[test]
fn failed_join_resumes_at_the_failed_step_if_the_node_was_not_reset() {
    let (mut world, holder, _) = two_at_etcd();
    let token = world.node(&holder).bootstrap_token.clone().unwrap();
    world.report(&holder, failure("Timeout", false));
    assert!(!world.state.bootstrap_tokens[&token].state.is_wanted());
    world.done(RetryNode { node: holder.clone(), automatic: false });
    world.done(grant(LockKind::EtcdJoin, &holder));
    let node = world.node(&holder);
    assert_eq!((node.attempt, node.phase), (2, Phase::JoiningEtcd));
    assert_eq!(node.current_step().unwrap().kind, JobKind::JoinEtcd);
}
