//! The size limit, compared with a model of its order over random services, rules, floods, compactions and restarts.

use super::support::*;
use crate::config::{HOUR_NS, MINUTE_NS, SECOND_NS, StoreSizes};
use crate::*;
use std::collections::BTreeMap;
use std::ops::Range;
use strobe_store::{LabelMatcher, MatchOp};
use strobe_test_support::TestDir;
use strobe_wire::logs::{EntryBuffer, LogEntry, LogLabel, LogRun, LogSourceId, PositionUnit};
use strobe_wire::random::SeededRandom;

/// A store, and every line that it should still have.
struct Trial {
    dir: TestDir,
    test: TestStore,
    config: LogStoreConfig,
    random: SeededRandom,
    /// The timestamps of each service's lines.
    lines: BTreeMap<String, Vec<i64>>,
    sources: u128,
}

impl Trial {
    fn new(seed: u64, retention_rules: Vec<RetentionRule>) -> Self {
        let dir = TestDir::in_memory("log-eviction-model");
        let config = LogStoreConfig {
            retention_ms: 100 * DAY_MS,
            retention_rules,
            streams_max: 100_000,
            ..unlimited()
        };
        let test = TestStore::try_open(&dir, config.clone(), START_NS, SIZES).unwrap();
        let random = SeededRandom::new(seed);
        Self { dir, test, config, random, lines: BTreeMap::new(), sources: 0 }
    }

    /// Writes lines that do not compress, at random times in a span, from a new source.
    fn write(&mut self, service: &str, count: u64, span_ns: Range<i64>) {
        let length_ns = span_ns.end - span_ns.start;
        let mut times: Vec<_> =
            (0..count).map(|_| span_ns.start + self.random.below(length_ns)).collect();
        times.sort_unstable();

        let mut entries = EntryBuffer::default();
        for &time_ns in &times {
            let text: Vec<u8> = (0..LINE_BYTES).map(|_| b'a' + self.random.below(26)).collect();
            entries.push(&LogEntry::new(time_ns, &text));
        }
        self.sources += 1;
        let pod = LogLabel::new("pod", self.random.pick(&["a", "b", "c"]));
        let labels = [vec![pod], labels(service)].concat();
        let source = LogSourceId(self.sources);
        self.test.add(&LogRun { labels, source, unit: PositionUnit::Records, start: 0, entries });
        self.lines.entry(service.to_owned()).or_default().extend(times);
    }

    fn restart(self) -> Self {
        let now_ns = self.test.now_ns;
        drop(self.test);
        let test = TestStore::try_open(&self.dir, self.config.clone(), now_ns, SIZES).unwrap();
        Self { test, ..self }
    }

    fn sizes(&self) -> BTreeMap<String, u64> {
        let services = self.test.store.service_bytes().into_iter();
        services.map(|service| (service.name, service.bytes)).collect()
    }

    /// Lowers the limit to a percentage of the store until that has had its effect. Returns the limit.
    ///
    /// Checks that no more than a margin goes beyond the excess, and that each service loses only its oldest lines.
    fn limit_to(&mut self, percent: u64) -> u64 {
        self.test.seal();
        let bytes_max = self.test.store.stats().bytes * percent / 100;
        self.test.store.set_config(LogStoreConfig { bytes_max, ..self.config.clone() });

        // A compaction may follow, and shrink the store further.
        let mut last = self.test.store.stats();
        while self.test.maintenance.work(self.test.now_ns).unwrap() {
            let stats = self.test.store.stats();
            if stats.evicted != last.evicted {
                last = stats;
            }
        }
        self.test.store.set_config(self.config.clone());
        assert!(last.bytes <= bytes_max, "{} of {bytes_max}", last.bytes);
        assert!(last.bytes >= bytes_max * 90 / 100, "{} of {bytes_max}", last.bytes);

        let mut left = BTreeMap::<String, Vec<i64>>::new();
        let filter = LineFilter::default();
        let scanned = self.test.store.snapshot().scan(&ScanRequest::all(&filter), &mut |found| {
            let times = left.entry(found.stream.service().to_owned()).or_default();
            times.push(found.placed.entry.time_ns);
            std::ops::ControlFlow::Continue(())
        });
        assert_eq!(scanned.unwrap().warnings, [""; 0]);
        for (service, times) in &mut self.lines {
            let mut kept = left.remove(service).unwrap_or_default();
            kept.sort_unstable();
            times.sort_unstable();
            assert!(times.ends_with(&kept), "{service} has kept older lines than it has lost");
            *times = kept;
        }
        bytes_max
    }

