//! One agent and several stores, between which it moves while its devices come and go.

use super::*;
use std::collections::{BTreeMap, BTreeSet};
use strobe_wire::ids::BootId;
use strobe_wire::schema::{Column, ColumnKind, STALE, Schema};

#[derive(Clone, Debug)]
enum Event {
    Tick,
    /// The next rows go to this store.
    Move(usize),
    /// The same, between two rows of one tick.
    MoveWithinTick(usize),
    /// The rows of the next tick reach no store.
    LoseTick,
    RestartAgent,
    RestartStore(usize),
    /// A section gets a new schema with these devices, given as bits. Without any, the section ends.
    Rebuild(usize, u8),
    /// A device goes, and leaves a hole in its section's schema.
    Remove(usize, u8),
}

#[derive(Clone, Copy, Default)]
struct Section {
    columns: u8,
    live: u8,
    /// What was live at the last tick.
    sent: u8,
}

struct Fleet {
    stores: Vec<Option<(Store, StoreWriter)>>,
    places: Vec<Place>,
    owner: usize,
    /// The store that gets the next tick's last row, and what follows.
    next_owner: Option<usize>,
    sections: [Section; 2],
    /// Sections that have ended, and are owed their row without values.
    ended: Vec<(usize, u8)>,
    boot: BootId,
    seq: u64,
    now_ms: i64,
    searches: Vec<(usize, SearchedHost)>,
}

fn schema_of(section: usize, columns: u8) -> Schema {
    let column = |device| Column {
        name: "device_bytes".to_owned(),
        labels: Labels::of(&[("device", &format!("{section}.{device}"))]),
        kind: ColumnKind::Counter { scale: 0 },
    };
    Schema { section: format!("section{section}"), columns: devices(columns).map(column).collect() }
}

fn devices(bits: u8) -> impl Iterator<Item = u8> {
    (0..8).filter(move |device| bits >> device & 1 == 1)
}

fn boot_at(time_ms: i64) -> BootId {
    BootId(u128::try_from(time_ms).unwrap() << 80)
}

impl Fleet {
    fn new(name: &str) -> Self {
        let places = Vec::from_iter((0..3).map(|at| Place::new(&format!("{name}-{at}"))));
        let stores = places.iter().map(Place::open).map(|(store, writer, _)| Some((store, writer)));
        let mut fleet = Self {
            stores: stores.collect(),
            places,
            owner: 0,
            next_owner: None,
            sections: [Section { columns: 0b111, live: 0b111, sent: 0 }; 2],
            ended: Vec::new(),
            boot: boot_at(T0),
            seq: 0,
            now_ms: T0,
            searches: Vec::new(),
        };
        fleet.run(3);
        fleet
    }

    fn writer(&mut self, at: usize) -> &mut StoreWriter {
        &mut self.stores[at].as_mut().unwrap().1
    }

    fn store(&self, at: usize) -> &Store {
        &self.stores[at].as_ref().unwrap().0
    }

    fn apply(&mut self, event: &Event) {
        match *event {
            Event::Tick => self.run(1),
            Event::Move(to) => self.owner = to,
            Event::MoveWithinTick(to) => {
                self.next_owner = Some(to);
                self.run(1);
            }
            Event::LoseTick => self.tick(false),
            Event::RestartAgent => {
                (self.boot, self.seq) = (boot_at(self.now_ms + 500), 0);
                self.ended.clear();
                for section in &mut self.sections {
                    *section = Section { columns: section.live, sent: 0, ..*section };
                }
                self.run(2);
            }
            Event::RestartStore(at) => {
                self.stores[at] = None;
                self.searches.retain(|(searcher, _)| *searcher != at);
                let (store, writer, _) = self.places[at].open();
                self.stores[at] = Some((store, writer));
            }
            Event::Rebuild(at, columns) => {
                let old = self.sections[at];
                if columns == 0 && old.sent != 0 {
                    self.ended.push((at, old.columns));
                }
                let sent = if columns == old.columns { old.sent } else { 0 };
                self.sections[at] = Section { columns, live: columns, sent };
                self.tick(self.now_ms % 3_000 != 0);
                // A section's pace is known from its second row on.
                self.run(2);
            }
            Event::Remove(at, device) => self.sections[at].live &= !(1 << device),
        }
    }

