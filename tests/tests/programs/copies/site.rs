//! Three brokers with HTTP, and senders that remember what was acknowledged.

use crate::model::lines::{LineAnswer, LineMap};
use crate::support::redis::now_ms;
use crate::support::{Broker, Cluster};
use serde_json::Value;
use std::path::Path;
use strobe_tests::ledger::LedgerWriter;
use strobe_tests::{reserve_address, run, wait};

pub(crate) struct CopySite {
    pub(crate) cluster: Cluster,
    pub(crate) http: Vec<String>,
}

/// What was acknowledged. Each writer has an owner of its own.
pub(crate) struct Acknowledged {
    pub(crate) writers: Vec<LedgerWriter>,
    pub(crate) lines: LineMap,
    batches: u64,
}

impl CopySite {
    /// Each broker gets its own settings, separated by spaces.
    pub(crate) fn start(name: &str, args: [&str; 3]) -> Self {
        Self::start_logged(name, args, None)
    }

    /// The same, with the logs of all brokers in one file.
    pub(crate) fn start_logged(name: &str, args: [&str; 3], log: Option<&Path>) -> Self {
        let http: Vec<_> = (0..3).map(|_| reserve_address()).collect();
        let start = |at: usize| {
            let settings = format!(" {}", args[at]).replace(' ', " --set broker.");
            let program = format!("strobe up --no-agent --listen {}{settings}", http[at]);
            let program: Vec<_> = program.split_whitespace().collect();
            let mut broker = Broker::before_its_start(
                &format!("copies-{name}-{at}"),
                reserve_address(),
                &program,
            );
            broker.log = log.map(Path::to_owned);
            broker.begin();
            broker
        };
        Self { cluster: Cluster::made_of((0..3).map(start).collect()), http }
    }

    /// Returns what a command printed, whether or not it failed.
    pub(crate) fn command(&self, at: usize, args: &str) -> String {
        let args = format!("{args} --dir {}", self.cluster.dir(at));
        let (_, out, error) = run("strobe", &Vec::from_iter(args.split(' ')));
        out + &error
    }

    pub(crate) fn await_text(&self, at: usize, args: &str, text: &str) {
        wait(&format!("`{args}` prints {text:?}"), || self.command(at, args).contains(text));
    }

    pub(crate) fn await_copies(&self, at: usize, count: usize) {
        wait("the copies are complete", || {
            are_settled(&self.cluster.get(at, "/api/strobe/v1/cluster", ""), count)
        });
    }

    /// Returns the number of a stream that the broker owns. It finds one by pushing lines from a day ago.
    pub(crate) fn stream_of(&self, at: usize) -> u64 {
        let stored = || {
            self.cluster
                .metric(at, "strobe_broker_log_entries_stored_total")
                .expect("it counts lines")
        };
        let is_stored_there = |stream: &u64| {
            let (before, probe) =
                (stored(), LineMap([(format!("probe {stream}"), now_ms() - 86_400_000)].into()));
            wait("a push is stored", || probe.push_as(&self.http[at], *stream) == 204);
            stored() > before
        };
        (0..64).find(is_stored_there).expect("it owns a stream")
    }

    pub(crate) fn id(&self, at: usize) -> String {
        self.cluster.get(at, "/api/strobe/v1/cluster", "")["broker"].to_string()
    }

    pub(crate) fn remove(&self, at: usize, id: &str) {
        self.await_text(at, &format!("cluster remove {id}"), "no longer a member");
    }

    /// Returns the warnings of a PromQL query and of a LogQL query.
    pub(crate) fn warnings(&self, at: usize) -> [String; 2] {
        let of_lines = LineAnswer::ask(&self.http[at], &(now_ms() - 3_600_000..now_ms()))
            .expect("an answer")
            .warnings;
        [self.cluster.query(at, "count(ledger)").1.concat(), of_lines.concat()]
    }

    /// Waits for answers without warnings, and checks them.
    pub(crate) fn assert_has(&self, at: usize, sent: &Acknowledged) {
        wait("the warnings end", || self.warnings(at) == ["", ""]);
        sent.assert_at(&self.http[at]);
    }
}

impl Acknowledged {
    pub(crate) fn new() -> Self {
        let writers = (0..9)
            .map(|number| LedgerWriter::new(&format!("w{number}"), 2).with_instance())
            .collect();
        Self { writers, lines: LineMap::default(), batches: 0 }
    }

    /// Returns whether its samples, and its lines, were acknowledged.
    pub(crate) fn send(&mut self, address: &str) -> [bool; 2] {
        self.batches += 1;
        self.writers.rotate_left(1);
        let line = LineMap([(format!("line {}", self.batches), now_ms())].into());
        let outcomes = [self.writers[0].send(address), line.push(address) == 204];
        self.lines.0.extend(line.0.into_iter().filter(|_| outcomes[1]));
        outcomes
    }

    pub(crate) fn send_to_each(&mut self, addresses: &[String]) {
        for address in addresses.iter().cycle().take(9) {
            wait("a write is acknowledged", || self.send(address) == [true; 2]);
        }
    }

    pub(crate) fn assert_at(&self, address: &str) {
        for writer in &self.writers {
            assert_eq!(writer.missing(address), [""; 0]);
        }

        let first_ms = *self.lines.0.values().min().expect("a line was acknowledged");
        for start_ms in (first_ms..now_ms()).step_by(60_000) {
            let time_ms = start_ms..start_ms + 60_000;
            let mut answer = LineAnswer::ask(address, &time_ms).expect("an answer");
            answer.texts.retain(|text| self.lines.0.contains_key(text));
            self.lines.compare(&answer, &time_ms, address);
        }
    }
}

/// Returns whether so many brokers have complete copies, each on another one, and nothing is being recovered.
pub(crate) fn are_settled(overview: &Value, count: usize) -> bool {
    let copies = overview["members"].as_array().into_iter().flatten().map(|member| &member["copy"]);
    let settled =
        copies.filter(|copy| copy["is_complete"] == true && copy["recovering"][0].is_null());
    std::collections::BTreeSet::from_iter(settled.map(|copy| copy["partner"].as_u64())).len()
        == count
}
