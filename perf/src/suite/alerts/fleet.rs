//! Hosts that are sampled each second, from five minutes ago until they are dropped.
//!
//! A host's values depend only on its number and on the count of its rows. So Strobe, which gets them from
//! simulated agents, and prometheus, which gets them by remote-write, have the same samples.

use super::programs::{now_ms, sleep_ms};
use crate::broker::BrokerProcess;
use crate::http::HttpClient;
use crate::load::LoadPlan;
use crate::peers::PeerProcess;
use crate::rows::{HostModel, HostValues, SectionLayout};
use crate::run;
use crate::suite::peers::{label_bytes, varint};
use crate::wait::wait_until;
use std::io::{self, Error};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::Relaxed};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use strobe_wire::schema::{Column, ColumnKind, Labels, Schema};

/// A thread that feeds one system.
pub(super) struct FleetFeed {
    /// The time of the first host's first row.
    pub(super) origin_ms: i64,
    progress: Arc<FeedProgress>,
    thread: Option<JoinHandle<io::Result<()>>>,
}

/// Relaxed: neither field publishes other data.
#[derive(Default)]
struct FeedProgress {
    /// All rows before this time have been sent.
    sent_ms: AtomicI64,
    is_stopped: AtomicBool,
}

struct FedHost {
    number: usize,
    machine: HostValues,
    /// The machine's values, and then those of its web service.
    row: Vec<u64>,
    rows: i64,
    next_ms: i64,
}

impl FleetFeed {
    pub(super) fn to_strobe(brokers: &[BrokerProcess], count: usize) -> io::Result<Self> {
        let authority = brokers[0].authority().map_err(Error::other)?;
        let identities = run::hosts(&authority, count).map_err(Error::other)?;
        let addresses = brokers.iter().map(|broker| broker.address).collect();
        let plan = LoadPlan::new(addresses, HostModel::given(schemas()), Duration::from_secs(1));

        Ok(Self::spawn(count, move |mut hosts, progress| {
            let fed = run::feed(plan, identities, instance, |number, agent, stats| {
                let host = &mut hosts[number];
                while agent.unacked() < UNACKED_FRAMES_MAX && host.next_ms <= now_ms() {
                    let at_ms = host.tick();
                    agent.push(run::now(), at_ms * 1_000_000, &host.row, stats);
                }
                // Noting the progress looks at all hosts, so only one of them does it.
                if number == 0 { progress.note(&hosts) } else { ControlFlow::Continue(()) }
            });
            fed.map_err(Error::other)
        }))
    }

    pub(super) fn to_prometheus(port: u16, count: usize) -> Self {
        Self::spawn(count, move |mut hosts, progress| {
            let columns: Vec<Column> = schemas().into_iter().flat_map(|it| it.columns).collect();
            let of_host = |number| columns.iter().map(|it| encode_labels(it, number)).collect();
            let labels: Vec<Vec<Vec<u8>>> = (0..count).map(of_host).collect();
            let mut http = HttpClient::connect(port)?;

            while progress.note(&hosts).is_continue() {
                for batch in hosts.chunks_mut(HOSTS_PER_REQUEST) {
                    sleep_ms(batch.iter().map(|host| host.next_ms).max().unwrap_or(0) - now_ms());
                    let mut plain = Vec::new();
                    for host in batch {
                        host.encode_due_rows(&columns, &labels[host.number], &mut plain);
                    }
                    http.must(&PeerProcess::write(
                        &snap::raw::Encoder::new().compress_vec(&plain)?,
                    ))?;
                }
            }
            Ok(())
        })
    }

    /// Waits until the past has been sent.
    pub(super) fn catch_up(&mut self) -> io::Result<()> {
        wait_until("the fleet's past is stored", || {
            let has_ended = self.thread.as_ref().is_none_or(JoinHandle::is_finished);
            has_ended || now_ms() - self.progress.sent_ms.load(Relaxed) < 2000
        })?;
        // A feed that has ended early has an error to report.
        let ended = self.thread.take_if(|thread| thread.is_finished());
        ended.map_or(Ok(()), |thread| thread.join().expect("a feed does not panic"))
    }