    fn run(&mut self, ticks: usize) {
        for _ in 0..ticks {
            self.tick(true);
            self.search();
        }
    }

    fn tick(&mut self, arrives: bool) {
        self.now_ms += 1_000;
        let load = Section { columns: 1, live: 1, sent: 1 };
        let ended = std::mem::take(&mut self.ended).into_iter();
        let mut rows =
            Vec::from_iter(ended.map(|(at, columns)| (at, Section { columns, live: 0, sent: 1 })));
        rows.extend(self.sections.into_iter().enumerate().chain([(9, load)]));

        for (at, Section { columns, live, sent }) in
            rows.into_iter().filter(|(_, it)| it.live | it.sent != 0)
        {
            let (mut values, mut valid) = (Vec::new(), 0);
            for (column, device) in devices(columns).enumerate() {
                let is_live = live >> device & 1 == 1;
                values.push(if is_live { 1 } else { STALE });
                valid |= u8::from(is_live || live != 0 && sent >> device & 1 == 1) << column;
            }
            if let Some(next) = self.next_owner.take_if(|_| at == 9) {
                self.writer(self.owner).commit(T0).unwrap();
                self.owner = next;
            }
            self.seq += 1;
            let schema = schema_of(at, columns);
            let frame =
                row_of(&schema, (HOST, self.boot, self.seq), self.now_ms, (&values, &[valid]));
            if arrives {
                let writer = self.writer(self.owner);
                writer.schema(&schema).unwrap();
                writer.host(HOST, "node", "h7", &Labels::default()).unwrap();
                writer.frame(&frame).unwrap();
            }
        }
        self.sections.iter_mut().for_each(|section| section.sent = section.live);
        self.writer(self.owner).commit(T0).unwrap();
    }

    fn report_down(&mut self) {
        self.now_ms += 4_000;
        let labels = Labels::of(&[("instance", "h7"), ("job", "node")]);
        let up = HostSample {
            host: HOST,
            labels,
            name: "up".to_owned(),
            time_ms: self.now_ms,
            value: 0.0,
        };
        self.writer(self.owner).host_samples(&[up]).unwrap();
        self.writer(self.owner).commit(T0).unwrap();
        self.search();
    }

    /// Does at each store what a broker does.
    fn search(&mut self) {
        for at in 0..3 {
            for interruption in self.store(at).take_interruptions() {
                self.searches.retain(|(searcher, _)| *searcher != at);
                self.searches.push((at, SearchedHost::new(interruption)));
            }
        }
        for (at, host) in std::mem::take(&mut self.searches) {
            let mut search = EndSearch::new(self.store(at), vec![host]);
            let question = search.question().unwrap();
            for other in (0..3).filter(|other| *other != at) {
                search.add_answer(&self.store(other).answer_end_search(&question).unwrap());
            }
            let (host, ended) = search.finish().next().unwrap();
            self.writer(at).end_series(&[ended]).unwrap();
            self.writer(at).commit(T0).unwrap();
            self.searches.extend(host.is_open.then_some((at, host)));
        }
    }

    /// The devices that an instant query over all stores finds now.
    fn counted(&self) -> BTreeSet<String> {
        let mut newest = BTreeMap::<String, (i64, bool)>::new();
        for (labels, samples) in (0..3).flat_map(|at| dump(self.store(at))) {
            let Some((device, (time_ms, bits))) = labels.value("device").zip(samples.last()) else {
                continue;
            };
            let known = newest.entry(device.to_owned()).or_default();
            *known = (*known).max((*time_ms, *bits != STALE));
        }
        newest.into_iter().filter(|(_, (_, is_live))| *is_live).map(|(device, _)| device).collect()
    }

