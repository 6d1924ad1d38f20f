//! Outages, crashes, overflows, and senders that ask for too much.

use super::super::receiver::{CONNECTIONS_MAX, MESSAGE_BYTES_MAX};
use super::*;
use std::fs;
use std::os::unix::net::UnixDatagram;
use std::process::Command;

fn lines(count: usize) -> String {
    (0..count).map(|number| format!("<14>app: {number:01000}\n")).collect()
}

fn is_in_order(sink: &RecordSink) -> bool {
    sink.texts().iter().enumerate().all(|(number, text)| text.parse() == Ok(number))
}

#[test]
fn what_was_spooled_survives_a_crash_and_arrives_once() {
    let dir = TestDir::in_memory("syslog");
    let address = free_address();
    let config = config(&[SyslogAddress::Tcp(address)]);
    let mut sink = RecordSink::default();
    let input = start(&dir.join("first"), &config);
    send_tcp(address, &lines(500));
    input.deliver_unacknowledged(&mut sink);
    wait_until(|| {
        input.counters.unread_bytes.value() > 500 * 1020 && input.counters.sources.value() == 0
    });

    // A copy of the running input's files is what a kill leaves.
    crate::logs::record_sink::output_of(
        Command::new("cp").args(["-r", "first", "second"]).current_dir(&*dir),
    );
    drop(input);
    start(&dir.join("second"), &config).deliver_until(&mut sink, |sink| sink.records.len() == 500);
    assert!(is_in_order(&sink));
    assert!(sink.duplicates > 0);

    let duplicates = sink.duplicates;
    let input = start(&dir.join("second"), &config);
    send_tcp(address, "<14>app: 500\n");
    input.deliver_until(&mut sink, |sink| sink.records.len() == 501);
    assert_eq!(sink.duplicates, duplicates, "a clean stop records what was acknowledged");
}

#[test]
fn a_full_spool_slows_connections_and_counts_datagrams() {
    let dir = TestDir::in_memory("syslog");
    let address = free_address();
    let input = start(&dir, &config(&[SyslogAddress::Tcp(address), SyslogAddress::Udp(address)]));
    let sender = std::thread::spawn(move || send_tcp(address, &lines(5000)));
    wait_until(|| input.counters.unread_bytes.value() >= 1 << 20);

    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    (0..7).for_each(|_| drop(socket.send_to(b"<14>other: dropped", address)));
    wait_until(|| input.counters.lost_records.value() == 7);
    let spool_bytes = || -> u64 {
        fs::read_dir(dir.join("syslog"))
            .unwrap()
            .filter_map(|file| Some(file.ok()?.metadata().ok()?.len()))
            .sum()
    };
    assert!(spool_bytes() < 1300 << 10);

    let mut sink = RecordSink::default();
    input.deliver_until(&mut sink, |sink| sink.records.len() == 5000 && sink.marked_lost() == 7);
    sender.join().unwrap();
    assert!(is_in_order(&sink));
    assert_eq!(sink.gaps[0].fields["service_name"], "other");
    drop(input);
    assert!(spool_bytes() < 300 << 10);
}

#[test]
fn datagrams_that_overflow_are_counted_and_marked() {
    use super::super::receiver::SyslogReceiver;
    use super::super::streams::RoundTime;
    use super::super::streams::SyslogStreams;

    let address = free_address();
    let config = config(&[SyslogAddress::Udp(address)]);
    let poll = mio::Poll::new().unwrap();
    let mut receiver = SyslogReceiver::new(&config, Default::default());
    receiver.retry(poll.registry());
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let datagram = vec![b'x'; 60_000];
    for _ in 0..400 {
        socket.send_to(&datagram, address).unwrap();
    }

    let pipeline = strobe_log_pipeline::PipelineConfig::new(&config.pipeline).unwrap();
    let mut streams = SyslogStreams::new(pipeline, 10, Default::default(), Default::default());
    let mut sink = RecordSink::default();
    let time = RoundTime { monotonic_ns: 0, wall_ns: 0 };
    receiver.on_ready(mio::Token(0));
    while receiver.has_work(&streams) || streams.has_losses {
        streams.mark_losses(time);
        receiver.read(poll.registry(), &mut streams, time);
        sink.store(std::mem::take(&mut streams.batch).batch());
    }
    assert!(sink.marked_lost() > 0);
    assert_eq!(sink.records.len() + sink.marked_lost(), 400);
    assert_eq!(sink.gaps[0].labels, "input=syslog service_name=syslog host=127.0.0.1");
}

