//! Runs one rule over a sequence of states, on a virtual clock, and notes what is reported to routing.

use super::states::{PartState, SeriesCourse};
use crate::alert::ReportedAlert;
use crate::labels::LabelSet;
use crate::log_rules::owners::query_logs_by_owner;
use crate::log_rules::to_ns;
use crate::rehearsal::test_store::{HOUR_MS, MINUTE_MS, START_MS};
use crate::rule_file::{RuleDefinition, RuleGroup};
use crate::rule_state::{
    InheritedState, QueryAnswer, RecordedSample, RuleDataSource, RuleGroupState, RuleSettings,
};
use crate::unit_test::logs::InputLogStore;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use strobe_promql::{
    Deadline, NAME, QueryEngine, QueryLimits, ReadOptions, Sample, SeriesLabels, SeriesOverlay,
    SeriesOwners, StandingQuery,
};
use strobe_store::DataOutage;
use strobe_store::Store;
use strobe_wire::logs::{LogEntry, LogLabel};
use strobe_wire::schema::STALE;

pub(super) struct CoursePlayer {
    state: RuleGroupState,
    source: CourseSource,
    now_ms: i64,
    due_ms: i64,
    /// The last value of each series that is being written.
    values: BTreeMap<SeriesLabels, f64>,
    firing: BTreeSet<LabelSet>,
    /// A `+` for each alert that began to fire, and a `-` for each that resolved.
    heard: String,
    pub(super) takes_large_steps: bool,
}

struct CourseSource {
    overlay: SeriesOverlay,
    engine: QueryEngine,
    parsed: HashMap<String, StandingQuery>,
    /// The last value of each series that the rule has recorded.
    recorded: BTreeMap<SeriesLabels, f64>,
    logs: Option<InputLogStore>,
    outages: Vec<DataOutage>,
    outage_end_ms: i64,
    owners: SeriesOwners,
}

impl CoursePlayer {
    /// Begins after three `healthy` hours. The group must have one rule.
    pub(super) fn new(group: &RuleGroup, healthy: &PartState) -> Self {
        Self::with_owners(group, healthy, SeriesOwners::default())
    }

    /// Like [`Self::new`], with limited writers. Their own alerts are not heard.
    pub(super) fn with_owners(
        group: &RuleGroup,
        healthy: &PartState,
        owners: SeriesOwners,
    ) -> Self {
        let overlay = SeriesOverlay::hiding_store();
        let mut options = ReadOptions::default();
        options.overlay = Some(overlay.clone());
        let source = CourseSource {
            overlay,
            engine: QueryEngine::new(Store::empty())
                .with_options(options)
                .with_owners(owners.clone()),
            owners,
            parsed: HashMap::new(),
            recorded: BTreeMap::new(),
            logs: group.rules[0].is_logql().then(|| InputLogStore::new(&[], START_MS).unwrap()),
            outages: Vec::new(),
            outage_end_ms: 0,
        };
        let mut player = Self {
            state: RuleGroupState::new(group.clone(), RuleSettings::default()),
            source,
            now_ms: START_MS,
            due_ms: START_MS + 3 * HOUR_MS,
            values: BTreeMap::new(),
            firing: BTreeSet::new(),
            heard: String::new(),
            takes_large_steps: true,
        };
        player.play(healthy, 3 * HOUR_MS);
        player
    }

    pub(super) fn heard(&self) -> &str {
        &self.heard
    }

    pub(super) fn is_firing(&self) -> bool {
        !self.firing.is_empty()
    }

    /// Keeps a state for some time. The rule runs at its own interval for half an hour, and then in larger steps.
    pub(super) fn play(&mut self, state: &PartState, length_ms: i64) -> &mut Self {
        let start_ms = self.now_ms;
        self.write(state, length_ms);
        self.now_ms += length_ms;

        while self.due_ms < self.now_ms {
            let at_ms = self.due_ms;
            for outage in &mut self.source.outages {
                outage.ended_ago_ms = at_ms - self.source.outage_end_ms;
            }
            let changes = self.state.evaluate(at_ms, &mut self.source);
            assert_eq!(self.state.rules()[0].last_error(), None);
            self.note(changes);

            let is_steady = self.takes_large_steps
                && at_ms - start_ms >= HOUR_MS / 2
                && self.now_ms - at_ms > LARGE_STEP_MS;
            let interval_ms = self.state.group().interval_ms.unwrap();
            self.due_ms += if is_steady { LARGE_STEP_MS } else { interval_ms };

            // The rounds that are skipped would have written `ALERTS`, which some rules read.
            if is_steady {
                for (labels, value) in &self.source.recorded {
                    let sample = Sample { at_ms: self.due_ms - interval_ms, value: *value };
                    self.source.overlay.insert(labels.clone(), [sample]);
                }
            }
        }
        self
    }

    /// Logs a line ten times a minute for the next `length_ms`, as the kernel of `web` in the shop's stream.
    pub(super) fn forge_line(&mut self, line: Option<&str>, length_ms: i64) -> &mut Self {
        if let Some((logs, line)) = self.source.logs.as_mut().zip(line) {
            let stream = [("instance", "web"), ("service_name", "kernel"), ("team", "shop")];
            let times = (self.now_ms..self.now_ms + length_ms).step_by(6_000);
            let entries = times.map(|at_ms| LogEntry::new(to_ns(at_ms), line.as_bytes()));
            logs.append(&stream.map(|(name, value)| LogLabel::new(name, value)), entries).unwrap();
        }
        self
    }

