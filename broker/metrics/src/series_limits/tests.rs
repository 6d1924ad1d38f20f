//! A sender that puts a new `request_id` on each sample must be refused before the broker runs out of memory.

use super::{SeriesLimit, SeriesLimiter, SeriesLimits};
use crate::series_limits::keys::SERIES_KEYS;
use crate::write_origin::SeriesSender;
use std::ops::Range;
use std::time::{Duration, Instant};
use strobe_broker_base::system::clock::monotonic;
use strobe_store::RemoteSeries;
use strobe_wire::schema::Labels;
use strobe_wire::settings::Settings;

struct LimiterFixture {
    limiter: SeriesLimiter,
    now: Instant,
    /// The explanation of the last refusal.
    explanation: String,
}

impl LimiterFixture {
    fn new(args: &[&str]) -> Self {
        let now = monotonic();
        Self { limiter: SeriesLimiter::new(limits(args), now), now, explanation: String::new() }
    }

    /// Returns how many series are admitted.
    fn send(&mut self, sender: &SeriesSender, mut series: Vec<RemoteSeries>) -> usize {
        let sent = series.len();
        let refusal = self.limiter.admit(sender, &mut series, self.now);
        assert_eq!(refusal.as_ref().map_or(0, |it| it.samples), (sent - series.len()) as u64);
        self.explanation = refusal.map(|it| it.explanation).unwrap_or_default();
        series.len()
    }

    fn pass(&mut self, minutes: u64) {
        self.now += Duration::from_secs(60 * minutes);
    }

    fn assert_explains(&self, text: &str) {
        assert!(self.explanation.contains(text), "{}", self.explanation);
    }
}

fn limits(args: &[&str]) -> SeriesLimits {
    let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
    let settings = Settings::from_sources(SERIES_KEYS, None, &|_| None, &args).unwrap();
    SeriesLimits::of(&settings, 1 << 30).unwrap()
}

/// Series of `metric` that differ in `label`.
fn varying(metric: &str, label: &str, ids: Range<usize>) -> Vec<RemoteSeries> {
    let one = |id: usize| {
        let value = format!("v{id}");
        let code = if id.is_multiple_of(2) { "200" } else { "500" };
        let mut pairs = vec![("__name__", metric), ("instance", "web1"), ("job", "shop")];
        pairs.extend((label != "__name__").then_some(("code", code)));
        pairs.retain(|(name, _)| *name != label);
        pairs.push((label, &value));
        RemoteSeries { labels: Labels::of(&pairs), samples: vec![(0, 1.0)] }
    };
    ids.map(one).collect()
}

fn requests(ids: Range<usize>) -> Vec<RemoteSeries> {
    varying("http_requests_total", "request_id", ids)
}

fn key(name: &str) -> SeriesSender {
    SeriesSender::Account(name.to_owned())
}

const ANONYMOUS: &SeriesSender = &SeriesSender::Anonymous;

#[test]
fn defaults_follow_the_memory_and_the_limit_above_them() {
    let values = |args| SeriesLimit::ALL.map(|limit| limits(args).value(limit));
    assert_eq!(values(&[]), [100_000, 200_000, 80_000, 160_000, 25_000]);
    assert_eq!(values(&["--series-max", "10"]), [10, 20, 8, 16, 25_000]);
    assert_eq!(values(&["--series-max", "0"])[..4], [u64::MAX; 4]);
}

#[test]
fn active_series_continue_in_a_request_whose_new_ones_are_refused() {
    let mut fixture = LimiterFixture::new(&["--series-max", "100"]);
    assert_eq!(fixture.send(ANONYMOUS, requests(50..150)), 100);

    let mut series = requests(0..200);
    let refusal = fixture.limiter.admit(ANONYMOUS, &mut series, fixture.now).unwrap();
    assert_eq!(series, requests(50..150));
    assert_eq!(
        refusal.explanation,
        "of new series over the limit of 100 active series (broker.series_max), \
         mostly from metric http_requests_total, label request_id"
    );
    assert_eq!(fixture.limiter.counts(fixture.now).refused_samples, [100, 0, 0, 0, 0]);
}

