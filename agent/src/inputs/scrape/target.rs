//! Turns a target's responses into rows, with Prometheus's semantics.
//!
//! A target gets `up 0`, and its series go stale, if it does not respond or sends what Prometheus would
//! refuse too: too many bytes or samples, malformed text, OpenMetrics without `# EOF`. A series that
//! Prometheus would keep but a broker would refuse is left out and counted, and the rest is kept.
//!
//! Samples with a timestamp are stored at that time, from a table of their own, and get no stale markers.
//!
//! Series get the configured `job` and `instance`. The target's own become `exported_job` and
//! `exported_instance`, unless `honor_labels` is set.

use super::config::ScrapeConfig;
use super::response::{ScrapeResponse, ScrapedSample};
use crate::inputs::local_targets::{is_local, with_host};
use crate::inputs::outbox::RowOutbox;
use crate::inputs::series_budget::SeriesBudget;
use crate::inputs::series_table::{AbsentSeriesPolicy, PutOutcome, SeriesTable, TimedSample};
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use std::sync::Arc;
use std::time::Duration;
use strobe_formats::prometheus_text::{SeriesName, parse_series, rename_reserved_labels};
use strobe_wire::limits::{TIME_AHEAD_MAX_MS, TIME_BEHIND_MAX_MS};
use strobe_wire::schema::Labels;

/// A target and its series.
#[derive(Debug)]
pub(crate) struct ScrapeTarget {
    pub(crate) config: ScrapeConfig,
    /// The agent's own `instance`.
    host: Option<String>,
    series_table: SeriesTable,
    /// The series whose samples have timestamps.
    timed_table: SeriesTable,
    /// How many scrapes have failed.
    pub(crate) failed: u64,
    /// How many rows found the outbox full.
    pub(crate) dropped: u64,
    /// How many samples were left out because their timestamps were out of bounds or out of order.
    pub(crate) mistimed: u64,
    /// Why the last scrape failed, if it did.
    pub(crate) last_error: Option<String>,
    listed_error: Option<String>,
}

/// What is left to do for a response that is in the tables.
#[derive(Debug, Default)]
struct AcceptedScrape {
    /// A line whose labels a broker would refuse.
    oversized_line: Option<usize>,
    samples: usize,
    timed: Vec<TimedSample>,
    out_of_bounds: u64,
}

/// The figures behind `up` and the `scrape_…` series.
#[derive(Clone, Copy, Debug, Default)]
struct ScrapeStats {
    up: bool,
    samples: usize,
    added: usize,
}

impl ScrapeTarget {
    pub(crate) fn new(
        mut config: ScrapeConfig,
        budget: SeriesBudget,
        schemas: Arc<SchemaTableState>,
    ) -> Self {
        // The address decides, because a fleet's configuration gives every host the same `instance=` too.
        // Series under the host's own name are distinct already, and must match its other series.
        if let Some(host) =
            budget.host().filter(|host| is_local(&config.authority) && config.instance != *host)
        {
            config.labels = with_host(config.labels, host);
        }

        Self {
            host: budget.host().map(str::to_owned),
            series_table: SeriesTable::new(
                format!("scrape.{}", config.name),
                budget.clone(),
                Arc::clone(&schemas),
            ),
            // The store ends no series when a section named `write.…` gets a new schema.
            timed_table: SeriesTable::new(format!("write.scrape.{}", config.name), budget, schemas),
            config,
            failed: 0,
            dropped: 0,
            mistimed: 0,
            last_error: None,
            listed_error: None,
        }
    }

    /// Turns a response, or the failure to get one, into rows. `took_ns` is the duration of the scrape.
    pub(crate) fn finish_scrape(
        &mut self,
        at: TickTime,
        answer: Result<ScrapeResponse<'_>, String>,
        took_ns: u64,
        outbox: &RowOutbox,
    ) {
        self.begin();
        let before = self.series_table.len() + self.timed_table.len();
        let read = answer.and_then(|response| self.put_response(response, at.wall_ns / 1_000_000));

        let mut stats = ScrapeStats::default();
        self.last_error = read.as_ref().err().cloned();
        if let Ok(AcceptedScrape { samples, oversized_line, .. }) = read {
            // The other series are stored, but somebody has to hear of the loss.
            self.last_error = oversized_line.map(|line| format!("line {line} {OVERSIZED}"));
            let added = self.series_table.len() + self.timed_table.len() - before;
            stats = ScrapeStats { up: oversized_line.is_none(), samples, added };
        } else {
            // A scrape counts as a whole: discard the samples that were put before the error.
            self.begin();
            self.failed += 1;
        }

        self.put_stats(stats, took_ns);
        self.put_info();
        self.dropped += self.series_table.finish(at, AbsentSeriesPolicy::Stale, outbox);

        let AcceptedScrape { timed, out_of_bounds, .. } = read.unwrap_or_default();
        let losses = self.timed_table.finish_timed(at, timed, outbox);
        self.dropped += losses.dropped;
        self.mistimed += out_of_bounds + losses.out_of_order;
    }