    fn count(&self, service: &str) -> usize {
        self.lines[service].len()
    }
}

/// The model: takes a little from the largest service of the class whose turn it is, until all fit into `bytes`.
fn shrunk(sizes: &BTreeMap<String, u64>, bytes_max: u64, bytes: u64) -> BTreeMap<String, u64> {
    let mut sizes = sizes.clone();
    while sizes.values().sum::<u64>() > bytes {
        let of_class = |wanted: bool| -> u64 {
            sizes.iter().filter(|(name, _)| is_audit(name) == wanted).map(|(_, size)| size).sum()
        };
        let is_turn_of_audit = of_class(false) <= bytes_max / 10 && of_class(true) > 0;
        let class = sizes.iter_mut().filter(|(name, _)| is_audit(name) == is_turn_of_audit);
        let largest = class.map(|(_, size)| size).max().unwrap();
        *largest = largest.saturating_sub(16);
    }
    sizes
}

fn is_audit(service: &str) -> bool {
    service.starts_with("audit")
}

fn rule(name: &str, pattern: &str, days: i64) -> RetentionRule {
    let matcher = LabelMatcher { name: name.into(), op: MatchOp::Regex, value: pattern.into() };
    RetentionRule { matchers: vec![matcher], retention_ms: days * DAY_MS }
}

/// Rules by which exactly the audit services are protected, in a random order.
fn random_rules(random: &mut SeededRandom) -> Vec<RetentionRule> {
    let mut rules = vec![rule("service_name", "audit.*", 365)];
    let others = [
        rule(LEVEL_LABEL, "debug", 3),
        rule(LEVEL_LABEL, ".+", 400),
        rule("service_name", "web-1", 50),
    ];
    for other in others {
        if random.one_in(2) {
            rules.insert(random.index(rules.len() + 1), other);
        }
    }
    rules
}

#[test]
fn the_store_loses_what_the_model_does() {
    for seed in 0..16 {
        println!("seed {seed}");
        let mut trial = Trial::new(seed, random_rules(&mut SeededRandom::new(!seed)));
        for _ in 0..3 {
            for _ in 0..8 + trial.random.below(12) {
                let kind = trial.random.pick(&["audit", "web", "web"]);
                let service = format!("{kind}-{}", trial.random.below(3));
                let count = trial.random.pick(&[5, 40, 150, 700]);

                // Floods of a second, trickles of days, and late backlogs make the segments overlap.
                let end_ns = trial.test.now_ns - trial.random.pick(&[0, 0, 0, 30 * HOUR_NS]);
                let length_ns = trial.random.pick(&[SECOND_NS, HOUR_NS, 72 * HOUR_NS]);
                trial.write(&service, count, end_ns - length_ns..end_ns);
                trial.test.pass(trial.random.pick(&[0, MINUTE_NS, 2 * HOUR_NS]));
                match trial.random.below(10) {
                    0 => trial.test.compact(),
                    1 => trial = trial.restart(),
                    _ => {}
                }
            }

            // Compact blocks do not shrink any more, so sizes can be compared from before to after.
            trial.test.compact();
            let before = trial.sizes();
            let counts: BTreeMap<_, _> =
                before.keys().map(|name| (name.clone(), trial.count(name))).collect();
            let percent = trial.random.pick(&[99, 90, 70, 40]);
            let bytes_max = trial.limit_to(percent);

            let after = trial.sizes();
            let most = shrunk(&before, bytes_max, bytes_max);
            let least = shrunk(&before, bytes_max, bytes_max * 90 / 100);
            let slack = bytes_max / 25;
            for (name, &size) in &before {
                let kept = after.get(name).copied().unwrap_or(0);
                let wanted = least[name].saturating_sub(slack)..=most[name] + slack;
                assert!(wanted.contains(&kept), "{name}: {kept} of {size}, not {wanted:?}");
                if size + slack < least.values().copied().filter(|&it| it > 0).min().unwrap() {
                    assert_eq!(trial.count(name), counts[name], "{name}");
                }
            }
        }
    }
}

