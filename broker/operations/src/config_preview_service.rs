//! Describes what a configuration would do before anybody runs it, from the known hosts and the last hour of data.

use super::config_diff::{AffectedHost, Changes, changes, diff};
use super::config_service::ConfigDraft;
use super::idle_rules;
use super::retention_wait::{Retentions, WAIT_MS};
use crate::settings_applier::{is_minimum_with, merge_settings};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use strobe_broker_base::http::time::moment;
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::settings::live::retune;
use strobe_broker_base::system::clock::{wall_ms, wall_ns};
use strobe_broker_hosts::host_service::HostService;
use strobe_broker_logs::settings::LogSettings;
use strobe_broker_metrics::query_service::QueryService;
use strobe_log_store::{LogStore, LogStoreConfig};
use strobe_promql::{CallerHandle, QueryOutput};
use strobe_store::{HeldRetention, Store};
use strobe_wire::fleet_config::SectionScope;
use strobe_wire::foreign;
use strobe_wire::settings::duration_ms;

/// Estimates the effects of a draft. It changes nothing.
#[derive(Debug)]
pub(crate) struct ConfigPreviewService {
    pub(super) config: Arc<BrokerConfig>,
    pub(super) store: Store,
    pub(super) logs: LogStore,
    pub(super) hosts: Arc<HostService>,
    pub(super) queries: Arc<QueryService>,
}

impl ConfigPreviewService {
    /// Returns the diff against the version in force, followed by the effects on hosts and brokers. A version that
    /// `is_now` does not wait before it deletes, but an earlier one may, up to `wait_until_ms`.
    pub(crate) fn describe(
        &self,
        draft: &ConfigDraft,
        is_now: bool,
        wait_until_ms: Option<i64>,
    ) -> String {
        let mut out = diff(&draft.versions.in_force.text, &draft.text);

        // A mistyped scope shows here as one that matches no host.
        let fleet = self.hosts.fleet();
        for section in &draft.after.sections {
            if !matches!(section.scope, SectionScope::Brokers) {
                let matching =
                    fleet.iter().filter(|host| section.scope.is_of(&host.info.hello)).count();
                let scope = section.scope.to_string();
                let scope = foreign::line(&scope);
                out += &format!("{scope}: {matching} of {} hosts match\n", fleet.len());
            }
        }

        if !draft.affected.is_empty() || draft.log_hosts.is_empty() {
            out += &self.describe_hosts(&draft.affected);
        }
        if draft.before.pipelines() != draft.after.pipelines() {
            out += &format!(
                "log pipelines would change on the brokers, and on the {} of {} hosts that collect logs\n",
                draft.log_hosts.len(),
                fleet.len()
            );
        }
        out += &self.describe_brokers(draft, is_now);
        if let Some(until_ms) = wait_until_ms.filter(|_| is_now) {
            out += &match draft.is_unchanged() {
                true => "this ends the waits of all earlier changes of a retention, and deletes at once; a rollback cannot restore that\n".to_owned(),
                false => format!(
                    "what an earlier retention keeps still stays until {}; `strobe store resume-expiry` ends that wait on a broker\n",
                    moment(until_ms)
                ),
            };
        }
        out.trim_end().to_owned()
    }