    /// Returns how many samples were refused because of the series limit.
    pub(crate) fn refused(&self) -> u64 {
        self.series_table.refused() + self.timed_table.refused()
    }

    /// Returns how many samples were left out because a broker would refuse their name or labels.
    pub(crate) fn oversized(&self) -> u64 {
        self.series_table.oversized() + self.timed_table.oversized()
    }

    fn begin(&mut self) {
        self.series_table.begin_replacement();
        self.timed_table.begin_replacement();
    }

    /// Puts the samples of a response into the tables.
    fn put_response(
        &mut self,
        response: ScrapeResponse<'_>,
        now_ms: i64,
    ) -> Result<AcceptedScrape, String> {
        let config = &self.config;
        let mut samples = response.samples(config)?;
        let mut accepted = AcceptedScrape { samples: samples.len(), ..AcceptedScrape::default() };

        // Series that share a timestamp get adjacent columns, so that they need few rows.
        samples.sort_by_key(|sample| sample.at_ms);
        let bounds_ms = now_ms - TIME_BEHIND_MAX_MS..=now_ms + TIME_AHEAD_MAX_MS;
        for ScrapedSample { line, series, bound, value, at_ms } in samples {
            let describe = |text: &str| {
                let mut series = relabel(config, text)?;
                bound.normalize(&mut series.labels.0);
                Some(series)
            };
            let outcome = match at_ms {
                None => self.series_table.put(series, value, describe),
                Some(at_ms) if !bounds_ms.contains(&at_ms) => {
                    accepted.out_of_bounds += 1;
                    continue;
                }
                Some(at_ms) => match self.timed_table.reserve(series, describe) {
                    Ok(column) => {
                        accepted.timed.push(TimedSample { at_ms, column, value });
                        continue;
                    }
                    Err(refusal) => refusal,
                },
            };

            match outcome {
                // A repeated series keeps its first value, as in Prometheus.
                PutOutcome::Accepted | PutOutcome::Duplicate => {}
                PutOutcome::Oversized => accepted.oversized_line = Some(line),
                PutOutcome::Malformed => return Err(format!("line {line} is not a valid series")),
                PutOutcome::OverLimit => {
                    return Err("the series limit agent.inputs.series is reached".to_owned());
                }
            }
        }

        let timestamps = accepted.timed.chunk_by(|a, b| a.at_ms == b.at_ms).count();
        if timestamps > TIMESTAMPS_MAX {
            return Err(format!(
                "the response has {timestamps} distinct timestamps, and the limit is {TIMESTAMPS_MAX}; \
                 set honor_timestamps=false"
            ));
        }
        Ok(accepted)
    }

    /// Puts the series by which a broker lists the target.
    fn put_info(&mut self) {
        let Some(host) = &self.host else { return };

        // An error may have another number at each scrape, and would then make a series each time.
        match &self.last_error {
            None => self.listed_error = None,
            Some(error)
                if self.listed_error.is_none()
                    || self.failed.is_multiple_of(ERROR_KEPT_FOR_SCRAPES) =>
            {
                self.listed_error = Some(error.chars().take(ERROR_CHARS_MAX).collect());
            }
            Some(_) => {}
        }

        let config = &self.config;
        let error = self.listed_error.as_deref().unwrap_or_default();
        let interval_s = Duration::from_millis(config.interval_ms).as_secs_f64();
        self.series_table.put_exempt(&format!("\0{INFO} {error}"), interval_s, |_| {
            let SeriesName { name, labels } = relabel(config, INFO)?;
            // The query string may hold a token.
            let url = format!("http://{}{}", config.authority, config.path.split('?').next()?);
            let Labels(mut pairs) = with_host(labels, host);
            pairs.retain(|(name, _)| name != "url" && name != "error");
            pairs.push(("url".to_owned(), url));
            pairs.extend((!error.is_empty()).then(|| ("error".to_owned(), error.to_owned())));
            Some(SeriesName { name, labels: Labels::new(pairs) })
        });
    }

