//! The targets that agents scrape. A broker knows them only by their series.

use super::routes::types::{ListedTarget, TargetState};
use std::collections::BTreeMap;
use strobe_broker_base::http::time::whole_ms;
use strobe_broker_metrics::query_service::QueryContext;
use strobe_config::labels::LabelSet;
use strobe_promql::{NAME, QueryError, QueryOutput};

type SeriesValues = BTreeMap<LabelSet, f64>;

/// Lists those with a sample in the last five minutes, and those that went silent together with their agent.
pub(super) fn list(query: &QueryContext<'_>) -> Result<Vec<ListedTarget>, QueryError> {
    let reported = instant(query, INFO)?;
    let mut intervals_s = reported.clone();
    let mut times_s = instant(query, &format!("timestamp({INFO})"))?;

    add_those_of_lost_agents(query, &mut intervals_s, &mut times_s)?;
    if intervals_s.is_empty() {
        return Ok(Vec::new());
    }
    let durations_s =
        instant(query, &format!("scrape_duration_seconds and on (job, instance) {INFO}"))?;
    let sample_counts =
        instant(query, &format!("scrape_samples_scraped and on (job, instance) {INFO}"))?;

    let mut rows = Vec::new();
    for (info, interval_s) in intervals_s {
        let mut row = describe(&info);
        row.interval_ms = whole_ms(interval_s * 1000.0).unwrap_or(0);
        row.scraped_ms = times_s.get(&info).and_then(|at_s| whole_ms(at_s * 1000.0));
        if !reported.contains_key(&info)
            || row
                .scraped_ms
                .is_none_or(|at_ms| query.now_ms - at_ms - DELAY_MS_MAX > row.interval_ms)
        {
            row.state = TargetState::Unknown;
            row.error = Some("its agent no longer reports it".to_owned());
        }

        // The other series name the agent only if the target is on its own machine.
        if row.state != TargetState::Unknown && !durations_s.contains_key(&row.labels) {
            row.labels.set(AGENT_HOST, "");
        }
        row.duration_s = durations_s
            .get(&row.labels)
            .copied()
            .filter(|seconds| seconds.is_finite())
            .unwrap_or(0.0);
        row.samples = sample_counts
            .get(&row.labels)
            .and_then(|count| count.to_string().parse().ok())
            .unwrap_or(0);
        rows.push(row);
    }

    // After an agent's restart, the series with its last error has no stale marker.
    rows.sort_by(|a, b| a.id.cmp(&b.id).then(b.scraped_ms.cmp(&a.scraped_ms)));
    rows.dedup_by(|later, first| later.id == first.id);
    Ok(rows)
}

fn add_those_of_lost_agents(
    query: &QueryContext<'_>,
    intervals_s: &mut SeriesValues,
    times_s: &mut SeriesValues,
) -> Result<(), QueryError> {
    // Without a lost agent, history need not be read.
    let lost_hosts = instant(query, LOST_HOSTS)?;
    if lost_hosts.is_empty() {
        return Ok(());
    }
    let names = Vec::from_iter(lost_hosts.keys().map(|it| regex::escape(it.value("instance"))));
    let of_lost = if names.len() <= NAMED_HOSTS_MAX { names.join("|") } else { ".+".to_owned() };
    let range =
        format!("{INFO}{{{AGENT_HOST}=~{}}}[{LOST_FOR_MAX}]", serde_json::Value::from(of_lost));
    let is_lost = format!(
        r#"and on ({AGENT_HOST}) label_replace({LOST_HOSTS}, "{AGENT_HOST}", "$1", "instance", "(.*)")"#
    );
    let last_intervals_s = instant(query, &format!("last_over_time({range}) {is_lost}"))?;
    let last_times_s = instant(query, &format!("ts_of_last_over_time({range})"))?;

    let mut ends_s: BTreeMap<&str, f64> = BTreeMap::new();
    for (info, at_s) in &last_times_s {
        let end_s = ends_s.entry(info.value(AGENT_HOST)).or_default();
        *end_s = end_s.max(*at_s);
    }
    for (info, interval_s) in last_intervals_s {
        // A target that ended before the others of its agent was removed.
        let is_last = |at_s: &&f64| ends_s[info.value(AGENT_HOST)] - **at_s <= 2.0 * interval_s;
        if let Some(at_s) = last_times_s.get(&info).filter(is_last) {
            times_s.insert(info.clone(), *at_s);
            intervals_s.insert(info, interval_s);
        }
    }
    Ok(())
}

fn instant(query: &QueryContext<'_>, promql: &str) -> Result<SeriesValues, QueryError> {
    let output = query.engine.instant(promql, query.now_ms, query.limits, query.deadline)?;
    let QueryOutput::Vector(series) = output else { return Ok(BTreeMap::new()) };
    let named = series.iter().map(|(labels, sample)| {
        (labels.iter().filter(|(name, _)| *name != NAME).collect(), sample.value)
    });
    Ok(named.collect())
}

fn describe(info: &LabelSet) -> ListedTarget {
    let mut labels = info.clone();
    let error = labels.0.remove("error");
    ListedTarget {
        id: labels.fingerprint().to_string(),
        pool: info.value("job").to_owned(),
        state: if error.is_some() { TargetState::Down } else { TargetState::Up },
        url: labels.0.remove("url").unwrap_or_default(),
        agent: Some(info.value(AGENT_HOST).to_owned()),
        labels,
        error,
        ..ListedTarget::default()
    }
}

/// Its value is the target's interval.
const INFO: &str = "strobe_scrape_target_info";
const AGENT_HOST: &str = "agent_host";
/// An agent on a metered link sends once a minute.
const DELAY_MS_MAX: i64 = 70_000;
const LOST_HOSTS: &str = r#"group by (instance) (up{agent_host=""} == 0)"#;
const LOST_FOR_MAX: &str = "7d";
const NAMED_HOSTS_MAX: usize = 100;
