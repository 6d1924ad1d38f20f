//! Real servers, read through a /proc that has only the test's own processes. Time passes only for the monitor.

mod mariadb;
mod postgres;
mod redis;
mod web;

use super::*;
use crate::clock;
use crate::config::KEYS;
use crate::inputs::test_support::drain_samples;
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::os::unix::fs::symlink;
use std::process::{Command, Stdio};
use strobe_test_support::{Process, TestDir, free_port, wait};
use strobe_wire::settings::Settings;

struct WatchedHost {
    procfs: TestDir,
    monitor: ServiceMonitor,
    offset_ns: u64,
    series: BTreeMap<String, f64>,
}

impl WatchedHost {
    fn new(args: &[&str]) -> Self {
        let procfs = TestDir::new("services");
        symlink("/proc/self", procfs.join("self")).unwrap();
        let mut args = Vec::from_iter(args.iter().map(|arg| (*arg).to_owned()));
        args.push(format!("--procfs={}", procfs.display()));
        let settings = Settings::from_sources(KEYS, None, &|_| None, &args).unwrap();
        let config = AgentConfig::new(&settings, &|_| Some("/".to_owned())).unwrap();
        let monitor = ServiceMonitor::of(&config, &Arc::default()).unwrap();
        Self { procfs, monitor, offset_ns: 0, series: BTreeMap::new() }
    }

    fn show(&self, process: &Process) {
        let pid = process.pid().to_string();
        symlink(format!("/proc/{pid}"), self.procfs.join(pid)).unwrap();
    }

    /// Lets the time pass, and then makes two rounds, of which one has a scan.
    fn pass(&mut self, seconds: u64) -> &Self {
        self.offset_ns += seconds * 1_000_000_000;
        for _ in 0..ROUNDS_PER_SCAN {
            let boottime_ns = clock::boottime_ns() + self.offset_ns;
            let outbox = RowOutbox::default();
            self.monitor.round(TickTime { wall_ns: clock::wall_ns(), boottime_ns }, &outbox);
            for (series, value) in drain_samples(&outbox) {
                match value.parse() {
                    Ok(value) => self.series.insert(series, value),
                    Err(_) => self.series.remove(&series),
                };
            }
        }
        self
    }

    /// Returns the sum of the series of a metric that have this text in their labels.
    fn value(&self, name: &str, text: &str) -> Option<f64> {
        let is_wanted =
            |series: &str| series.starts_with(&format!("{name}{{")) && series.contains(text);
        self.series.iter().filter(|it| is_wanted(it.0)).map(|it| *it.1).reduce(|a, b| a + b)
    }

    fn await_value(&mut self, name: &str, text: &str, wanted: f64) {
        wait(&format!("{name} {text} is {wanted}"), || {
            self.pass(15).value(name, text) == Some(wanted)
        });
    }

    fn command(&self) -> String {
        self.monitor.summaries().find_map(|summary| summary.problem).unwrap().command
    }

    /// Each of the metrics must be the exporter's. Every other one must at least have a name of the exporter's.
    fn assert_agrees_with(
        &mut self,
        exporter: &mut Command,
        prefix: &str,
        steady: &[(&str, &str)],
        newer: &[&str],
    ) {
        let address = format!("127.0.0.1:{}", free_port());
        let _exporter = Process::spawn(
            exporter.arg(format!("--web.listen-address={address}")).stderr(Stdio::null()),
        );
        wait("the exporter listens", || std::net::TcpStream::connect(&address).is_ok());
        let page = get(&address, "/metrics");
        self.pass(400);

        for (name, text) in steady {
            let lines = page.lines().filter(|line| line.split(['{', ' ']).next() == Some(name));
            let lines = lines.filter(|line| line.replace('"', "").contains(text));
            let values = lines.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap());
            let theirs = values.reduce(|a, b| a + b);
            assert!(theirs.is_some(), "{name}");
            assert_eq!(self.value(name, text), theirs, "{name}");
        }
        let names = self.series.keys().filter_map(|series| series.split('{').next());
        for name in names.filter(|name| name.starts_with(prefix) && !newer.contains(name)) {
            assert!(page.contains(&format!("# TYPE {name} ")), "the exporter has no {name}");
        }
    }
}

