//! A disk that is full to the last byte, and then is not.

use super::disk::Disk;
use super::{broker, judge, wait_for_silence};
use crate::support::{Agents, Cluster};
use serde_json::json;
use std::cell::RefCell;
use strobe_broker::control;
use strobe_tests::{WAIT_LIMIT, wait};
use strobe_wire::message::ApiRequest;

/// A broker by itself: it stops acknowledging, answers, starts again, and goes on when there is room.
#[test]
fn a_full_disk_stops_acknowledgements_and_nothing_else() {
    let disk = RefCell::new(None);
    let programs = [broker(&[], &["--free-min", "1MiB"])];
    let mut cluster = Cluster::of_programs("full", &programs, |_, dir| {
        *disk.borrow_mut() = Some(Disk::small(dir, 64));
    });
    let disk = disk.into_inner().expect("made");
    let agents = Agents::start(&cluster, 3);
    agents.wait_until_all_are_heard();
    disk.fill();
    wait_for_silence(&agents);
    assert_eq!(cluster.query(0, "count(node_load1)").0[""], 3, "it answers");
    cluster.kill(0);
    cluster.restart(0);
    let past = "count(count_over_time(node_load1[1h]))";
    assert_eq!(cluster.query(0, past).0[""], 3, "it starts and answers");
    wait_for_silence(&agents);
    disk.clear();
    agents.wait_until_all_are_heard();
    println!("{} frames, each once", judge(cluster, agents));
}

/// One of three stays a member, through a restart too, although the replicated state needs room on the same disk.
#[test]
fn a_full_disk_is_no_reason_to_leave_a_cluster() {
    let disk = RefCell::new(None);
    let program = broker(&[], &["--free-min", "1MiB"]);
    let programs = [program.clone(), program.clone(), program];
    let mut cluster = Cluster::of_programs("full-of-three", &programs, |at, dir| {
        if at == 1 {
            *disk.borrow_mut() = Some(Disk::small(dir, 64));
        }
    });
    let disk = disk.into_inner().expect("made");
    let agents = Agents::start(&cluster, 6);
    agents.wait_until_all_are_heard();
    disk.fill();
    wait("it takes no frames", || cluster.metric(1, "strobe_broker_storing") == Some(0));
    // What is agreed on meanwhile is on its disk too, in room of its own: two of three are enough for the
    // others, so it is asked itself.
    let changes = |times| {
        for _ in 0..times {
            cluster.join_token(1);
        }
    };
    changes(50);
    assert_eq!(cluster.query(1, "count(count_over_time(node_load1[1h]))").0[""], 6);
    changes(10);
    cluster.kill(1);
    cluster.restart(1);
    wait("it is one of three again", || {
        let status = cluster.brokers[1].status();
        status.is_some_and(|status| status.leader.is_some() && status.voters() == 3)
    });
    cluster.join_token(1);
    assert_eq!(cluster.query(1, "count(count_over_time(node_load1[1h]))").0[""], 6);
    disk.clear();
    cluster.wait_until_balanced();
    agents.wait_until_all_are_heard();
    println!("{} frames, each once", judge(cluster, agents));
}

/// Logs are refused below twice `broker.free_min`, which is where a disk stops that logs have filled.
#[test]
fn a_disk_with_room_only_for_samples_does_not_stop_the_logs_of_a_cluster() {
    let disk = RefCell::new(None);
    let program = broker(&[], &["--free-min", "16MiB"]);
    let programs = [program.clone(), program.clone(), program];
    let cluster = Cluster::of_programs("full-of-logs", &programs, |at, dir| {
        if at == 1 {
            *disk.borrow_mut() = Some(Disk::small(dir, 128));
        }
    });
    let disk = disk.into_inner().expect("made");

    // So many streams that each broker owns some.
    let is_pushed = || {
        let now_ns = format!("{}000000", crate::access::client::now_ms());
        let stream = |number| json!({"stream": {"service_name": format!("app-{number}")}, "values": [[now_ns, "a line"]]});
        let body = json!({"streams": Vec::from_iter((0..40).map(stream))}).to_string().into_bytes();
        let (method, path) = ("POST".to_owned(), "/loki/api/v1/push".to_owned());
        let content_type = "application/json".to_owned();
        let request = ApiRequest { method, path, body, content_type, ..ApiRequest::default() };
        control::ask(cluster.dir(0).as_ref(), request, WAIT_LIMIT).expect("it answers").status
            == 204
    };
    wait("logs are stored", is_pushed);

    disk.fill_but(28 << 20);
    assert!(!is_pushed(), "the broker refuses its streams");
    wait("the others store them", is_pushed);
    assert_eq!(cluster.metric(1, "strobe_broker_storing"), Some(1));
    assert_eq!(cluster.status(0).shards(2), 0);
}
