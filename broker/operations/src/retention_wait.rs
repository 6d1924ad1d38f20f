//! Lets a shortened retention delete only after a day, so that a rollback undoes it.
//!
//! The stores are told to hold the retention that this broker has last seen, whatever they are set to later. So a new
//! one deletes nothing before it is noticed here, and then the old one goes on for a day.

use super::config_history::{version_before, version_text};
use serde::{Deserialize, Serialize};
use strobe_broker_base::cluster::ConfigVersions;
use strobe_cluster::kinds::versions::{ConfigVersion, VersionStage};
use strobe_log_store::{LEVEL_LABEL, LogStoreConfig, PARSED_LEVEL_LABEL, RetentionRule};
use strobe_store::{HeldRetention, LabelMatcher};
use strobe_wire::fleet_config::FleetConfig;

/// The present retention and the earlier ones that still hold. The field names are those of the saved file.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct RetentionWait {
    present: Retentions,
    /// The version of the fleet's configuration that `present` comes from.
    pub(super) version: u64,
    /// Each with the trusted time until which it holds.
    earlier: Vec<(Retentions, i64)>,
    /// Unset in the record of a version whose rules disregarded a level in a line's metadata.
    #[serde(default)]
    has_given_levels: bool,
}

/// All that decides when samples and lines expire.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Retentions {
    samples: HeldRetention,
    logs_ms: i64,
    log_rules: Vec<(Vec<LabelMatcher>, i64)>,
}

/// What the operator has said about the wait, in the versions since the last one that was seen.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum WaitOrder {
    Wait,
    /// Their changes are to delete at once.
    Skip,
    /// So are all earlier changes.
    EndAll,
}

impl RetentionWait {
    /// Begins without a record. Rules for levels wait all the same, since earlier versions ignored them.
    pub(super) fn new(present: &Retentions, version: u64, has_logs: bool) -> Self {
        let mut present = present.clone();
        if has_logs {
            present
                .log_rules
                .retain(|(matchers, _)| matchers.iter().all(|matcher| matcher.name != LEVEL_LABEL));
        }
        Self { present, version, earlier: Vec::new(), has_given_levels: true }
    }

    /// Takes the retention that is set now.
    pub(super) fn follow(&mut self, now: Retentions, order: WaitOrder, now_ms: i64) {
        // What such a version meant by its rules is a retention of its own, which may be longer for some lines.
        if !std::mem::replace(&mut self.has_given_levels, true) {
            let earlier = self.earlier.iter_mut().map(|(retention, _)| retention);
            earlier.chain([&mut self.present]).for_each(Retentions::disregard_given_levels);
        }

        let former = std::mem::replace(&mut self.present, now);
        let is_replaced = former != self.present;
        self.earlier.retain(|(retention, until_ms)| {
            now_ms < *until_ms
                && order != WaitOrder::EndAll
                && !(is_replaced && *retention == former)
        });
        if is_replaced && order == WaitOrder::Wait {
            // The oldest is the likeliest to be wanted back, so the newest of the others makes room.
            self.earlier.truncate(EARLIER_MAX - 1);
            self.earlier.push((former, now_ms.saturating_add(WAIT_MS)));
        }
    }

    /// Returns until when something is kept that the present retention would remove.
    pub(super) fn until_ms(&self) -> Option<i64> {
        let longer = self.earlier.iter().filter(|(earlier, _)| earlier.outlasts(&self.present));
        longer.map(|(_, until_ms)| *until_ms).max()
    }

    pub(super) fn end(&mut self) {
        self.earlier.clear();
    }

    /// Returns what the store of samples has to hold.
    pub(super) fn held_for_samples(&self) -> HeldRetention {
        self.held().map(|it| it.samples).fold(HeldRetention::default(), HeldRetention::or)
    }

    pub(super) fn held_for_logs(&self) -> Vec<LogStoreConfig> {
        self.held().map(Retentions::log_config).collect()
    }

    fn held(&self) -> impl Iterator<Item = &Retentions> {
        self.earlier.iter().map(|(retention, _)| retention).chain([&self.present])
    }
}

