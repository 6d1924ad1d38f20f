//! Two brokers' stores and a few hosts, to which all happens that could mislead a query that keeps state.

use super::fixtures::{Place, T0, row_of, settle};
use super::*;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use strobe_promql::{
    ClockReading, Deadline, PeerSelection, PeerSelector, PeerStores, QueryEngine, QueryError,
    QueryLimits,
};
use strobe_wire::ids::{BootId, HostId};
use strobe_wire::random::SeededRandom;
use strobe_wire::schema::{Column, ColumnKind, STALE, Schema};

pub(super) struct TwoStores {
    /// Reads both stores.
    pub(super) engine: QueryEngine,
    pub(super) peer: LocalPeer,
    pub(super) now_ms: i64,
    /// Whether hosts do anything but send a row each second.
    pub(super) has_trouble: bool,
    writers: [StoreWriter; 2],
    hosts: Vec<TestHost>,
    /// Writes that are on their way, and when they arrive.
    delayed: Vec<(i64, DelayedWrite)>,
    random: SeededRandom,
    _places: [Place; 2],
}

#[derive(Clone, Copy, Default)]
struct TestHost {
    id: u128,
    number: usize,
    boot: u128,
    broker: usize,
    rack: u64,
    extra_buckets: u64,
    counter: u64,
    delay_ms: i64,
    silent_until_ms: i64,
}

enum DelayedWrite {
    Row(TestHost, i64, u64),
    Remote(RemoteSeries),
}

/// The second store, as the first one's broker reaches it.
#[derive(Clone, Debug)]
pub(super) struct LocalPeer {
    pub(super) engine: QueryEngine,
    pub(super) is_silent: Arc<AtomicBool>,
    /// Whether it cuts its answers to standing queries short.
    pub(super) is_garbled: Arc<AtomicBool>,
    /// How often it was asked for samples, and how often to compute.
    pub(super) selections: Arc<AtomicU64>,
    pub(super) questions: Arc<AtomicU64>,
}

impl TwoStores {
    pub(super) fn new(name: &str, seed: u64) -> Self {
        let places = [0, 1].map(|broker| Place::new(&format!("standing-{name}-{broker}")));
        let [(here, first, _), (there, second, _)] = places.each_ref().map(Place::open);
        let (is_silent, is_garbled, selections, questions) = Default::default();
        let peer = LocalPeer {
            engine: QueryEngine::new(there),
            is_silent,
            is_garbled,
            selections,
            questions,
        };
        let host = |number: usize| TestHost {
            id: number as u128 + 1,
            number,
            boot: 1,
            broker: number % 2,
            ..TestHost::default()
        };

        Self {
            engine: QueryEngine::new(here).with_peers(peer.clone()),
            peer,
            now_ms: T0,
            has_trouble: false,
            writers: [first, second],
            hosts: (0..4).map(host).collect(),
            delayed: Vec::new(),
            random: SeededRandom::new(seed),
            _places: places,
        }
    }

    pub(super) fn below(&mut self, bound: i64) -> i64 {
        self.random.below(bound)
    }

    pub(super) fn run_for(&mut self, seconds: i64) {
        for _ in 0..seconds {
            self.now_ms += 1000;
            (0..self.hosts.len()).for_each(|number| self.tick(number));
            self.push_remote();

            let now_ms = self.now_ms;
            let due: Vec<_> = self.delayed.extract_if(.., |(at_ms, _)| *at_ms <= now_ms).collect();
            due.into_iter().for_each(|(_, write)| self.write(write));
        }

        for writer in &mut self.writers {
            writer.commit(self.now_ms).unwrap();
            settle(writer, self.now_ms);
        }
    }

    pub(super) fn record(&mut self, at_ms: i64) {
        let (labels, samples) =
            (Labels::of(&[("__name__", "recorded")]), vec![(at_ms, self.gauge())]);
        self.write(DelayedWrite::Remote(RemoteSeries { labels, samples }));
        self.run_for(0);
    }

    /// Gives the second store's segments to the first, as a broker does that leaves.
    pub(super) fn hand_over(&mut self) {
        let (from, to) = (self.peer.engine.store(), self.engine.store());
        self.writers[1].complete(self.now_ms).unwrap();
        for listing in from.segment_listings(1) {
            let segment = from.sent_segment(listing.id, 1).unwrap().unwrap();
            let mut incoming = to.incoming_segment(2, listing.id).unwrap();
            while incoming.bytes() < segment.bytes {
                incoming.append(&segment.read(incoming.bytes(), 4096).unwrap()).unwrap();
            }
            incoming.finish(segment.checksum).unwrap();
        }
        self.writers[0].adopt(2, from.whole_from(), self.now_ms).unwrap();
    }

    fn tick(&mut self, number: usize) {
        let mut host = self.hosts[number];
        let mut delay_ms = host.delay_ms;
        match if self.has_trouble { self.below(1500) } else { -1 } {
            0 => host.id += 100,
            1 | 2 => host.broker = 1 - host.broker,
            3 | 4 => host.boot += 1,
            5 | 6 => host.rack += 1,
            7..=12 => host.extra_buckets = self.below(3).cast_unsigned(),
            13..=15 => host.silent_until_ms = self.now_ms + self.below(400_000),
            16..=35 => host.counter = 0,
            36..=45 => host.delay_ms = self.below(4) * self.below(8000),
            46..=52 => delay_ms = self.below(100_000),
            _ => {}
        }
        host.counter += self.below(500).cast_unsigned();
        self.hosts[number] = host;

        // The first host's rows lie exactly on the ends of windows, and the last one's clock is ahead.
        let time_ms = self.now_ms + [0, -310, -720, 2450][number];
        if host.silent_until_ms < self.now_ms {
            let write = DelayedWrite::Row(host, time_ms, self.gauge().to_bits());
            self.delayed.push((self.now_ms + delay_ms, write));
        }
    }