    fn put_stats(&mut self, stats: ScrapeStats, took_ns: u64) {
        let config = &self.config;
        let count = |count: usize| f64::from(u32::try_from(count).unwrap_or(u32::MAX));
        let took_ms = f64::from(u32::try_from(took_ns / 1_000_000).unwrap_or(u32::MAX));

        for (name, value) in [
            ("up", f64::from(u8::from(stats.up))),
            ("scrape_duration_seconds", took_ms / 1000.0),
            ("scrape_samples_scraped", count(stats.samples)),
            ("scrape_samples_post_metric_relabeling", count(stats.samples)),
            ("scrape_series_added", count(stats.added)),
        ] {
            // The leading NUL keeps this key apart from the target's lines. If the target exposes the very
            // same series, its value came first and stays.
            let key = format!("\0{name}");
            self.series_table.put_exempt(&key, value, |_| relabel(config, name));
        }
    }
}

/// Parses a series and adds the configured labels to it.
fn relabel(config: &ScrapeConfig, text: &str) -> Option<SeriesName> {
    let SeriesName { name, labels: Labels(mut scraped) } = parse_series(text)?;
    let own = [("job", &config.job), ("instance", &config.instance)];
    let mut configured: Vec<(String, String)> = own
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value.clone()))
        .chain(config.labels.0.iter().filter(|(name, _)| !name.starts_with("__")).cloned())
        .collect();

    // With `honor_labels` the configured label yields, which leaves no conflict to rename below.
    let has = |pairs: &[(String, String)], label: &str| pairs.iter().any(|(name, _)| name == label);
    if config.honor_labels {
        configured.retain(|(label, _)| !has(&scraped, label));
    }

    rename_reserved_labels(&mut scraped, |label| has(&configured, label));
    scraped.append(&mut configured);
    Some(SeriesName { name, labels: Labels::new(scraped) })
}

/// Its value is the interval in seconds, which tells when the next sample is overdue.
const INFO: &str = "strobe_scrape_target_info";
const ERROR_CHARS_MAX: usize = 200;
const ERROR_KEPT_FOR_SCRAPES: u64 = 20;
/// Each timestamp takes a row or more, and the sampler seals 960 rows of inputs in the default 15 s.
const TIMESTAMPS_MAX: usize = 800;