impl Retentions {
    pub(super) fn of(samples: HeldRetention, logs: &LogStoreConfig) -> Self {
        let rules = logs.retention_rules.iter().map(|it| (it.matchers.clone(), it.retention_ms));
        Self { samples, logs_ms: logs.retention_ms, log_rules: rules.collect() }
    }

    /// Returns whether `other` may let anything expire sooner.
    pub(super) fn outlasts(&self, other: &Self) -> bool {
        // Any two selectors may match the same stream, unless an earlier rule of either side is the same as the other.
        let [own, others] = [self, other].map(|it| {
            let rules = it.log_rules.iter().map(|(matchers, ms)| (&matchers[..], *ms));
            Vec::from_iter(rules.chain([(&[][..], it.logs_ms)]))
        });
        let is_shadowed = |rules: &[(&[LabelMatcher], i64)], matchers: &[LabelMatcher]| {
            rules.iter().any(|(earlier, _)| *earlier == matchers)
        };
        let shortens_logs = own.iter().enumerate().any(|(own_at, (own_matchers, own_ms))| {
            others.iter().enumerate().any(|(at, (matchers, ms))| {
                ms < own_ms
                    && !is_shadowed(&others[..at], own_matchers)
                    && !is_shadowed(&own[..own_at], matchers)
            })
        });
        shortens_logs || self.samples.outlasts(other.samples)
    }

    fn disregard_given_levels(&mut self) {
        let matchers = self.log_rules.iter_mut().flat_map(|(matchers, _)| matchers);
        for matcher in matchers.filter(|matcher| matcher.name == LEVEL_LABEL) {
            PARSED_LEVEL_LABEL.clone_into(&mut matcher.name);
        }
    }

    fn log_config(&self) -> LogStoreConfig {
        let rules = self.log_rules.iter().cloned();
        LogStoreConfig {
            retention_ms: self.logs_ms,
            retention_rules: rules
                .map(|(matchers, retention_ms)| RetentionRule { matchers, retention_ms })
                .collect(),
            bytes_max: 0,
            free_bytes_min: 0,
            streams_max: 0,
        }
    }
}

impl WaitOrder {
    /// Reads the versions after `seen`, up to the one that runs now.
    pub(super) fn of(versions: &ConfigVersions, seen: u64, running: u64) -> Self {
        let mut order = None;
        for version in versions.all.iter().filter(|it| seen < it.number && it.number <= running) {
            let before = version_text(versions, version_before(versions, version.number));
            let is_change = before.is_ok_and(|before| !has_same_retention(before, &version.text));
            order = match (is_marked(version), is_change, order) {
                (_, _, known) if version.stage() == VersionStage::TakenBack => known,
                (true, false, _) => Some(Self::EndAll),
                (true, true, None) => Some(Self::Skip),
                (false, true, _) => Some(Self::Wait),
                (_, _, known) => known,
            };
        }
        order.unwrap_or(Self::Wait)
    }
}

/// Returns whether two texts of the fleet's configuration set the same retentions.
pub(super) fn has_same_retention(first: &str, second: &str) -> bool {
    let [first, second] = [first, second].map(|text| {
        let mut values = FleetConfig::read(text).unwrap_or_default().of_brokers();
        values.retain(|(key, _)| key.contains("retention"));
        values
    });
    first == second
}

fn is_marked(version: &ConfigVersion) -> bool {
    version.canary.is_empty() && version.reason.ends_with(AT_ONCE_MARK)
}

