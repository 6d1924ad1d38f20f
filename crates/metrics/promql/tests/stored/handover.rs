//! What one store gives to another is answered by that one as if it had always been there.

use super::fixtures::{HOST, Place, T0, row, schema};
use super::*;
use strobe_promql::{Deadline, QueryEngine, QueryLimits, QueryOutput};
use strobe_wire::ids::HostId;
use strobe_wire::schema::Schema;

const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;
const START: i64 = T0.div_euclid(DAY) * DAY + DAY;
const BROKER: u64 = 3;

/// A store whose clock goes on with its rows.
struct Fed {
    store: Store,
    writer: StoreWriter,
    schema: Schema,
    /// The number of its disk.
    disk: u64,
}

impl Fed {
    fn new(place: &Place, now_ms: i64) -> Self {
        let raw_retention_ms = 2 * HOUR;
        let config = StoreConfig { raw_retention_ms, ..place.config() };
        let OpenedStore { store, mut writer, .. } = OpenedStore::open(config, now_ms).unwrap();
        let schema = schema(2);
        writer.schema(&schema).unwrap();
        for (host, name) in [(HOST, "h7"), (OTHER, "h9")] {
            writer.host(host, "node", name, &Labels::default()).unwrap();
        }
        writer.commit(now_ms).unwrap();
        let disk = u64::from(crc32c::crc32c(place.0.as_os_str().as_encoded_bytes()));
        Self { store, writer, schema, disk }
    }

    /// A row every ten seconds of `(from, to]`, and a sample of remote-write; sealed as time goes.
    fn feed(&mut self, host: HostId, from_ms: i64, to_ms: i64) {
        for time_ms in (from_ms + 10_000..=to_ms).step_by(10_000) {
            let seq = u64::try_from((time_ms - START) / 10_000).unwrap() + 1;
            let values = [seq * 3, ((time_ms % 977) as f64).to_bits()];
            self.writer.frame(&row(&self.schema, host, seq, time_ms, &values)).unwrap();
            let labels = [("__name__", "pushed"), ("job", "cron"), ("instance", "x")];
            let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned()));
            let labels = Labels::new(labels.to_vec());
            let series = RemoteSeries { labels, samples: vec![(time_ms, seq as f64)] };
            self.writer.samples(&[series]).unwrap();
            self.writer.commit(time_ms).unwrap();
            if time_ms % (10 * MINUTE) == 0 {
                self.writer.settle(time_ms + 31_000).unwrap();
            }
        }
    }

    fn ask(&self, text: &str, at_ms: i64) -> Vec<(String, f64)> {
        let engine = QueryEngine::new(self.store.for_query());
        let found = engine.instant(text, at_ms, &QueryLimits::usual(), Deadline::never()).unwrap();
        let QueryOutput::Vector(series) = found else { panic!("{found:?}") };
        assert_eq!(engine.store().warning_texts(), Vec::<String>::new(), "{text}");
        let series = series.into_iter().map(|(labels, of)| (format!("{labels:?}"), of.value));
        let mut series: Vec<_> = series.collect();
        series.sort_by(|a, b| a.0.cmp(&b.0));
        series
    }

    /// Sends everything that `self` has to `other`, as two brokers do it.
    fn give(&mut self, other: &mut Self, now_ms: i64) -> usize {
        // What is too old by now has gone here as it has there.
        self.writer.settle(now_ms + 31_000).unwrap();
        self.writer.complete(now_ms).unwrap();
        let known = other.store.adopted_segments();
        let mut sent = 0;
        for listing in self.store.segment_listings(self.disk) {
            if known.contains(&listing.id) {
                continue;
            }
            let segment = self.store.sent_segment(listing.id, self.disk).unwrap().unwrap();
            let mut incoming = other.store.incoming_segment(BROKER, listing.id).unwrap();
            while incoming.bytes() < segment.bytes {
                incoming.append(&segment.read(incoming.bytes(), 777).unwrap()).unwrap();
            }
            incoming.finish(segment.checksum).unwrap();
            sent += 1;
        }
        other.writer.adopt(BROKER, self.store.whole_from(), now_ms).unwrap();
        sent
    }
}

/// What both have to answer alike: samples, minutes, and what lies across.
fn assert_alike(one: &Fed, other: &Fed, until_ms: i64) {
    for at_ms in (START + HOUR..=until_ms).step_by(25 * 60_000) {
        let at_ms = at_ms / MINUTE * MINUTE;
        for text in [
            "node_1",
            "pushed",
            "count_over_time(node_0[10m])",
            "sum_over_time(node_1[30m])",
            "max_over_time(node_1[1h])",
            "count_over_time(pushed[20m])",
            "sum_over_time(pushed[1h])",
        ] {
            let after = (at_ms - START) / MINUTE;
            let wanted = other.ask(text, at_ms);
            assert!(!wanted.is_empty(), "{text} has no result after {after} min");
            assert_eq!(one.ask(text, at_ms), wanted, "{text} after {after} min");
        }
    }
}