    fn push_remote(&mut self) {
        // Two series share their times and are folded into rows. The third has its own, and long pauses.
        for (kind, offset_ms) in [("a", 0), ("b", 0), ("c", 130)] {
            let is_paused = kind == "c" && (200..1900).contains(&((self.now_ms - T0) / 1000));
            if self.now_ms % 3000 != 0 || is_paused && self.has_trouble {
                continue;
            }
            let labels =
                [("__name__", "pushed"), ("instance", "x"), ("job", "cron"), ("kind", kind)];
            let samples = vec![(self.now_ms - offset_ms, self.gauge())];
            let write = DelayedWrite::Remote(RemoteSeries { labels: Labels::of(&labels), samples });
            let is_late = self.has_trouble && self.below(60) == 0;
            let delay_ms = if is_late { self.below(40_000) } else { 1000 * i64::from(kind == "b") };
            self.delayed.push((self.now_ms + delay_ms, write));
        }
    }

    fn gauge(&mut self) -> f64 {
        match if self.has_trouble { self.below(1500) } else { -1 } {
            0 => f64::NAN,
            1 => f64::INFINITY,
            2 => f64::NEG_INFINITY,
            3..=30 => f64::from_bits(STALE),
            _ => self.below(12) as f64 / 1.1 - 2.0,
        }
    }

    fn write(&mut self, write: DelayedWrite) {
        let (host, time_ms, gauge) = match write {
            DelayedWrite::Remote(series) => return self.writers[0].samples(&[series]).unwrap(),
            DelayedWrite::Row(host, time_ms, gauge) => (host, time_ms, gauge),
        };
        let column = |name: &str, labels, kind| Column { name: name.into(), labels, kind };
        let mut columns = vec![column("gauge", Labels::default(), ColumnKind::Float)];
        let mut values = vec![gauge];
        for bucket in 0..=host.extra_buckets {
            let bound = ["0.5", "+Inf", "2"][usize::try_from(bucket).unwrap()];
            let labels = Labels::of(&[("le", bound)]);
            columns.push(column("counter", labels, ColumnKind::Counter { scale: 2 }));
            values.push(host.counter * (bucket + 1));
        }
        let release = Labels::of(&[("release", &host.boot.to_string())]);
        columns.push(column("release_info", release, ColumnKind::Gauge { scale: 0 }));
        values.push(1);

        let valid = if self.has_trouble && self.below(20) == 0 { 0xfc } else { 0xff };
        let (schema, id) = (Schema { section: "host".into(), columns }, HostId(host.id));
        let frame = (id, BootId(host.boot), (time_ms - T0).cast_unsigned() / 1000 + 1);
        let rack = Labels::of(&[("rack", &(host.rack % 2).to_string())]);
        let writer = &mut self.writers[host.broker];
        writer.schema(&schema).unwrap();
        writer.host(id, "node", &format!("h-{}.test:1#~&", host.number), &rack).unwrap();
        writer.frame(&row_of(&schema, frame, time_ms, (&values, &[valid]))).unwrap();
    }
}

impl PeerStores for LocalPeer {
    fn begin_query(&self) -> Option<Arc<dyn PeerSelector>> {
        Some(Arc::new(self.clone()))
    }
}

impl PeerSelector for LocalPeer {
    fn select(
        &self,
        selection: PeerSelection<'_>,
        store: &Store,
        _: Deadline<'_>,
    ) -> Result<PeerParts, QueryError> {
        let PeerSelection { matchers, range, depth, limits, .. } = selection;
        let (matchers, version) = (matchers.to_vec(), PAGE_VERSION);
        let request =
            PageRequest { matchers, range, depth, limits, next: None, version, shares: false };

        self.selections.fetch_add(1, Relaxed);
        let parts = PeerParts::new(range, false);
        if self.is_silent.load(Relaxed) {
            store.note("silent".to_owned());
        } else {
            parts.take(&self.engine.store().page(&request, &|| false)?).unwrap();
        }
        Ok(parts)
    }

    fn ask_standing(
        &self,
        question: &str,
        store: &Store,
        _: Deadline<'_>,
        on_answer: &mut dyn FnMut(&[u8]) -> Option<String>,
    ) -> Result<Option<usize>, QueryError> {
        if self.is_silent.load(Relaxed) {
            store.note("silent".to_owned());
            return Ok(Some(0));
        }

        let mut next = Some(question.to_owned());
        while let Some(question) = next {
            self.questions.fetch_add(1, Relaxed);

            // Time is up as soon as the work looks at the clock.
            let readings = AtomicU64::new(0);
            let clock = || ClockReading::Elapsed(readings.fetch_add(1, Relaxed));
            let deadline = Deadline::new(&clock, 1);
            let mut answer =
                self.engine.answer_standing(&question, &QueryLimits::usual(), deadline);
            if self.is_garbled.load(Relaxed) {
                answer.truncate(crc32c::crc32c(question.as_bytes()) as usize % (answer.len() + 1));
            }
            next = on_answer(&answer);
        }
        Ok(Some(1))
    }
}