fn get(address: &str, path: &str) -> String {
    let mut stream = std::net::TcpStream::connect(address).unwrap();
    write!(stream, "GET {path} HTTP/1.0\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    answer
}

fn output(command: &mut Command) -> String {
    let output = command.output().unwrap_or_else(|why| panic!("{command:?}: {why}"));
    assert!(output.status.success(), "{command:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn succeeds(command: &mut Command) -> bool {
    command.output().unwrap().status.success()
}

#[test]
fn workers_are_one_service_with_the_descriptors_of_the_one_nearest_to_its_limit() {
    let mut host = WatchedHost::new(&[]);
    let start = |script: &str| Process::spawn(Command::new("sh").args(["-c", script]));
    let mut workers = Vec::from_iter((0..30).map(|_| start("exec sleep 600")));
    workers.push(start("ulimit -n 16; exec sleep 600 3<&0 4<&0 5<&0 6<&0 7<&0 8<&0 9<&0"));
    workers.iter().for_each(|worker| host.show(worker));

    host.await_value("strobe_service_processes", "service=sleep", 31.0);
    assert_eq!(host.value("strobe_service_max_fds", "service=sleep"), Some(16.0));
    assert!(host.value("strobe_service_open_fds", "service=sleep") >= Some(10.0));
    assert!(host.value("strobe_service_resident_bytes", "service=sleep") > Some(3e6));

    drop(workers);
    // The machine's own ports have no owner among the processes that this host shows.
    let left = host.pass(30).series.keys();
    let left =
        Vec::from_iter(left.filter(|name| !name.starts_with("strobe_service_listener{port=")));
    assert_eq!(left, [""; 0]);
}

/// It sends each reply for ever: a length that is too large, text without an end, and nothing at all.
#[test]
fn a_hostile_server_costs_bounded_time_and_memory() {
    let replies: [(&str, &[u8], &str); 5] = [
        ("redis", b"$2000000000\r\n", "invalid"),
        ("postgres", b"NN\0\0\0\x04N\0\0\0\x04N\0\0\0", "invalid"),
        ("mysql", b"\xff\xff\xff\0", "invalid"),
        ("redis", b"xxxxxxxx", "invalid"),
        ("mysql", b"", "does not respond"),
    ];
    let mut args = vec!["--find-services=false".to_owned()];
    for (number, (scheme, reply, _)) in replies.into_iter().enumerate() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        args.push(format!("--service.s{number}={scheme}://{}", listener.local_addr().unwrap()));
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            while !reply.is_empty() && stream.write_all(reply).is_ok() {}
            stream.read_to_end(&mut Vec::new())
        });
    }

    let mut host = WatchedHost::new(&Vec::from_iter(args.iter().map(String::as_str)));
    host.monitor.round(TickTime { wall_ns: 0, boottime_ns: 0 }, &RowOutbox::default());
    for (summary, (_, _, wanted)) in host.monitor.summaries().zip(replies) {
        assert!(summary.state.contains(wanted), "{summary:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn no_input_makes_a_parser_panic(
        pieces in prop::collection::vec(prop::sample::select(PIECES), 0..24),
        noise in prop::collection::vec(any::<u8>(), 0..40),
    ) {
        fuzz::parse_all(&[pieces.concat(), noise].concat());
    }
}

const PIECES: &[&[u8]] = &[
    b"\n",
    b"\0",
    b"\0\0\0\x02",
    b"\xfc",
    b"\xfd",
    b" ",
    b"\"",
    b"\\",
    b"[",
    b"] \"",
    b"{",
    b":",
    b"/",
    b" /",
    b"0A",
    b"200",
    b"1/2/3/4/5",
    b"\"status\"",
    b"db0:keys=",
    b"rt=",
    b"\xc3\xa9",
];