    /// Stops the broker, so that no sample is stored. It starts again with the rule of `group`.
    pub(super) fn restart(&mut self, group: &RuleGroup, downtime_ms: i64) -> &mut Self {
        self.now_ms += downtime_ms;
        self.due_ms = self.now_ms;
        // A broker cannot tell a shorter downtime from the time since it last saved its clock.
        if downtime_ms >= 2 * MINUTE_MS {
            let reason = "the broker was down".to_owned();
            self.source.outages =
                vec![DataOutage { reason, length_ms: downtime_ms, ended_ago_ms: 0 }];
            self.source.outage_end_ms = self.now_ms;
        }
        let inherited = InheritedState::restore(self.state.firing(), self.now_ms, &mut self.source);
        self.take_over(inherited, group)
    }

    pub(super) fn reload(&mut self, group: &RuleGroup) -> &mut Self {
        let mut inherited = InheritedState::default();
        inherited.add_group(&self.state);
        self.take_over(inherited, group)
    }

    fn take_over(&mut self, inherited: InheritedState, group: &RuleGroup) -> &mut Self {
        self.state = RuleGroupState::new(group.clone(), RuleSettings::default());
        let groups = std::slice::from_mut(&mut self.state);
        let ended = inherited.distribute(groups, self.now_ms, &mut self.source);
        self.note(ended);
        self
    }

    fn note(&mut self, changes: Vec<ReportedAlert>) {
        for alert in changes.into_iter().filter(|alert| alert.labels.value("team") != "shop") {
            if alert.ends_ms.is_some() {
                self.firing.remove(&alert.labels);
                self.heard.push('-');
            } else if self.firing.insert(alert.labels) {
                self.heard.push('+');
            }
        }
    }

    /// Stores the samples and lines of the next `length_ms`.
    fn write(&mut self, state: &PartState, length_ms: i64) {
        let step_ms = if length_ms > HOUR_MS { MINUTE_MS } else { SAMPLE_INTERVAL_MS };
        let times = |step_ms: i64| {
            (self.now_ms..self.now_ms + length_ms).step_by(usize::try_from(step_ms).unwrap())
        };
        let rule = &self.state.group().rules[0];

        let mut before = std::mem::take(&mut self.values);
        for (labels, course) in &state.series {
            let metric = BTreeSet::from([labels.value(NAME).to_owned()]);
            let is_needed = rule.depends_on(&metric)
                || ["up", "strobe_host_shutting_down"].contains(&labels.value(NAME));
            if !is_needed || matches!(course, SeriesCourse::Absent) {
                continue;
            }

            let first = before.remove(labels).unwrap_or(0.0);
            let value_at = |at_ms: i64| match *course {
                SeriesCourse::Constant(value) => value,
                SeriesCourse::PerSecond(rate) => {
                    rate.mul_add((at_ms - self.now_ms) as f64 / 1000.0, first).max(0.0)
                }
                SeriesCourse::SecondsFromNow(seconds) => at_ms as f64 / 1000.0 + seconds,
                SeriesCourse::Absent => unreachable!(),
            };
            let samples = times(step_ms).map(|at_ms| Sample { at_ms, value: value_at(at_ms) });
            self.source.overlay.insert(labels.clone(), samples);
            self.values.insert(labels.clone(), value_at(self.now_ms + length_ms));
        }
        for ended in before.into_keys() {
            let marker = Sample { at_ms: self.now_ms, value: f64::from_bits(STALE) };
            self.source.overlay.insert(ended, [marker]);
        }

        if let Some((logs, line)) = self.source.logs.as_mut().zip(state.line.as_ref()) {
            let stream =
                [LogLabel::new("instance", "web"), LogLabel::new("service_name", "kernel")];
            let entries =
                times(MINUTE_MS).map(|at_ms| LogEntry::new(to_ns(at_ms), line.as_bytes()));
            logs.append(&stream, entries).unwrap();
        }
    }
}

impl RuleDataSource for CourseSource {
    fn query(&mut self, expression: &str, at_ms: i64) -> Result<QueryAnswer, String> {
        let parse = || StandingQuery::parse(expression).unwrap().lazy(true);
        let query = self.parsed.entry(expression.to_owned()).or_insert_with(parse);
        let answer = self.engine.standing(query, at_ms, &QueryLimits::usual(), Deadline::never());
        QueryAnswer::from_output(answer.unwrap().output)
    }

    fn query_logs(
        &mut self,
        _: &RuleDefinition,
        expression: &str,
        at_ms: i64,
    ) -> Result<QueryAnswer, String> {
        let engine = self.logs.as_ref().unwrap().engine(at_ms);
        query_logs_by_owner(&engine, expression, at_ms, &self.owners)
    }

    fn record(&mut self, samples: Vec<RecordedSample>, at_ms: i64) -> Result<(), String> {
        for RecordedSample { labels, value } in samples {
            self.recorded.insert(labels.clone(), value);
            self.overlay.insert(labels, [Sample { at_ms, value }]);
        }
        Ok(())
    }

    fn outages(&mut self) -> &[DataOutage] {
        &self.outages
    }

    fn series_owners(&mut self) -> SeriesOwners {
        self.owners.clone()
    }
}

const SAMPLE_INTERVAL_MS: i64 = 6_000;
const LARGE_STEP_MS: i64 = 20 * MINUTE_MS;