#[test]
fn senders_beyond_the_limit_keep_their_labels_and_long_messages_are_cut() {
    let dir = TestDir::in_memory("syslog");
    let address = free_address();
    let input =
        start(&dir, &SyslogConfig { streams_max: 2, ..config(&[SyslogAddress::Tcp(address)]) });
    let hosts: String =
        (0..50).map(|number| format!("<14>1 - host{number} app - - - x\n")).collect();
    send_tcp(
        address,
        &format!("{hosts}{}\n<14>1 2999-01-01T00:00:00Z - - - - - last\n", "y".repeat(1 << 20)),
    );

    let mut sink = RecordSink::default();
    input.deliver_until(&mut sink, |sink| sink.records.len() == 52);
    let streams: std::collections::BTreeSet<_> =
        sink.records.iter().map(|record| &record.labels).collect();
    assert_eq!(streams.len(), 51);
    assert_eq!(sink.records[49].labels, "input=syslog service_name=app host=host49");
    assert_eq!(sink.records[50].text.len(), MESSAGE_BYTES_MAX);
    assert!(sink.records[50].marks.is_truncated);
    assert!(sink.records[51].marks.is_restamped);
}

#[test]
fn a_connection_beyond_the_limit_waits_for_its_turn() {
    // Both ends of each connection are in this process.
    use nix::sys::resource::{Resource, getrlimit, setrlimit};
    let (_, files_max) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
    setrlimit(Resource::RLIMIT_NOFILE, files_max, files_max).unwrap();

    let dir = TestDir::in_memory("syslog");
    let address = free_address();
    let input = start(&dir, &config(&[SyslogAddress::Tcp(address)]));
    let mut connections = Vec::new();
    while connections.len() <= CONNECTIONS_MAX {
        connections.extend((0..57).map(|_| TcpStream::connect(address).unwrap()));
        wait_until(|| input.counters.sources.value() == connections.len() as u64);
    }
    send_tcp(address, "<14>app: waited\n");
    wait_until(|| input.counters.errors.value() > 0);

    connections.pop();
    let mut sink = RecordSink::default();
    input.deliver_until(&mut sink, |sink| sink.texts() == ["waited"]);
}

#[test]
fn messages_are_delivered_without_a_spool_that_cannot_be_written() {
    let dir = TestDir::in_memory("syslog");
    fs::write(dir.join("syslog"), "").unwrap();
    let address = free_address();
    let input = start(&dir, &config(&[SyslogAddress::Tcp(address)]));
    let sender = std::thread::spawn(move || send_tcp(address, &lines(2000)));
    wait_until(|| input.counters.entries.value() > 200);

    let mut sink = RecordSink::default();
    input.deliver_until(&mut sink, |sink| sink.records.len() == 2000);
    sender.join().unwrap();
    assert!(is_in_order(&sink));
    assert!(input.counters.errors.value() > 0);
}

#[test]
fn a_damaged_spool_gives_a_gap_marker() {
    let dir = TestDir::in_memory("syslog");
    let address = free_address();
    let config = config(&[SyslogAddress::Tcp(address)]);
    let input = start(&dir, &config);
    send_tcp(address, &lines(1));
    wait_until(|| input.counters.entries.value() == 1);
    drop(input);
    let file =
        fs::File::options().write(true).open(dir.join("syslog/0000000000000001.log")).unwrap();
    file.set_len(500).unwrap();

    let mut sink = RecordSink::default();
    start(&dir, &config).deliver_until(&mut sink, |sink| !sink.gaps.is_empty());
    assert!(sink.gaps[0].text.ends_with("the agent's spool is damaged"));
}

#[test]
fn a_stale_socket_is_replaced_but_not_one_in_use() {
    let dir = TestDir::in_memory("syslog");
    let config = config(&[SyslogAddress::Unix(dir.join("log"))]);
    let other = UnixDatagram::bind(dir.join("log")).unwrap();
    assert_eq!(start(&dir, &config).counters.skipped_sources.value(), 1);
    drop(other);
    // A program that another test is starting may hold the socket for a moment.
    wait_until(|| start(&dir, &config).counters.skipped_sources.value() == 0);
}