    fn existing(&self) -> BTreeSet<String> {
        let live = self.sections.iter().map(|section| section.live).enumerate().chain([(9, 1)]);
        live.flat_map(|(at, live)| devices(live).map(move |device| format!("{at}.{device}")))
            .collect()
    }
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        3 => Just(Event::Tick),
        3 => (0..3_usize).prop_map(Event::Move),
        2 => (0..3_usize).prop_map(Event::MoveWithinTick),
        1 => Just(Event::LoseTick),
        1 => Just(Event::RestartAgent),
        1 => (0..3_usize).prop_map(Event::RestartStore),
        2 => (0..2_usize, prop_oneof![Just(0_u8), 0..16_u8]).prop_map(|(at, bits)| Event::Rebuild(at, bits)),
        2 => (0..2_usize, 0..4_u8).prop_map(|(at, device)| Event::Remove(at, device)),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::with_cases(300)
    })]

    #[test]
    fn exactly_the_existing_series_are_counted_after_any_course(events in prop::collection::vec(event(), 1..14)) {
        let mut fleet = Fleet::new("courses");
        events.iter().for_each(|event| fleet.apply(event));
        fleet.run(6);
        prop_assert_eq!(fleet.counted(), fleet.existing());

        // The host dies, and perhaps another broker than its last one reports that.
        fleet.owner = events.len() % 3;
        fleet.report_down();
        prop_assert_eq!(fleet.counted(), BTreeSet::new());
    }
}

#[test]
fn a_move_alone_adds_no_marker() {
    let mut fleet = Fleet::new("move");
    for to in [1, 2, 0] {
        fleet.owner = to;
        fleet.run(6);
    }
    let samples = (0..3).flat_map(|at| dump(fleet.store(at))).flat_map(|(_, samples)| samples);
    assert_eq!(samples.filter(|(_, bits)| *bits == STALE).count(), 0);
    assert!(fleet.searches.is_empty());
}

#[test]
fn an_answer_says_that_it_lacks_what_an_agent_still_has() {
    let place = Place::new("late-hosts");
    let (store, mut writer, _) = place.open();
    write(&mut writer, HOST, 0..3);
    let is_noticed = |metric: &str, from_s: i64, to_s: i64| {
        let query = store.for_query();
        let range = TimeRange::new(T0 + from_s * 1000, T0 + to_s * 1000);
        query.select(&[matcher("__name__", MatchOp::Equal, metric)], range, &LIMITS).unwrap();
        assert_eq!(query.warning_texts(), [""; 0], "the answer is not partial");
        !query.notices().is_empty()
    };

    // The broker has stood still, and has not looked at its hosts since.
    store.set_awaited_hosts_expiry(T0 + 5_000);
    store.note_wall_time(T0 + 4_000);
    assert!(!is_noticed("node_0", 0, 40), "a range that reaches into the future");
    store.note_wall_time(T0 + 40_000);
    assert!(is_noticed("node_0", 0, 40));
    assert!(!is_noticed("pushed_total", 0, 40));
    store.set_awaited_hosts_expiry(T0 + 43_000);
    assert!(!is_noticed("node_0", 0, 40));

    let awaited = AwaitedHost { host: HOST, due_ms: T0 + 36_000, silence_ms: 4_000 };
    store.set_awaited_hosts([awaited].into_iter());
    assert!(is_noticed("node_0", 0, 40));
    assert!(is_noticed("node_0", 30, 40), "a range within the gap");
    assert!(!is_noticed("node_0", 0, 2), "a range before it");
    assert!(!is_noticed("pushed_total", 0, 40), "series of other senders");

    // The agent returns with its newest rows, and then sends its spool.
    write(&mut writer, HOST, 38..41);
    assert!(!is_noticed("node_0", 0, 40));
    store.set_replay(HOST, Some(T0 + 38_000));
    assert!(is_noticed("node_0", 0, 40));
    assert!(!is_noticed("node_0", 39, 40));
    write(&mut writer, HOST, 3..20);
    assert!(is_noticed("node_0", 0, 30));
    assert!(!is_noticed("node_0", 0, 10), "a range that the spool has filled");

    store.set_replay(HOST, None);
    assert!(!is_noticed("node_0", 0, 40));
}