    fn spawn(
        count: usize,
        feed: impl FnOnce(Vec<FedHost>, &FeedProgress) -> io::Result<()> + Send + 'static,
    ) -> Self {
        let origin_ms = now_ms() / 1000 * 1000 - HISTORY_MS;
        let model = Arc::new(HostModel::new(SectionLayout::Host, MACHINE_SERIES));
        let host = |number: usize| FedHost {
            number,
            machine: HostValues::new(
                Arc::clone(&model),
                (number as u64 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15),
            ),
            row: vec![0; MACHINE_SERIES + STATUS_CODES.len() + BUCKETS.len()],
            rows: 0,
            next_ms: origin_ms + i64::try_from(number * 1000 / count).unwrap_or(0),
        };

        let (hosts, progress) = ((0..count).map(host).collect(), Arc::<FeedProgress>::default());
        let shared = Arc::clone(&progress);
        Self { origin_ms, progress, thread: Some(thread::spawn(move || feed(hosts, &shared))) }
    }
}

impl Drop for FleetFeed {
    fn drop(&mut self) {
        // A feed that has failed meanwhile shows in windows that are not full.
        self.progress.is_stopped.store(true, Relaxed);
        drop(self.thread.take().map(JoinHandle::join));
    }
}

impl FeedProgress {
    fn note(&self, hosts: &[FedHost]) -> ControlFlow<()> {
        self.sent_ms.store(hosts.iter().map(|host| host.next_ms).min().unwrap_or(0), Relaxed);
        if self.is_stopped.load(Relaxed) {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    }
}

impl FedHost {
    /// Makes the next row, and returns its time.
    fn tick(&mut self) -> i64 {
        self.rows += 1;
        self.machine.tick(self.rows * 1_000_000_000);
        let (machine, service) = self.row.split_at_mut(MACHINE_SERIES);
        machine.copy_from_slice(&self.machine.values);

        // Each status is rarer than the one before, and each bucket takes half of what is left.
        let requests = 64 + machine.iter().fold(0, |mixed, value| mixed ^ value) % 61;
        let (statuses, buckets) = service.split_at_mut(STATUS_CODES.len());
        for (shift, total) in (0..).step_by(3).zip(statuses) {
            *total += requests >> shift;
        }
        for (shift, total) in (1..).zip(buckets) {
            *total += requests - (requests >> shift);
        }

        self.next_ms += 1000;
        self.next_ms - 1000
    }

    /// Appends the rows up to now as the series of a remote-write request.
    fn encode_due_rows(&mut self, columns: &[Column], labels: &[Vec<u8>], out: &mut Vec<u8>) {
        let mut rows = Vec::new();
        while self.next_ms <= now_ms() {
            rows.push((self.tick(), self.row.clone()));
        }

        for (index, (column, labels)) in columns.iter().zip(labels).enumerate() {
            // A sample takes 18 bytes, since a time of this century is a varint of six.
            out.push(0x0a);
            varint(out, (labels.len() + 18 * rows.len()) as u64);
            out.extend(labels);
            for (at_ms, row) in &rows {
                out.extend([0x12, 16, 0x09]);
                out.extend(column.kind.value(row[index]).to_le_bytes());
                out.push(0x10);
                varint(out, at_ms.cast_unsigned());
            }
        }
    }
}

/// Returns the sections of a host: those of Strobe's agent, and one of a web service.
pub(super) fn schemas() -> Vec<Schema> {
    let column = |name: &str, label| Column {
        name: name.into(),
        labels: Labels::of(&[label]),
        kind: ColumnKind::Counter { scale: 0 },
    };
    let statuses = STATUS_CODES.map(|code| column("http_requests_total", ("code", code)));
    let buckets =
        BUCKETS.map(|bound| column("http_request_duration_seconds_bucket", ("le", bound)));

    let mut schemas = HostModel::new(SectionLayout::Host, MACHINE_SERIES).schemas;
    schemas.push(Schema { section: "service".into(), columns: [&statuses[..], &buckets].concat() });
    schemas
}

fn instance(number: usize) -> String {
    format!("host-{number:04}")
}

fn encode_labels(column: &Column, number: usize) -> Vec<u8> {
    let instance = instance(number);
    let mut labels = vec![("__name__", &*column.name), ("instance", &instance), ("job", "node")];
    labels.extend(column.labels.0.iter().map(|(name, value)| (&**name, &**value)));
    // Remote-write requires labels in the order of their names.
    labels.sort_unstable();
    labels.iter().flat_map(|(name, value)| label_bytes(name, value)).collect()
}

/// The longest window of the rules.
pub(super) const HISTORY_MS: i64 = 300_000;
/// With this many, a host has four cores.
const MACHINE_SERIES: usize = 181;
const STATUS_CODES: [&str; 3] = ["200", "404", "500"];
const BUCKETS: [&str; 8] = ["0.01", "0.025", "0.05", "0.1", "0.25", "1", "5", "+Inf"];
/// About the 2,000 samples that prometheus itself puts into a request.
const HOSTS_PER_REQUEST: usize = 10;
const UNACKED_FRAMES_MAX: usize = 60;
