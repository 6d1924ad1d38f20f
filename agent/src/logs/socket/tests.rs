//! Tests of the running input, on a socket of their own. The real library is the sender in `tests/tests/programs/logs/`.

use super::config::LogSocketConfig;
use crate::logs::record_sink::{RecordSink, RunningInput};
use std::io::{ErrorKind, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{UnixListener, UnixStream};
use strobe_test_support::TestDir;
use strobe_wire::logs::{
    EntryBuffer, LogBatch, LogEntry, LogLabel, LogRun, LogSourceId, PositionUnit,
};

struct SocketRig {
    input: RunningInput,
    dir: TestDir,
}

impl SocketRig {
    fn start(dir: TestDir) -> Self {
        let config = LogSocketConfig { path: dir.join("log.sock"), mode: 0o660, streams_max: 2 };
        Self { input: RunningInput::start(&dir, |context| super::start(&config, context)), dir }
    }

    fn send(&self, bytes: &[u8]) -> UnixStream {
        let mut stream = UnixStream::connect(self.dir.join("log.sock")).unwrap();
        stream.write_all(bytes).unwrap();
        stream
    }
}

fn request(service: &str) -> Vec<u8> {
    let mut entries = EntryBuffer::default();
    entries.push(&LogEntry::new(1, service.as_bytes()));
    let labels = vec![LogLabel::new("service_name", service)];
    let run =
        LogRun { labels, source: LogSourceId(1), unit: PositionUnit::Records, start: 0, entries };
    let mut body = Vec::new();
    LogBatch { runs: vec![run] }.encode(&mut body);
    [b"SLG\x01", &u32::try_from(body.len()).unwrap().to_le_bytes()[..], &body].concat()
}

/// Returns the status, a space and the reason.
fn reply(mut stream: UnixStream) -> String {
    let mut header = [0; 2];
    stream.read_exact(&mut header).unwrap();
    let mut why = vec![0; header[1].into()];
    stream.read_exact(&mut why).unwrap();
    format!("{} {}", header[0], String::from_utf8(why).unwrap())
}

#[test]
fn the_reply_waits_for_the_broker_and_the_kernel_names_the_user() {
    let rig = SocketRig::start(TestDir::new("log-socket-reply"));
    let mut sink = RecordSink::default();
    let mut first = rig.send(&request("shop"));
    rig.input.deliver_unacknowledged(&mut sink);
    first.set_nonblocking(true).unwrap();
    assert_eq!(first.read(&mut [0]).unwrap_err().kind(), ErrorKind::WouldBlock);

    let again = rig.send(&request("shop"));
    rig.input.deliver_until(&mut sink, |sink| sink.duplicates == 1);
    assert_eq!(reply(again), "0 ");
    assert_eq!(
        sink.records[0].labels,
        format!("input=socket service_name=shop uid={}", nix::unistd::geteuid())
    );
}

#[test]
fn a_whole_request_is_delivered_after_its_program_has_ended() {
    let rig = SocketRig::start(TestDir::new("log-socket-ended"));
    let _stalled = rig.send(&request("stalled")[..12]);
    drop(rig.send(&request("ended")));
    rig.input.deliver_until(&mut RecordSink::default(), |sink| sink.texts() == ["ended"]);
}

#[test]
fn what_cannot_be_taken_is_answered_with_the_reason() {
    let rig = SocketRig::start(TestDir::new("log-socket-reasons"));
    let _known = ["one", "two"].map(|service| rig.send(&request(service)));
    rig.input.deliver_until(&mut RecordSink::default(), |sink| sink.records.len() == 2);

    let cases: [(&[u8], &str); 6] = [
        (b"<13>a syslog message", "2 this socket is for the strobe-log library"),
        (b"SLG\x02\x01\0\0\0", "1 protocol version 2 is not supported"),
        (b"SLG\x01\x01\0\x10\0", "2 the batch is empty, or larger than 1 MiB"),
        (b"SLG\x01\x02\0\0\0\x01\x01", "2 malformed log batch"),
        (b"SLG\x01\x01\0\0\0\x02", "1 log batch format 2 is not supported"),
        (&request("three"), "1 user "),
    ];
    for (bytes, expected) in cases {
        let found = reply(rig.send(bytes));
        assert!(found.starts_with(expected), "{found}");
    }
    assert_eq!(rig.input.counters.errors.value(), 6);
}

#[test]
fn a_user_with_too_many_connections_is_asked_to_wait() {
    let rig = SocketRig::start(TestDir::new("log-socket-busy"));
    let _silent = Vec::from_iter((0..128).map(|_| rig.send(b"")));
    assert_eq!(reply(rig.send(b"")), "1 it is busy, or waiting for a broker");
}

#[test]
fn a_stale_socket_is_replaced_and_one_in_use_is_not() {
    let dir = TestDir::new("log-socket-file");
    let path = dir.join("log.sock");
    let config = LogSocketConfig { path: path.clone(), mode: 0o660, streams_max: 2 };
    let other = UnixListener::bind(&path).unwrap();
    assert_eq!(super::listener::bind(&config).unwrap_err().kind(), ErrorKind::AddrInUse);

    // Another test's child process may hold a copy of the listener until it has started its program.
    drop(other);
    crate::logs::record_sink::wait_until(|| UnixStream::connect(&path).is_err());
    let rig = SocketRig::start(dir);
    assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o660);
    drop(rig.input);
    assert!(!path.exists());
}