/// An index does not show that most of a file's lines are from its first second.
#[test]
fn one_file_is_cut_where_the_excess_ends() {
    let mut trial = Trial::new(1, Vec::new());
    let start_ns = START_NS - 19 * 24 * HOUR_NS;
    trial.write("web", 400, start_ns..start_ns + SECOND_NS);
    trial.write("web", 100, start_ns..START_NS);
    trial.test.compact();
    assert_eq!(trial.test.store.stats().segments, 1);

    trial.limit_to(70);
    assert!((310..=350).contains(&trial.count("web")), "{}", trial.count("web"));
}

#[test]
fn a_small_service_keeps_its_lines_beside_any_number_of_larger_ones() {
    for (services, lines) in [(180, 12), (5000, 3)] {
        let mut trial = Trial::new(2, Vec::new());
        let sizes = StoreSizes { head_bytes: 16 << 20, ..StoreSizes::DEFAULT };
        drop(trial.test);
        trial.test =
            TestStore::try_open(&trial.dir, trial.config.clone(), START_NS, sizes).unwrap();

        let quiet_lines = lines / 3;
        trial.write("quiet", quiet_lines, START_NS - 2 * HOUR_NS..START_NS - HOUR_NS);
        for job in 0..services {
            trial.write(&format!("job-{job}"), lines, START_NS - HOUR_NS..START_NS);
        }
        trial.limit_to(85);
        assert_eq!(trial.count("quiet") as u64, quiet_lines, "beside {services}");
    }
}

/// Unsealed lines count towards the limit, and cannot be evicted themselves.
#[test]
fn protected_lines_do_not_pay_for_the_unsealed_lines_of_a_flood() {
    let mut trial = Trial::new(4, vec![rule("service_name", "audit", 365)]);
    drop(trial.test);
    trial.test =
        TestStore::try_open(&trial.dir, trial.config.clone(), START_NS, StoreSizes::DEFAULT)
            .unwrap();
    trial.write("audit", 4000, START_NS - HOUR_NS..START_NS);
    trial.test.compact();

    let bytes_max = trial.test.store.stats().bytes * 100 / 85;
    trial.test.store.set_config(LogStoreConfig { bytes_max, ..trial.config.clone() });
    for _ in 0..100 {
        let now_ns = trial.test.now_ns;
        trial.write("flood", 40, now_ns..now_ns + SECOND_NS);
        trial.test.pass(SECOND_NS);
        assert!(trial.test.store.stats().bytes <= bytes_max);
    }
    let audit = trial.test.store.snapshot().streams(&service_is("audit"), 0..i64::MAX).unwrap();
    assert!(trial.test.store.stats().evicted > 0);
    assert_eq!(audit.iter().map(|stream| stream.entries).sum::<u64>(), 4000);
}

/// While a shortened default waits, the longer one is in force, and the rule is no longer than that.
#[test]
fn a_rule_protects_while_a_shorter_default_is_about_to_apply() {
    let mut trial = Trial::new(3, vec![rule("service_name", "audit", 365)]);
    let earlier = LogStoreConfig { retention_ms: 365 * DAY_MS, ..unlimited() };
    trial.test.store.hold_retention(vec![earlier]);
    trial.write("audit", 600, START_NS - 2 * HOUR_NS..START_NS - HOUR_NS);
    trial.write("web", 400, START_NS - HOUR_NS..START_NS);

    trial.limit_to(80);
    assert_eq!(trial.count("audit"), 600);
}

const DAY_MS: i64 = 86_400_000;
const LINE_BYTES: usize = 200;
const SIZES: StoreSizes = StoreSizes {
    head_bytes: 128 << 10,
    slow_head_bytes: 96 << 10,
    page_chunks: 16,
    chunk_bytes: 8 << 10,
    plain_block_bytes: 16 << 10,
    compact_block_bytes: 32 << 10,
    segment_bytes: 1 << 20,
    ..SMALL
};
