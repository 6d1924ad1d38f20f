//! Turns what is wrong with the brokers into the series `strobe_finding{code, broker}`, for rules to read.
//!
//! ```text
//!   1             the condition holds            in memory, and stored after every 15 s that it lasts
//!   0             it does not                    in memory; stored once, after a stored 1
//!   stale marker  its broker does not answer     in memory
//! ```
//!
//! Queries about the present read memory, so a rule learns of a full disk although nothing can be stored.
//! A healthy fleet stores nothing. `code` is a heading of `docs/runbooks.md`. The thread is in `run`.

use super::copy_findings::ONE_COPY;
use super::finding::FindingSeverity;
use super::findings;
use super::vitals::VitalsReport;
use std::collections::BTreeMap;
use strobe_broker_base::cluster::ClusterReport;
use strobe_promql::{NAME, Sample, SeriesLabels, SeriesOverlay};
use strobe_store::{RemoteSeries, TimeRange};
use strobe_wire::schema::{Labels, STALE};

/// Keeps the series of findings up to date while this broker leads, or is in no cluster.
#[derive(Debug)]
pub(crate) struct FindingSeries {
    overlay: SeriesOverlay,
    /// The conditions of the last survey, and those of silent brokers.
    known: BTreeMap<FindingKey, FindingState>,
    /// From the first survey to the last.
    surveyed: Option<TimeRange>,
}

/// What the brokers have answered at one time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BrokerSurvey<'a> {
    /// `None` outside a cluster.
    pub(crate) report: Option<&'a ClusterReport>,
    /// By id. A broker in no cluster has [`NO_BROKER`].
    pub(crate) vitals: &'a BTreeMap<u64, VitalsReport>,
    /// From before the question to after the last answer.
    pub(crate) asked: TimeRange,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct FindingKey {
    code: &'static str,
    broker: u64,
    /// Empty unless the finding is about a host.
    instance: String,
    /// Empty unless the series only names what takes the space, beside the one that says so.
    largest: String,
    /// Empty unless the finding is about a local user.
    user: String,
}

#[derive(Clone, Copy, Debug, Default)]
struct FindingState {
    /// When the next 1 is to be stored, while the condition holds.
    due_ms: Option<i64>,
    /// Whether the last stored sample is a 1.
    is_stored: bool,
}

/// Remembers when a counter last rose.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CounterWatch {
    count: u64,
    rose_ms: Option<i64>,
}

impl FindingSeries {
    pub(crate) fn new(overlay: SeriesOverlay) -> Self {
        Self { overlay, known: BTreeMap::new(), surveyed: None }
    }

    /// Publishes the findings of a survey. Returns the samples to store as their history.
    pub(crate) fn update(&mut self, survey: BrokerSurvey<'_>) -> Vec<RemoteSeries> {
        // After the clock was set back, the old samples would come round again.
        let now_ms = survey.asked.end_ms;
        if self.surveyed.is_some_and(|surveyed| now_ms < surveyed.end_ms) {
            self.withdraw();
        }
        let first_ms = self.surveyed.map_or(now_ms, |surveyed| surveyed.start_ms);
        self.surveyed = Some(TimeRange { start_ms: first_ms, end_ms: now_ms });

        let conditions = survey.conditions();
        for key in conditions.keys() {
            self.known.entry(key.clone()).or_default();
        }

        let mut history = Vec::new();
        self.known.retain(|key, state| {
            // A silent broker may still have its trouble. One that was removed has none.
            let holds = conditions.get(key).copied();
            let is_unknown = holds.is_none() && survey.is_silent(key.broker);
            let value = match holds {
                Some(true) => 1.0,
                _ if is_unknown => f64::from_bits(STALE),
                _ => 0.0,
            };
            self.overlay.insert(
                SeriesLabels::from_pairs(key.labels().0),
                [Sample { at_ms: now_ms, value }],
            );

            if state.is_due(holds == Some(true), now_ms) {
                let (labels, samples) = (key.labels(), vec![(now_ms, value)]);
                history.push(RemoteSeries { labels, samples });
            }
            holds.is_some() || is_unknown
        });

        self.overlay.cover(METRIC, first_ms.max(now_ms - IN_MEMORY_MS));
        history
    }

    /// Leaves all queries to the store, because another broker surveys now.
    pub(crate) fn withdraw(&mut self) {
        self.overlay.cover(METRIC, i64::MAX);
        self.known.clear();
        self.surveyed = None;
    }
}