    fn describe_brokers(&self, draft: &ConfigDraft, is_now: bool) -> String {
        let (before, after) = (draft.before.of_brokers(), draft.after.of_brokers());
        if before == after {
            return String::new();
        }
        let mut out = format!("brokers: {}\n", describe_changes(&changes(&before, &after)));
        let settings = self.config.settings.overlay_fleet(0, &after, &self.config.locked).settings;
        let (Ok(merged), Ok(logs)) =
            (merge_settings(&self.config, 0, &after), LogSettings::of(&settings))
        else {
            return out;
        };

        let is_minimum = is_minimum_with(&self.config, &after);
        let removed = self.store.would_remove(wall_ms(), |config| {
            retune(config, &merged.hot);
            config.is_raw_retention_minimum = is_minimum;
        });
        out += &format!(
            "  {} files ({:.1} MiB) of samples on this broker would be removed or cut by the age or size limit\n",
            removed.segments,
            mebibytes(removed.bytes)
        );
        if merged.hot.raw_retention_ms < self.store.retention().raw_ms {
            out += "  samples that are not sealed yet are in no file, and expire too\n";
        }
        out += &self.describe_logs(&logs.store);

        let samples = HeldRetention {
            raw_ms: merged.hot.raw_retention_ms,
            minutes_ms: merged.hot.minute_retention_ms,
            hours_ms: merged.hot.hour_retention_ms,
            is_minimum,
        };
        let present = Retentions::of(self.store.retention(), self.logs.snapshot().config());
        if present.outlasts(&Retentions::of(samples, &logs.store)) {
            out += &match is_now {
                true => "  a retention becomes shorter, and deletes at once; a rollback cannot restore that\n".to_owned(),
                false => format!(
                    "  a retention becomes shorter, and deletes from {} on; until then a rollback undoes it\n",
                    moment(wall_ms() + WAIT_MS)
                ),
            };
        }
        out
    }

    fn describe_logs(&self, next: &LogStoreConfig) -> String {
        let (snapshot, stats) = (self.logs.snapshot(), self.logs.stats());
        let present = snapshot.config();
        let mut out = String::new();
        if next.bytes_max < present.bytes_max && next.bytes_max < stats.bytes {
            let excess = mebibytes(stats.bytes - next.bytes_max);
            out += &format!(
                "  {excess:.1} MiB of logs on this broker would be removed at once by the size limit\n"
            );
            out += "  about 3 % of the limit goes besides, and much more if many lines of a service have one timestamp, \
                    since those go together\n";
        }
        if (next.retention_ms, &next.retention_rules)
            == (present.retention_ms, &present.retention_rules)
        {
            return out;
        }

        let mut by_service = BTreeMap::<String, u64>::new();
        match snapshot.expiring_under(next.clone(), wall_ns()) {
            Ok(volumes) => volumes.iter().for_each(|volume| {
                *by_service.entry(volume.stream.label("service_name").to_owned()).or_default() +=
                    volume.entries;
            }),
            Err(why) => {
                return out
                    + &format!("  the log lines that would expire cannot be counted: {why}\n");
            }
        }
        let mut services = Vec::from_iter(by_service);
        services.sort_by_key(|(_, lines)| std::cmp::Reverse(*lines));
        let lines: u64 = services.iter().map(|(_, lines)| lines).sum();

        // An index does not tell the levels of its lines.
        let mut rules = present.retention_rules.iter().chain(&next.retention_rules);
        let bound = if lines == 0 {
            ""
        } else if rules.any(|it| it.tests_level()) {
            "up to "
        } else {
            "about "
        };
        out += &format!("  {bound}{lines} log lines on this broker would expire\n");
        for (service, lines) in services.iter().take(LISTED_MAX) {
            out += &format!("    {}: {lines}\n", foreign::line(service));
        }

        let mut new_rules = next.retention_rules.clone();
        new_rules.retain(|rule| !present.retention_rules.contains(rule));
        for rule in idle_rules::find(&snapshot, stats.entries > 0, &new_rules) {
            out += &format!("  warning: on this broker, {}\n", foreign::line(&rule.text));
        }
        out
    }

    fn describe_hosts(&self, affected: &[AffectedHost]) -> String {
        if affected.is_empty() {
            return "no known host would change\n".to_owned();
        }

        let hosts = if affected.len() == 1 { "host" } else { "hosts" };
        let mut out = format!("{} {hosts} would change:\n", affected.len());
        for host in affected.iter().take(LISTED_MAX) {
            // The host chose its name, and this text goes to a terminal.
            let instance = foreign::line(&host.hello.instance);
            let changes = describe_changes(&host.changes);
            out += &format!("  {instance}: {changes}\n");
        }
        if LISTED_MAX < affected.len() {
            out += &format!("  … and {} more\n", affected.len() - LISTED_MAX);
        }

        // Each measured host costs a query, so only the first few are measured.
        let measured = affected.get(..MEASURED_MAX).unwrap_or(affected);
        out + &self.describe_sample_rate(measured) + &self.describe_collector_costs(measured)
    }