#[test]
fn the_label_responsible_is_named_whatever_it_is_and_however_it_is_sent() {
    for label in ["request_id", "instance", "job", "__name__"] {
        for batch in [1, 7, 500] {
            let mut fixture = LimiterFixture::new(&["--series-max", "20"]);
            for first in (0..21).step_by(batch) {
                fixture.send(ANONYMOUS, varying("m", label, first..first + batch));
            }
            fixture.assert_explains(&format!("label {label}"));
        }
    }
}

#[test]
fn an_innocent_series_is_told_what_has_used_up_the_limit() {
    let mut fixture = LimiterFixture::new(&["--series-max", "100"]);
    fixture.send(ANONYMOUS, requests(0..100));
    assert_eq!(fixture.send(ANONYMOUS, varying("disk_bytes", "device", 0..3)), 0);
    fixture.assert_explains("mostly from metric disk_bytes, label device");
    fixture.assert_explains("came from metric http_requests_total, label request_id");
}

#[test]
fn one_key_leaves_room_for_others_and_learns_nothing_of_theirs() {
    let mut fixture = LimiterFixture::new(&["--series-max", "100"]);
    assert_eq!(fixture.send(&key("a"), requests(0..100)), 80);
    fixture.assert_explains("broker.key_series_max");

    assert_eq!(fixture.send(&key("b"), varying("disk_bytes", "device", 0..30)), 20);
    fixture.assert_explains("broker.series_max");
    assert!(!fixture.explanation.contains("request"), "{}", fixture.explanation);
}

#[test]
fn series_move_to_a_key_that_replaces_theirs() {
    let mut fixture = LimiterFixture::new(&["--key-series-max", "10"]);
    fixture.send(&key("old"), requests(0..10));
    assert_eq!(fixture.send(&key("new"), requests(0..15)), 10);
    assert_eq!(fixture.send(&key("old"), requests(20..25)), 5);
}

#[test]
fn idle_series_make_room_until_the_hour_is_used_up() {
    for (sender, count, setting) in [
        (key("a"), 80, "broker.key_series_per_hour"),
        (ANONYMOUS.clone(), 100, "broker.series_per_hour"),
    ] {
        let mut fixture = LimiterFixture::new(&["--series-max", "100"]);
        assert_eq!(fixture.send(&sender, requests(0..100)), count);
        fixture.pass(20);
        assert_eq!(fixture.send(&sender, requests(100..200)), 0);
        fixture.pass(1);
        assert_eq!(fixture.send(&sender, requests(100..200)), count);

        fixture.pass(21);
        assert_eq!(fixture.send(&sender, requests(200..300)), 0);
        fixture.assert_explains(setting);
        fixture.pass(18);
        assert_eq!(fixture.send(&sender, requests(200..300)), count);

        fixture.pass(60);
        assert_eq!(fixture.limiter.counts(fixture.now).used, [0; 5]);
    }
}

#[test]
fn series_that_keep_coming_outlast_a_flood() {
    let mut fixture = LimiterFixture::new(&["--series-max", "100"]);
    for round in 0..50 {
        assert_eq!(fixture.send(ANONYMOUS, varying("up", "instance", 0..10)), 10);
        fixture.send(ANONYMOUS, requests(round * 200..(round + 1) * 200));
        fixture.pass(15);
    }
}

#[test]
fn a_series_with_long_labels_counts_as_several() {
    let mut fixture = LimiterFixture::new(&["--series-max", "100"]);
    let mut series = requests(0..100);
    series.iter_mut().for_each(|one| one.labels.0.push(("trace".to_owned(), "x".repeat(4096))));
    assert_eq!(fixture.send(ANONYMOUS, series), 33);
}

#[test]
fn rules_and_remote_write_do_not_use_up_each_others_limit() {
    let mut fixture = LimiterFixture::new(&["--series-max", "10", "--rule-series-max", "20"]);
    assert_eq!(fixture.send(&SeriesSender::Rules, requests(100..115)), 15);
    assert_eq!(fixture.send(ANONYMOUS, requests(0..50)), 10);
    assert_eq!(fixture.send(&SeriesSender::Rules, requests(100..150)), 20);
    fixture.assert_explains("broker.rule_series_max");
}
