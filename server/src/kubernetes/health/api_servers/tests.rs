use super::*;
use crate::kubernetes::health::{components::tests::mk_pod, tests::summary};

fn evaluate(results: Vec<Result<Readiness, LinkError>>, pods: &[StaticPod]) -> String {
    let probe = |(n, readiness)| Probe { node: format!("cp{n}"), readiness, version: String::new() };
    summary(&combine_probes(&(1..).zip(results).map(probe).collect::<Vec<_>>(), pods, &AgentReports::new()))
}

#[test]
fn condition_reports_the_most_severe_problem_among_the_api_servers() {
    let (ready, unready) = (|| Ok(Readiness::Ready), || Ok(Readiness::NotReady("etcd".into())));
    let (down, silent) = (|why: &str| Err(LinkError::NotServing(why.into())), || Err(LinkError::timed_out("GET")));
    assert_eq!(evaluate(vec![], &[]), "Unknown APIUnavailable");
    assert_eq!(evaluate(vec![ready(), ready()], &[]), "True Ready");
    assert_eq!(evaluate(vec![ready(), silent()], &[]), "Unknown Unreachable cp2");
    assert_eq!(evaluate(vec![ready(), unready()], &[]), "False NotReady cp2");
    assert_eq!(evaluate(vec![unready(), down("refused")], &[]), "False NotRunning cp1 cp2");
    assert_eq!(
        evaluate(vec![down("refused"), down("kube-apiserver is crash-looping")], &[]),
        "False CrashLoop cp1 cp2"
    );
}

#[test]
fn mirror_pod_status_is_used_for_unreachable_api_server() {
    let with_pod = |error: LinkError, change: fn(&mut StaticPod)| {
        let mut pod = mk_pod(COMPONENT, &[]);
        change(&mut pod);
        evaluate(vec![Err(error)], &[pod])
    };
    let silent = || LinkError::timed_out("GET");
    assert_eq!(with_pod(silent(), |_| {}), "True Ready");
    assert_eq!(with_pod(silent(), |pod| pod.is_current = false), "Unknown Unreachable cp1");
    assert_eq!(with_pod(silent(), |pod| pod.is_ready = false), "False NotReady cp1");
    assert_eq!(with_pod(silent(), |pod| pod.is_crash_looping = true), "False CrashLoop cp1");
    assert_eq!(with_pod(LinkError::NotServing("refused".into()), |_| {}), "False NotRunning cp1");
}

#[test]
fn api_server_that_fails_its_probe_is_not_reported_ready_even_if_its_mirror_pod_is_ready() {
    let with_agent = |error: LinkError, is_unready| {
        let probe = Probe { node: "cp1".into(), readiness: Err(error), version: String::new() };
        summary(&combine_probes(&[probe], &[mk_pod(COMPONENT, &[])], &[("cp1".to_owned(), is_unready)].into()))
    };
    assert_eq!(with_agent(LinkError::timed_out("GET"), false), "Unknown Unreachable cp1");
    assert_eq!(with_agent(LinkError::timed_out("GET"), true), "False NotReady cp1");
    assert_eq!(with_agent(LinkError::down(LinkCondition::Untrusted, "unknown issuer"), false), "False Untrusted cp1");
}
