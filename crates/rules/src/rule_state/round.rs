//! What the rules of a group share in one evaluation: the time, the source, and which hosts are up.

use super::source::{MissingDataPolicy, QueryAnswer, RecordedSample, RuleDataSource, RuleSettings};
use crate::alert::ReportedAlert;
use crate::rule_file::{AlertHolding, RuleDefinition};
use crate::rule_state::data_outage::concerns;
use std::collections::HashMap;
use strobe_promql::{SeriesLabels, SeriesOwners};

/// One evaluation of a group.
pub(super) struct EvaluationRound<'a> {
    pub(super) now_ms: i64,
    /// The time of queries and of recorded samples: `now_ms` less the group's `query_offset`.
    pub(super) query_ms: i64,
    /// The group's `limit`; 0 is none.
    pub(super) limit: usize,
    pub(super) settings: &'a RuleSettings,
    pub(super) source: &'a mut dyn RuleDataSource,
    pub(super) owners: SeriesOwners,
    /// Read when it is first needed, which in most rounds is never.
    pub(super) liveness: Option<Result<LivenessTable, String>>,
    pub(super) changes: Vec<ReportedAlert>,
}

/// The series `up`, by instance.
pub(super) struct LivenessTable {
    by_instance: HashMap<String, Vec<RecordedSample>>,
    owners: SeriesOwners,
    pub(super) has_lost_hosts: bool,
}

/// What `up` says about the host or scrape target that a series comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum SourceLiveness {
    Up,
    Down,
    /// The source has no `up` of its own at present, and the host that it is named after is down.
    HostDown,
    Unlisted,
}

impl EvaluationRound<'_> {
    pub(super) fn query(&mut self, expression: &str) -> Result<QueryAnswer, String> {
        self.source.query(expression, self.query_ms)
    }

    /// Evaluates the query of `rule`, or one of its templates. Those of a LogQL rule may be in either language.
    pub(super) fn query_for(
        &mut self,
        rule: &RuleDefinition,
        expression: &str,
    ) -> Result<QueryAnswer, String> {
        let is_logql = || {
            expression == rule.query()
                || matches!(strobe_logql::is_log_query(expression), Ok(false))
        };
        if rule.is_logql() && is_logql() {
            return self.source.query_logs(rule, expression, self.query_ms);
        }
        self.query(expression)
    }

    pub(super) fn liveness(&mut self) -> Result<&LivenessTable, String> {
        let read = || {
            let answer = self.source.query(UP, self.query_ms)?;
            Ok(LivenessTable::new(answer, self.owners.clone()))
        };
        self.liveness.get_or_insert_with(read).as_ref().map_err(String::clone)
    }

    /// Returns whether no alert is held, not even while answers are partial.
    pub(super) fn ignores_missing_data(&self) -> bool {
        self.settings.missing_data == MissingDataPolicy::Resolve
    }

    /// Returns why Strobe itself may lack data that `rule` reads.
    pub(super) fn outage_reason(&mut self, rule: &RuleDefinition) -> Option<String> {
        if self.ignores_missing_data() {
            return None;
        }
        let outage = self.source.outages().iter().find(|outage| concerns(outage, rule))?;
        Some(outage.reason.clone())
    }

    /// Returns whether lost hosts and vanished series mean nothing special to `rule`.
    pub(super) fn follows_prometheus(&self, rule: &RuleDefinition) -> bool {
        self.ignores_missing_data() || rule.holding == AlertHolding::Off
    }
}

impl LivenessTable {
    fn new(answer: QueryAnswer, owners: SeriesOwners) -> Self {
        let has_lost_hosts = answer.samples.iter().any(|up| up.value == 0.0);
        let mut by_instance = HashMap::<_, Vec<_>>::new();
        for up in answer.samples.into_iter().filter(|up| !up.labels.value(INSTANCE).is_empty()) {
            by_instance.entry(up.labels.value(INSTANCE).to_owned()).or_default().push(up);
        }
        Self { by_instance, owners, has_lost_hosts }
    }

    /// Returns whether a host is up, as far as that concerns `series`.
    pub(super) fn is_up(&self, instance: &str, series: &SeriesLabels) -> bool {
        self.listed(instance, series).any(|up| up.value != 0.0)
    }

    /// Returns the `up` series of an instance that have a say about `series`.
    pub(super) fn listed(
        &self,
        instance: &str,
        series: &SeriesLabels,
    ) -> impl Iterator<Item = &RecordedSample> {
        let all = self.by_instance.get(instance).into_iter().flatten();
        all.filter(|up| self.owners.may_decide(&up.labels, series))
    }

    pub(super) fn of(&self, series: &SeriesLabels) -> SourceLiveness {
        let listed = |instance| self.listed(instance, series);
        let instance = series.value(INSTANCE);

        // Several jobs, or sites, may use one instance name. Any of them that fits and is up may be the source.
        let own = listed(instance).filter(|up| labels_agree(&up.labels, series));
        if let Some(is_up) = own.map(|up| up.value != 0.0).max() {
            return if is_up { SourceLiveness::Up } else { SourceLiveness::Down };
        }

        // What an agent scrapes at `db1:9104` vanishes with `db1`, together with its own `up`.
        let host = instance.rsplit_once(':').map_or(instance, |(host, _)| host);
        match listed(host).map(|up| up.value != 0.0).max() {
            Some(true) => SourceLiveness::Up,
            Some(false) => SourceLiveness::HostDown,
            None => SourceLiveness::Unlisted,
        }
    }
}

/// Returns whether two series have equal values in all labels that both have, apart from the metric's name.
pub(super) fn labels_agree(one: &SeriesLabels, other: &SeriesLabels) -> bool {
    one.iter().all(|(name, value)| {
        name == strobe_promql::NAME || [value, ""].contains(&other.value(name))
    })
}

pub(super) const UP: &str = "up";
pub(super) const INSTANCE: &str = "instance";
