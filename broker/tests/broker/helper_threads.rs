//! Agents whose streams are read by the network loop's helpers, which a debug build uses for any two streams.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on says where")]

use crate::peer::{Peer, enrol, hello, row, schema, wall_ms};
use crate::session::series_of_x;
use std::ops::RangeInclusive;
use std::time::Duration;
use strobe_broker::Broker;
use strobe_broker::config::KEYS;
use strobe_test_support::{TestDir, WAIT_LIMIT};
use strobe_wire::ids::HostId;
use strobe_wire::message::{ControlMessage, encode, frame_prefix};
use strobe_wire::settings::Settings;

const HOSTS: u128 = 8;

fn start(dir: &TestDir) -> Broker {
    let path = dir.to_str().unwrap();
    let args = ["--dir", path, "--broker-listen", "127.0.0.1:0", "--ingest-threads", "4"];
    let settings = Settings::from_sources(KEYS, None, &|_| None, &args.map(str::to_owned)).unwrap();
    Broker::start(strobe_broker::config::parse(&settings, None, false).unwrap()).unwrap()
}

fn connect(broker: &Broker) -> Vec<(HostId, Peer)> {
    let connect = |host: HostId| {
        let token = broker.enrolment_token(Duration::from_secs(60)).unwrap();
        let identity = enrol(broker, &token, host).unwrap();
        (host, Peer::begin(broker, &identity, hello(host, &format!("host-{}", host.0))).0)
    };
    (1..=HOSTS).map(HostId).map(connect).collect()
}

fn rows(host: HostId, seqs: RangeInclusive<u64>, start_ms: i64) -> Vec<u8> {
    let message = |seq: u64| {
        let frame = row(host, seq, start_ms + seq.cast_signed());
        [&frame_prefix(frame.len())[..], &frame].concat()
    };
    seqs.flat_map(message).collect()
}

/// Returns each host's rows by their numbers. A stale marker, which has the broker's time, is left out.
fn stored_seqs(broker: &Broker, start_ms: i64) -> Vec<Vec<i64>> {
    let seqs = |times: Vec<i64>| {
        times.into_iter().map(|time_ms| time_ms - start_ms).filter(|seq| *seq < 30_000).collect()
    };
    series_of_x(broker).into_iter().map(|(_, times)| seqs(times)).collect()
}

#[test]
fn ticks_backlogs_and_control_messages_are_stored_once_and_replayed() {
    let dir = TestDir::new("helpers-streams");
    let broker = start(&dir);
    let mut agents = connect(&broker);
    let start_ms = wall_ms() - 60_000;

    let mut sent = 0;
    for count in [1, 5, 200, 3].into_iter().cycle().take(40) {
        for (host, agent) in &mut agents {
            // The last row before the schema is also sent again after it.
            let schema = encode(&ControlMessage::Schema(schema())).to_vec();
            let first = rows(*host, sent + 1..=sent + count, start_ms);
            let second = rows(*host, sent + count..=sent + 2 * count, start_ms);
            agent.send([first, schema, second].concat().into());
        }
        sent += 2 * count;
        agents.iter_mut().for_each(|(_, agent)| agent.acked(sent));
    }

    let wanted = vec![Vec::from_iter(1..=sent.cast_signed()); agents.len()];
    assert!(stored_seqs(&broker, start_ms) == wanted);
    broker.stop();
    drop(broker);

    let broker = start(&dir);
    assert!(stored_seqs(&broker, start_ms) == wanted);
    broker.stop();
}

#[test]
fn a_damaged_frame_ends_only_its_own_connection_and_nothing_after_it_is_stored() {
    let dir = TestDir::new("helpers-damage");
    let broker = start(&dir);
    let mut agents = connect(&broker);
    let start_ms = wall_ms() - 60_000;
    let is_damaged = |host: HostId| host.0.is_multiple_of(2);

    // The schemas have been read once a first row is acknowledged.
    for (host, agent) in &mut agents {
        agent.send(rows(*host, 1..=1, start_ms).into());
        agent.acked(1);
    }
    for (host, agent) in &mut agents {
        let mut first = rows(*host, 2..=3, start_ms);
        *first.last_mut().unwrap() ^= u8::from(is_damaged(*host));
        agent.send([first, rows(*host, 4..=5, start_ms)].concat().into());
    }

    for (host, agent) in &mut agents {
        if is_damaged(*host) {
            while agent.message(WAIT_LIMIT).is_some() {}
            assert!(agent.closed.is_some(), "{host}");
        } else {
            agent.acked(5);
        }
    }
    broker.stop();
    let mut stored = stored_seqs(&broker, start_ms);
    stored.sort();
    assert_eq!(stored, [vec![vec![1, 2]; 4], vec![vec![1, 2, 3, 4, 5]; 4]].concat());
}