#[test]
fn what_is_handed_over_is_answered_as_if_it_had_always_been_here() {
    let [from, to, all] = ["from", "to", "all"].map(|name| Place::new(&format!("given-{name}")));
    let mut leaving = Fed::new(&from, START);
    let mut staying = Fed::new(&to, START);
    let mut reference = Fed::new(&all, START);
    // In the middle of an hour a host goes from one broker to the other; another one stays where it was.
    let (moved_ms, end_ms) = (START + 5 * HOUR + 24 * MINUTE, START + 6 * HOUR + 10 * MINUTE);
    leaving.feed(HOST, START, moved_ms);
    staying.writer.settle(moved_ms + 31_000).unwrap();
    staying.feed(HOST, moved_ms, end_ms);
    reference.feed(HOST, START, end_ms);
    assert!(0 < leaving.store.counts().segments_expired, "some is in rollups alone");
    assert_ne!(staying.ask("node_1", START + HOUR), reference.ask("node_1", START + HOUR));

    let sent = leaving.give(&mut staying, end_ms);
    assert!(10 < sent, "{sent} segments");
    assert_alike(&staying, &reference, end_ms);

    // What is sent again is there already, and counts once.
    assert_eq!(leaving.give(&mut staying, end_ms), 0);
    assert_alike(&staying, &reference, end_ms);

    // It goes on, and is rolled up and let go of like the rest; a restart finds the same.
    let later_ms = end_ms + 5 * HOUR;
    staying.feed(HOST, end_ms, later_ms);
    reference.feed(HOST, end_ms, later_ms);
    assert_alike(&staying, &reference, later_ms);
    drop((staying.store, staying.writer));
    let staying = Fed::new(&to, later_ms);
    assert_alike(&staying, &reference, later_ms);

    // The next one that leaves hands on what it was given.
    let third = Place::new("given-third");
    let (mut staying, mut third) = (staying, Fed::new(&third, later_ms));
    staying.give(&mut third, later_ms);
    assert_alike(&third, &reference, later_ms);
}

/// A footer of one store says which files of that store's log are superfluous.
#[test]
fn what_is_taken_over_says_nothing_of_the_log_here() {
    let [from, to] = ["log-from", "log-to"].map(Place::new);
    let mut leaving = Fed::new(&from, START);
    let mut staying = Fed::new(&to, START);
    leaving.feed(HOST, START, START + 3 * HOUR);
    // Rows that lie in the first files of the log alone, from before the end of what comes.
    staying.feed(OTHER, START + 2 * HOUR + 51 * MINUTE, START + 2 * HOUR + 59 * MINUTE);
    let before = staying.ask("count_over_time(node_1{instance=\"h9\"}[1h])", START + 3 * HOUR);
    leaving.give(&mut staying, START + 3 * HOUR);
    drop((staying.store, staying.writer));
    let staying = Fed::new(&to, START + 3 * HOUR);
    let after = staying.ask("count_over_time(node_1{instance=\"h9\"}[1h])", START + 3 * HOUR);
    assert_eq!((before.len(), &before), (1, &after));
}

/// What was damaged on its way is not taken for what was sent.
#[test]
fn a_segment_that_came_otherwise_is_refused() {
    let [from, to] = ["torn-from", "torn-to"].map(Place::new);
    let (mut leaving, staying) = (Fed::new(&from, START), Fed::new(&to, START));
    leaving.feed(HOST, START, START + 20 * MINUTE);
    leaving.writer.complete(START + 20 * MINUTE).unwrap();
    let id = leaving.store.segment_listings(leaving.disk)[0].id;
    let segment = leaving.store.sent_segment(id, leaving.disk).unwrap().unwrap();
    let mut bytes = segment.read(0, usize::MAX).unwrap();
    assert_eq!(bytes.len() as u64, segment.bytes);
    bytes[100] ^= 1;
    let mut incoming = staying.store.incoming_segment(BROKER, id).unwrap();
    incoming.append(&bytes).unwrap();
    let why = incoming.finish(segment.checksum).unwrap_err().to_string();
    assert!(why.contains("damaged in transfer"), "{why}");
    assert!(staying.store.waiting_segments(BROKER).is_empty());
}

const OTHER: HostId = HostId(9);