const OVERSIZED: &str = "is not stored: through an agent, a series may have 64 labels, names of 256 bytes and values of 4096";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inputs::scrape::config::parse_target;
    use crate::inputs::series_table::STALE;
    use crate::inputs::test_support::drain_samples;
    use strobe_wire::secret_url::SecretUrl;

    fn target(samples_max: usize) -> (ScrapeTarget, RowOutbox) {
        let config = ScrapeConfig {
            name: "n".into(),
            url: SecretUrl::new("http://Aladdin:open%20sesame@h:1/m"),
            authority: "h:1".into(),
            path: "/m".into(),
            interval_ms: 1000,
            timeout_ms: 1000,
            bytes_max: 1 << 20,
            samples_max,
            job: "j".into(),
            instance: "h:1".into(),
            labels: Labels::of(&[("site", "b")]),
            honor_labels: false,
        };
        (
            ScrapeTarget::new(config, SeriesBudget::new(100), Arc::new(SchemaTableState::new())),
            RowOutbox::default(),
        )
    }

    fn response<'r>(content_type: &'r str, body: &'r str) -> ScrapeResponse<'r> {
        ScrapeResponse { content_type, body: body.as_bytes() }
    }

    const AT: TickTime = TickTime { wall_ns: 5, boottime_ns: 7 };

    #[test]
    fn a_target_that_goes_down_is_stale_and_comes_back() {
        let (mut target, outbox) = target(10);
        let body = "# HELP a x\na{job=\"own\",z=\"1\"} 3\nb 4\n";
        let (own, b) =
            ("{exported_job=own,instance=h:1,job=j,site=b,z=1}", "{instance=h:1,job=j,site=b}");
        for _ in 0..2 {
            target.finish_scrape(AT, Ok(response("text/plain", body)), 1_500_000_000, &outbox);
            let rows = drain_samples(&outbox);
            assert_eq!(rows[&format!("a{own}")], "3");
            assert_eq!((&*rows[&format!("b{b}")], &*rows[&format!("up{b}")]), ("4", "1"));
            assert_eq!(rows[&format!("scrape_duration_seconds{b}")], "1.5");
            assert_eq!(rows[&format!("scrape_samples_scraped{b}")], "2");
            target.finish_scrape(AT, Err("refused".into()), 0, &outbox);
            let rows = drain_samples(&outbox);
            assert_eq!((&*rows[&format!("a{own}")], &*rows[&format!("b{b}")]), ("stale", "stale"));
            assert_eq!(rows[&format!("up{b}")], "0");
            target.finish_scrape(AT, Err("refused".into()), 0, &outbox);
            assert_eq!(drain_samples(&outbox).len(), 5, "stale is said once");
        }
    }

    /// Such a line must neither take the target down nor make brokers refuse the agent.
    #[test]
    fn an_odd_line_costs_itself_at_most() {
        let end = ",instance=h:1,job=j,site=b}";
        for (line, stored) in [
            ("{\"a.b\",\"host.name\"=\"x\"}", Some("a.b{host.name=x")),
            ("a{__x=\"y\"}", Some("a{__x=y")),
            ("a{b=\"C:\\x\"}", Some("a{b=C:\\x")),
            ("a{b=\"1\n2\"}", Some("a{b=1\n2")),
            ("a{exported_job=\"x\",job=\"y\"}", Some("a{exported_exported_job=y,exported_job=x")),
            (&format!("a{{b=\"{}\"}}", "x".repeat(4097)), None),
            (&format!("a{{{}=\"1\"}}", "x".repeat(257)), None),
            (&"x".repeat(257), None),
            (
                &format!("a{{{}}}", (0..62).map(|n| format!("l{n}=\"1\",")).collect::<String>()),
                None,
            ),
        ] {
            let (mut target, outbox) = target(3);
            let body = format!("z 1\n{line} 2\n# EOF\nz2 1\n");
            target.finish_scrape(AT, Ok(response("text/plain", &body)), 0, &outbox);
            outbox.drain(|_, row| assert_eq!(row.schema.check(), Ok(())));
            target.finish_scrape(AT, Ok(response("text/plain", &body)), 0, &outbox);
            let rows = drain_samples(&outbox);
            assert_eq!(
                rows["up{instance=h:1,job=j,site=b}"] == "1",
                stored.is_some(),
                "{line}: {:?}",
                target.last_error
            );
            assert_eq!(rows["z{instance=h:1,job=j,site=b}"], "1");
            assert_eq!(rows["z2{instance=h:1,job=j,site=b}"], "1");
            assert_eq!(
                (target.oversized(), rows.len()),
                if stored.is_some() { (0, 8) } else { (2, 7) }
            );
            let name = stored.map(|start| format!("{start}{end}"));
            assert!(name.is_none_or(|name| rows[&name] == "2"), "{rows:?}");
        }
    }

    #[test]
    fn an_answer_counts_whole_or_not_at_all() {
        let open = "application/openmetrics-text; version=1.0.0; charset=utf-8";
        for (content_type, body, why) in [
            ("text/plain", "a 1\nb 2\nc 3\nd 4\n", Some("more than 3 samples")),
            ("text/plain", "a 1\nhello world\n", Some("line 2 is not a valid sample")),
            ("text/plain", "a 1\n9 1\n", Some("line 2 is not a valid series")),
            (open, "a_total 1 17.5 # {t=\"x\"} 1\n", Some("ends without # EOF")),
            (open, "a 1\n# EOF\nb 2\n", Some("follows # EOF")),
            (open, "a_total 1 17.5 # {t=\"x\"} 1\n# EOF\n", None),
            ("text/plain", "a 1\nb 2 17.5\n", Some("line 2 has an invalid timestamp")),
            (open, "a 1 NaN\n# EOF\n", Some("line 1 has an invalid timestamp")),
            ("", "", None),
        ] {
            let (mut target, outbox) = target(3);
            target.finish_scrape(AT, Ok(response(content_type, body)), 0, &outbox);
            let rows = drain_samples(&outbox);
            assert_eq!(
                target.last_error.is_some(),
                why.is_some(),
                "{body}: {:?}",
                target.last_error
            );
            assert!(
                why.is_none_or(|why| target.last_error.as_ref().unwrap().contains(why)),
                "{body}"
            );
            let up = if why.is_some() { "0" } else { "1" };
            assert_eq!(rows["up{instance=h:1,job=j,site=b}"], up);
            assert!(why.is_none() || rows.len() == 5, "{rows:?}");
        }
    }

    const NOW_MS: i64 = 1_700_000_000_000;

    fn target_with(options: &str, budget: usize) -> ScrapeTarget {
        let config = parse_target("n", &format!("http://h:1/m {options}")).unwrap();
        ScrapeTarget::new(config, SeriesBudget::new(budget), Arc::default())
    }

    /// Scrapes `body` at `NOW_MS`. Returns the samples but for `scrape_…`, as `name=value@age_ms`.
    fn scrape(target: &mut ScrapeTarget, body: &str) -> Vec<String> {
        let is_open = body.ends_with("# EOF");
        let content_type = if is_open { "application/openmetrics-text" } else { "text/plain" };
        let now = TickTime { wall_ns: NOW_MS * 1_000_000, boottime_ns: 1 };
        let outbox = RowOutbox::default();
        target.finish_scrape(now, Ok(response(content_type, body)), 0, &outbox);

        let mut samples = Vec::new();
        outbox.drain(|at, row| {
            assert_eq!(row.schema.check(), Ok(()));
            let age_ms = NOW_MS - at.wall_ns / 1_000_000;
            for (index, column) in row.schema.columns.iter().enumerate() {
                assert!(column.labels.0.iter().all(|(name, _)| !name.starts_with("__")));
                if row.valid[index / 8] >> (index % 8) & 1 == 1 {
                    samples.push(match row.values[index] {
                        STALE => format!("{}=stale@{age_ms}", column.name),
                        bits => format!("{}={}@{age_ms}", column.name, f64::from_bits(bits)),
                    });
                }
            }
        });
        samples.retain(|sample| !sample.starts_with("scrape_"));
        samples.sort();
        samples
    }

    /// Series that have ended count neither against `samples` nor against the limit of all inputs.
    #[test]
    fn a_target_that_renames_all_its_series_stays_up() {
        for (budget, timestamp) in [(20_000, ""), (6_000, ""), (6_000, "1700000000000")] {
            let mut target = target_with("", budget);
            for generation in 0..3 {
                let line = |pod| format!("a{{pod=\"{generation}-{pod}\"}} 1 {timestamp}\n");
                let samples = scrape(&mut target, &(0..6_000).map(line).collect::<String>());
                assert_eq!(target.last_error, None);
                assert_eq!(samples.iter().filter(|sample| *sample == "a=1@0").count(), 6_000);
            }
        }
    }

    /// Refused series must not use up the budget, which `up` and the other inputs need.
    #[test]
    fn a_target_over_the_limit_is_down_and_keeps_no_places() {
        let budget = SeriesBudget::new(2);
        let config = parse_target("n", "http://h:1/m").unwrap();
        let mut target = ScrapeTarget::new(config, budget.clone(), Arc::default());
        assert_eq!(scrape(&mut target, "a 1\nb 1\nc 1\n"), ["up=0@0"]);
        assert_eq!(budget.left(), 2);
    }

    /// Without its timestamp, an old sample would pass for a new one at every scrape.
    #[test]
    fn a_sample_with_a_timestamp_is_stored_once_at_that_time_and_never_goes_stale() {
        let mut target = target_with("", 10);
        let body = "a 1 1699999990000\na 2 1699999995000\na 9 1699999995000\nb 3\n";
        assert_eq!(scrape(&mut target, body), ["a=1@10000", "a=2@5000", "b=3@0", "up=1@0"]);
        assert_eq!(scrape(&mut target, "a 2 1699999995000\n"), ["b=stale@0", "up=1@0"]);
        assert_eq!(scrape(&mut target, "a 4 1699999999.5\n# EOF"), ["a=4@500", "up=1@0"]);
        assert_eq!(scrape(&mut target, "c 1 1699999999999\noops\n"), ["up=0@0"]);
        assert_eq!(scrape(&mut target, ""), ["up=1@0"]);
        assert_eq!(target.mistimed, 0);
    }

    #[test]
    fn samples_out_of_order_or_out_of_bounds_are_counted() {
        let mut target = target_with("", 10);
        scrape(&mut target, "a 1 1699999995000\n");
        let body = "a 2 1699999994000\nseconds 1 1700000000\nfuture 1 1700000600001\nb 1\n";
        assert_eq!(scrape(&mut target, body), ["b=1@0", "up=1@0"]);
        assert_eq!(target.mistimed, 3);
    }

    #[test]
    fn timestamps_can_be_ignored() {
        let mut target = target_with("honor_timestamps=false follow_redirects=no", 10);
        assert_eq!(scrape(&mut target, "a 1 17.5\n"), ["a=1@0", "up=1@0"]);
    }

    #[test]
    fn more_timestamps_than_can_be_sent_fail_the_scrape() {
        let mut target = target_with("", 1000);
        let body: String = (0..801).map(|age| format!("a{age} 1 {}\n", NOW_MS - age)).collect();
        assert_eq!(scrape(&mut target, &body), ["up=0@0"]);
        assert!(target.last_error.unwrap().ends_with("set honor_timestamps=false"));
    }
}