/// Ends the reason of a version that is not to wait. A field of its own would be lost on brokers of earlier versions.
pub(super) const AT_ONCE_MARK: &str = " (expiry does not wait)";
pub(super) const WAIT_MS: i64 = 86_400_000;
const EARLIER_MAX: usize = 32;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_store::MatchOp;

    fn logs(default_ms: i64, rules: &[(&str, i64)]) -> Retentions {
        let rule = |(service, ms): &(&str, i64)| {
            let matcher =
                LabelMatcher { name: "a".into(), op: MatchOp::Equal, value: (*service).into() };
            (vec![matcher], *ms)
        };
        let log_rules = rules.iter().map(rule).collect();
        Retentions { samples: HeldRetention::default(), logs_ms: default_ms, log_rules }
    }

    #[test]
    fn only_what_may_shorten_a_retention_counts() {
        let before = logs(30, &[("audit", 365), ("dev", 2)]);
        for (after, is_shorter) in [
            (logs(30, &[("audit", 365), ("dev", 2)]), false),
            (logs(40, &[("audit", 400), ("dev", 3)]), false),
            (logs(30, &[("audit", 365)]), false),
            (logs(30, &[("audit", 365), ("dev", 2), ("web", 90)]), false),
            (logs(30, &[("dev", 2)]), true),
            (logs(20, &[("audit", 365), ("dev", 2)]), true),
            (logs(30, &[("audit", 365), ("dev", 2), ("web", 5)]), true),
            (logs(30, &[("dev", 2), ("audit", 365)]), true),
        ] {
            assert_eq!(before.outlasts(&after), is_shorter, "{after:?}");
        }
    }

    #[test]
    fn rules_for_levels_keep_their_old_meaning_for_a_day_after_an_upgrade() {
        let mut by_level = logs(30, &[("ERROR", 2)]);
        by_level.log_rules[0].0[0].name = LEVEL_LABEL.into();
        for (present, waits) in [(by_level, true), (logs(30, &[("dev", 2)]), false)] {
            let saved = serde_json::json!({ "present": present, "version": 0, "earlier": [] });
            let mut wait: RetentionWait = serde_json::from_value(saved).unwrap();
            wait.follow(present.clone(), WaitOrder::Wait, 0);
            wait.follow(present.clone(), WaitOrder::Wait, 1000);
            assert_eq!(wait.until_ms(), waits.then_some(WAIT_MS));

            wait.follow(present, WaitOrder::Wait, WAIT_MS);
            assert_eq!(wait.held_for_logs().len(), 1);
        }
    }

    #[test]
    fn each_earlier_retention_holds_for_a_day() {
        let held = |wait: &RetentionWait| {
            Vec::from_iter(wait.held_for_logs().iter().map(|it| it.retention_ms))
        };
        let mut wait = RetentionWait::new(&logs(30, &[]), 0, true);
        wait.follow(logs(7, &[]), WaitOrder::Wait, 0);
        wait.follow(logs(3, &[]), WaitOrder::Wait, 1000);
        wait.follow(logs(2, &[]), WaitOrder::Skip, 2000);
        assert_eq!(held(&wait), [30, 7, 2]);
        assert_eq!(wait.until_ms(), Some(WAIT_MS + 1000));

        wait.follow(logs(2, &[]), WaitOrder::Wait, WAIT_MS);
        assert_eq!(held(&wait), [7, 2]);
        wait.follow(logs(30, &[]), WaitOrder::Wait, WAIT_MS);
        assert_eq!(wait.until_ms(), None);
    }

    #[test]
    fn a_broker_that_has_missed_versions_skips_the_wait_only_if_all_of_them_do() {
        let order = |steps: &[(&str, bool)]| {
            let all =
                Vec::from_iter((1..).zip(steps).map(|(number, (days, is_now))| ConfigVersion {
                    number,
                    text: format!("[broker]\nretention = \"{days}\""),
                    reason: if *is_now { AT_ONCE_MARK } else { "" }.to_owned(),
                    ..ConfigVersion::default()
                }));
            let in_force = all.last().unwrap().clone();
            WaitOrder::of(&ConfigVersions { me: 0, all, in_force }, 0, steps.len() as u64)
        };
        assert_eq!(order(&[("3d", true), ("3d", false)]), WaitOrder::Skip);
        assert_eq!(order(&[("5d", false), ("3d", true)]), WaitOrder::Wait);
        assert_eq!(order(&[("5d", true), ("3d", false)]), WaitOrder::Wait);
        assert_eq!(order(&[("5d", false), ("5d", true)]), WaitOrder::EndAll);
    }
}
