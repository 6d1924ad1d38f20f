//! Turns a target's responses into rows, with Prometheus's semantics.
//!
//! A target gets `up 0`, and its series go stale, if it does not respond or sends what Prometheus would
//! refuse too: too many bytes or samples, malformed text, OpenMetrics without `# EOF`. A series that
//! Prometheus would keep but a broker would refuse is left out and counted, and the rest is kept.
//!
//! Series get the configured `job` and `instance`. The target's own become `exported_job` and
//! `exported_instance`, unless `honor_labels` is set.

use super::config::ScrapeConfig;
use crate::inputs::outbox::RowOutbox;
use crate::inputs::series_table::{AbsentSeriesPolicy, PutOutcome, SeriesBudget, SeriesTable};
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use std::sync::Arc;
use strobe_formats::prometheus_text::{
    SeriesName, TextLine, exposition_lines, parse_series, rename_reserved_labels,
};
use strobe_wire::schema::Labels;

/// A target and its series.
#[derive(Debug)]
pub(crate) struct ScrapeTarget {
    pub(crate) config: ScrapeConfig,
    series_table: SeriesTable,
    /// How many scrapes have failed.
    pub(crate) failed: u64,
    /// How many rows found the outbox full.
    pub(crate) dropped: u64,
    /// Why the last scrape failed, if it did.
    pub(crate) last_error: Option<String>,
}

/// A complete response with status 200.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ScrapeResponse<'r> {
    pub(crate) content_type: &'r str,
    pub(crate) body: &'r [u8],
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
        config: ScrapeConfig,
        budget: SeriesBudget,
        schemas: Arc<SchemaTableState>,
    ) -> Self {
        let (section, series_max) =
            (format!("scrape.{}", config.name), config.samples_max + GENERATED_SERIES);
        let series_table = SeriesTable::new(section, series_max, budget, schemas);
        Self { config, series_table, failed: 0, dropped: 0, last_error: None }
    }

    /// Returns the HTTP request for one scrape.
    pub(crate) fn request(&self) -> Vec<u8> {
        let ScrapeConfig { path, authority, timeout_ms, .. } = &self.config;
        let (seconds, rest) = (timeout_ms / 1000, timeout_ms % 1000);

        // Credentials from the URL travel as a header.
        let login = self.config.url.authorization();
        let login = login.map_or_else(String::new, |login| format!("Authorization: {login}\r\n"));

        format!(
            "GET {path} HTTP/1.1\r\nHost: {authority}\r\nUser-Agent: strobe-agent/{}\r\nAccept: \
             application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1\r\n\
             Accept-Encoding: identity\r\nX-Prometheus-Scrape-Timeout-Seconds: {seconds}.{rest:03}\r\n\
             {login}Connection: close\r\n\r\n",
            env!("CARGO_PKG_VERSION")
        )
        .into_bytes()
    }

    /// Turns a response, or the failure to get one, into rows. `took_ns` is the duration of the scrape.
    pub(crate) fn finish_scrape(
        &mut self,
        at: TickTime,
        answer: Result<ScrapeResponse<'_>, String>,
        took_ns: u64,
        outbox: &RowOutbox,
    ) {
        self.series_table.begin();
        let before = self.series_table.len();
        let read =
            answer.and_then(|response| self.parse_response(response.content_type, response.body));

        let mut stats = ScrapeStats::default();
        match read {
            Ok(samples) => {
                let added = self.series_table.len().saturating_sub(before);
                stats = ScrapeStats { up: true, samples, added };
                self.last_error = None;
            }
            Err(why) => {
                // A scrape counts as a whole: discard the samples that were parsed before the error.
                self.series_table.begin();
                self.failed += 1;
                self.last_error = Some(why);
            }
        }

        self.put_stats(stats, took_ns);
        self.dropped += self.series_table.finish(at, AbsentSeriesPolicy::Stale, outbox);
    }

    /// Returns how many samples were refused because of the series limit.
    pub(crate) fn refused(&self) -> u64 {
        self.series_table.refused()
    }

    /// Returns how many samples were left out because a broker would refuse their name or labels.
    pub(crate) fn oversized(&self) -> u64 {
        self.series_table.oversized()
    }

    /// Puts the samples of a response into the series table. Returns their number.
    fn parse_response(&mut self, content_type: &str, body: &[u8]) -> Result<usize, String> {
        let open = content_type.starts_with("application/openmetrics-text");
        let (mut samples, mut ended) = (0, false);
        for (number, line) in exposition_lines(body).enumerate() {
            match TextLine::parse(line) {
                TextLine::Comment => {}
                // In format 0.0.4, `# EOF` is an ordinary comment.
                TextLine::End => ended = open,
                TextLine::Malformed => return Err(format!("line {} is not a sample", number + 1)),
                TextLine::Sample { .. } if ended => return Err("a sample behind # EOF".to_owned()),
                TextLine::Sample { series, value } => {
                    samples += 1;
                    if self.config.samples_max < samples {
                        return Err(format!("more than {} samples", self.config.samples_max));
                    }

                    let config = &self.config;
                    match self.series_table.put(series, value, |text| relabel(config, text)) {
                        // A repeated series keeps its first value, as in Prometheus.
                        PutOutcome::Accepted | PutOutcome::Duplicate | PutOutcome::Oversized => {}
                        PutOutcome::Malformed => {
                            return Err(format!("line {} is not a series", number + 1));
                        }
                        PutOutcome::OverLimit => {
                            return Err("agent.inputs.series allows no more series".to_owned());
                        }
                    }
                }
            }
        }

        // OpenMetrics requires the marker, so that a truncated response is noticed.
        if open && !ended { Err("it ends without # EOF".to_owned()) } else { Ok(samples) }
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
            self.series_table.put(&key, value, |_| relabel(config, name));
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
        .chain(config.labels.0.iter().cloned())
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

/// How many series the agent adds to those of a target.
const GENERATED_SERIES: usize = 5;

#[cfg(test)]
mod tests {
    use super::*;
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
        let body = "# HELP a x\na{job=\"own\",z=\"1\"} 3\nb 4 1395066363000\n";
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

    /// One such line had the whole target down, or its agent refused by every broker.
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
                rows["up{instance=h:1,job=j,site=b}"], "1",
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
    fn a_login_is_told_to_the_target_alone() {
        let asked = String::from_utf8(target(1).0.request()).unwrap();
        assert!(asked.starts_with("GET /m HTTP/1.1\r\nHost: h:1\r\n"), "{asked}");
        let login = "\r\nAuthorization: Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ==\r\n";
        assert!(asked.contains(login) && asked.ends_with("\r\n\r\n"), "{asked}");
    }

    #[test]
    fn an_answer_counts_whole_or_not_at_all() {
        let open = "application/openmetrics-text; version=1.0.0; charset=utf-8";
        for (content_type, body, why) in [
            ("text/plain", "a 1\nb 2\nc 3\nd 4\n", Some("more than 3 samples")),
            ("text/plain", "a 1\nhello world\n", Some("line 2 is not a sample")),
            ("text/plain", "a 1\n9 1\n", Some("line 2 is not a series")),
            (open, "a_total 1 17.5 # {t=\"x\"} 1\n", Some("ends without # EOF")),
            (open, "a 1\n# EOF\nb 2\n", Some("behind # EOF")),
            (open, "a_total 1 17.5 # {t=\"x\"} 1\n# EOF\n", None),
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
}