    fn describe_sample_rate(&self, hosts: &[AffectedHost]) -> String {
        let (mut before, mut after) = (0.0, 0.0);
        for host in hosts {
            let instance = &host.hello.instance;
            let series =
                self.first_value(&format!("count({{instance={instance:?}}})")).unwrap_or(0.0);
            let interval_ms = host.hello.interval_ms.max(1);
            let next_interval_ms =
                match host.changes.iter().find(|(key, ..)| key == "agent.interval") {
                    None => interval_ms,
                    Some((_, _, Some(text))) => duration_ms(text).unwrap_or(interval_ms),
                    // The host returns to its own setting, which is not known here. The default is assumed.
                    Some((_, _, None)) => 1_000,
                };
            before += series / seconds(interval_ms);
            after += series / seconds(next_interval_ms);
        }

        // Where no interval changes, both sums had the same terms and are exactly equal.
        if before.to_bits() == after.to_bits() {
            return String::new();
        }
        format!(
            "  samples per second for {} of them, based on their current series: {before:.0} -> \
             {after:.0}\n",
            hosts.len()
        )
    }

    fn describe_collector_costs(&self, hosts: &[AffectedHost]) -> String {
        // Both the old and the new list count: a collector may be switched on or off by either.
        let mut collectors = BTreeSet::new();
        for (key, old, new) in hosts.iter().flat_map(|host| &host.changes) {
            if key.starts_with("agent.collectors.") {
                collectors
                    .extend([old, new].into_iter().flatten().flat_map(|list| list.split(',')));
            }
        }

        let instances: Vec<String> =
            hosts.iter().map(|host| regex::escape(&host.hello.instance)).collect();
        let mut out = String::new();
        for name in collectors.iter().take(LISTED_MAX) {
            let query = format!(
                "avg(avg_over_time(node_scrape_collector_duration_seconds{{collector={name:?},\
                 instance=~{:?}}}[1h]))",
                instances.join("|")
            );
            out += &match self.first_value(&query) {
                Some(cost_s) => format!(
                    "  collector {name}: {:.0} µs per reading on average in the last hour\n",
                    cost_s * 1e6
                ),
                None => format!("  collector {name}: did not run on them in the last hour\n"),
            };
        }
        out
    }

    /// Returns the value of the first series that an instant query finds.
    fn first_value(&self, promql: &str) -> Option<f64> {
        match self.queries.instant(promql, &CallerHandle::default()) {
            Ok(QueryOutput::Vector(series)) => series.first().map(|(_, sample)| sample.value),
            _ => None,
        }
    }
}

/// Formats changes as `key old -> new, …` on one line.
fn describe_changes(changes: &Changes) -> String {
    let each = changes.iter().map(|(key, old, new)| {
        // Where the fleet's configuration has no value, the host's or broker's own applies.
        let [old, new] = [old, new].map(|value| value.as_deref().unwrap_or("local value"));
        format!("{key} {old} -> {new}")
    });
    foreign::line(&each.collect::<Vec<_>>().join(", ")).into_owned()
}

#[expect(clippy::cast_precision_loss, reason = "a number for people")]
fn mebibytes(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}

#[expect(clippy::cast_precision_loss, reason = "an interval has few digits")]
fn seconds(ms: u64) -> f64 {
    ms as f64 / 1_000.0
}

/// Hosts, and collectors, that get a line each.
const LISTED_MAX: usize = 20;
/// Hosts whose series are counted.
const MEASURED_MAX: usize = 10;