impl BrokerSurvey<'_> {
    /// Returns whether each condition holds, of those that the survey can judge.
    fn conditions(&self) -> BTreeMap<FindingKey, bool> {
        let key = |code, broker| FindingKey {
            code,
            broker,
            instance: String::new(),
            largest: String::new(),
            user: String::new(),
        };
        let mut conditions = BTreeMap::new();

        if let Some(report) = self.report {
            let members = report.members.iter();
            conditions.extend(members.map(|it| (key(findings::BROKER_DOWN, it.id), it.down)));
            conditions.insert(key(findings::NO_OWNER, NO_BROKER), report.owners.contains(&0));
            let is_unstable = findings::frequent_leader_changes(self.vitals).is_some();
            conditions.insert(key(findings::LEADER_CHANGES, NO_BROKER), is_unstable);
        }

        for (&broker, answer) in self.vitals {
            // The doctor's judgement is used, so that a rule and the Cluster page never disagree.
            let mut found = Vec::new();
            findings::of_broker("", &answer.vitals, &mut found);
            findings::of_stored_data("", answer, &mut found);
            for code in findings::BROKER_CODES.into_iter().chain(findings::REPORT_CODES) {
                conditions.insert(key(code, broker), found.iter().any(|it| it.code == code));
            }

            // A broker read its clock at some time between the question and the answer.
            let credible = self.asked.start_ms - CLOCK_MS_MAX..=self.asked.end_ms + CLOCK_MS_MAX;
            conditions.extend([
                (key("clocks-differ", broker), !credible.contains(&answer.vitals.now_ms)),
                (
                    key(findings::EXPIRY_DELAYED, broker),
                    answer.expiry_delay.as_ref().is_some_and(|it| it.needs_action),
                ),
                (
                    key(ONE_COPY, broker),
                    found.iter().any(|it| it.code == ONE_COPY && it.kind == FindingSeverity::Bad),
                ),
                (key(findings::ARCHIVE_FAILING, broker), answer.archive_trouble.is_some()),
                (key(findings::FORWARDING_FAILING, broker), !answer.forwarding_troubles.is_empty()),
                (key(findings::DISCOVERY_FAILING, broker), !answer.discovery_troubles.is_empty()),
                (key(findings::SEALING_FAILS, broker), answer.maintenance_failure.is_some()),
                (key("frames-lost", broker), answer.has_lost_frames),
                (key("damage-found", broker), answer.has_found_damage),
                (
                    key(findings::NOT_HEALTHY, broker),
                    answer.faults.iter().any(|fault| !fault.is_routine),
                ),
                (key("series-refused", broker), answer.has_refused_series),
                (key("logs-refused", broker), answer.has_deferred_logs),
                (key(CERTIFICATE_ENDS, broker), answer.is_certificate_overdue),
            ]);
            for user in answer.refused_senders.iter().cloned() {
                conditions
                    .insert(FindingKey { user, ..key(findings::SENDER_REFUSED, broker) }, true);
            }
            for instance in answer.overdue_hosts.iter().cloned() {
                conditions.insert(FindingKey { instance, ..key(CERTIFICATE_ENDS, broker) }, true);
            }

            // The name has a series of its own, so that an alert does not end when another takes the lead.
            for (code, cut) in
                [(findings::SAMPLES_CUT, &answer.sample_cut), (findings::LOGS_CUT, &answer.log_cut)]
            {
                let ongoing = cut.as_ref().filter(|cut| cut.is_ongoing);
                conditions.insert(key(code, broker), ongoing.is_some());
                conditions.extend(ongoing.map(|cut| {
                    (FindingKey { largest: cut.largest.clone(), ..key(code, broker) }, true)
                }));
            }
        }
        conditions
    }

    /// Returns why some of the cluster's new samples are missing, or are not where rules look for them.
    pub(crate) fn data_fault(&self) -> Option<String> {
        let members = &self.report?.members;
        let tolerated = self.asked.start_ms - SKEW_MS_MAX..=self.asked.end_ms + SKEW_MS_MAX;
        members.iter().filter(|member| member.shards > 0).find_map(|member| {
            let (id, vitals) = (member.id, &self.vitals.get(&member.id)?.vitals);
            if !vitals.storing {
                return Some(format!("broker {id} cannot store samples"));
            }
            (!tolerated.contains(&vitals.now_ms))
                .then(|| format!("the clocks of broker {id} and the leader differ"))
        })
    }

    fn is_silent(&self, broker: u64) -> bool {
        let mut members = self.report.iter().flat_map(|report| &report.members);
        members.any(|member| member.id == broker) && !self.vitals.contains_key(&broker)
    }
}

impl FindingKey {
    fn labels(&self) -> Labels {
        let broker = if self.broker == NO_BROKER { String::new() } else { self.broker.to_string() };
        let all = [
            (NAME, METRIC),
            ("broker", &broker),
            ("code", self.code),
            ("instance", &self.instance),
            ("largest", &self.largest),
            ("user", &self.user),
        ];
        let present = all.into_iter().filter(|(_, value)| !value.is_empty());
        Labels::of(&present.collect::<Vec<_>>())
    }
}

impl FindingState {
    /// Returns whether a sample has to be stored now, and takes it as stored.
    fn is_due(&mut self, holds: bool, now_ms: i64) -> bool {
        if !holds {
            return std::mem::take(self).is_stored;
        }

        // Brokers and Redis are away for a moment at every start, which is not worth a history.
        let is_due = *self.due_ms.get_or_insert(now_ms + STORE_EVERY_MS) <= now_ms;
        if is_due {
            *self = Self { due_ms: Some(now_ms + STORE_EVERY_MS), is_stored: true };
        }
        is_due
    }
}

impl CounterWatch {
    /// Takes the counter's present value, and returns whether it has risen within the last hour.
    pub(crate) fn has_risen(&mut self, count: u64, now_ms: i64) -> bool {
        if self.count < count {
            *self = Self { count, rose_ms: Some(now_ms) };
        }
        self.rose_ms.is_some_and(|rose_ms| now_ms.abs_diff(rose_ms) < RISE_HELD_MS)
    }
}

/// Stands for a broker in no cluster, or for the cluster as a whole. Members are numbered from 1.
pub(crate) const NO_BROKER: u64 = 0;
const METRIC: &str = "strobe_finding";
const CERTIFICATE_ENDS: &str = "a-certificate-ends";
/// How late a rule may ask about a moment and still be answered from memory.
const IN_MEMORY_MS: i64 = 60_000;
const STORE_EVERY_MS: i64 = 15_000;
/// Far more than synchronised clocks differ by.
const CLOCK_MS_MAX: i64 = 5_000;
/// Beyond this, the usual windows of rules miss a broker's samples.
const SKEW_MS_MAX: i64 = 60_000;
/// A loss is an event. It is held so that it outlasts any `group_wait`, and a run of losses is one alert.
const RISE_HELD_MS: u64 = 3_600_000;

#[cfg(test)]
mod tests;
