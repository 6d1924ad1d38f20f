//! Runs the tests of a file, and words the checks that fail.

use super::file::{AlertCheck, ComparedAlert, QueryCheck, RuleTest, RuleTestFile};
use super::logs::InputLogStore;
use crate::duration::format_ms;
use crate::rule_file::{RecordingRules, RuleDefinition, RuleFile, RuleGroup};
use crate::rule_state::{QueryAnswer, RecordedSample, RuleDataSource, RuleGroupState};
use crate::yaml::FileProblem;
use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap};
use strobe_promql::{
    Deadline, QueryEngine, QueryLimits, ReadOptions, Sample, SeriesOverlay, StandingQuery, number,
};
use strobe_store::Store;

/// The result of a test file.
#[derive(Debug, Default)]
pub struct RuleTestOutcome {
    /// How many checks passed.
    pub passed: usize,
    /// For each check that failed: its place, and on further lines what was expected and found.
    pub failures: Vec<String>,
    /// Checks that pass whatever the rules do.
    pub warnings: Vec<FileProblem>,
}

/// The input series of one test, and what its rules have recorded.
struct TestSeries {
    overlay: SeriesOverlay,
    engine: QueryEngine,
    parsed: HashMap<String, StandingQuery>,
    recording_rules: RecordingRules,
    /// `None` unless a rule is LogQL.
    logs: Option<InputLogStore>,
}

impl RuleTestFile {
    /// Runs the tests whose names `is_chosen` accepts.
    #[must_use]
    pub fn run(&self, rules: &[RuleFile], is_chosen: &dyn Fn(&str) -> bool) -> RuleTestOutcome {
        // Groups that the order leaves out come first, in the order of their files.
        let mut groups: Vec<&RuleGroup> = rules.iter().flat_map(|file| &file.groups).collect();
        groups.sort_by_cached_key(|group| self.group_order.iter().position(|it| *it == group.name));
        let names: BTreeSet<&String> =
            groups.iter().flat_map(|it| &it.rules).map(|rule| &rule.name).collect();

        let mut outcome = RuleTestOutcome::default();
        for test in self.tests.iter().filter(|test| is_chosen(&test.name)) {
            // "Does not fire" is also true of a misspelt alert.
            let strays = test.alert_checks.iter().filter(|check| !names.contains(&check.name));
            outcome.warnings.extend(
                strays.map(|it| it.place.problem(format!("no rule is named {:?}", it.name))),
            );

            if let Err(problem) = self.run_test(test, &groups, &mut outcome) {
                outcome.failures.push(problem.to_string());
            }
        }
        outcome
    }

    fn run_test(
        &self,
        test: &RuleTest,
        groups: &[&RuleGroup],
        outcome: &mut RuleTestOutcome,
    ) -> Result<(), FileProblem> {
        let step_ms = self.evaluation_interval_ms;
        let mut series = TestSeries::new(test, groups, step_ms);
        series.engine = series.engine.with_version(self.version);
        if groups.iter().flat_map(|group| &group.rules).any(|rule| rule.is_logql()) {
            let logs = InputLogStore::new(&test.streams, test.start_ms);
            series.logs = Some(logs.map_err(|why| test.place.problem(why))?);
        }
        let start =
            |group: &&RuleGroup| RuleGroupState::new((*group).clone(), test.settings.clone());
        let mut states: Vec<RuleGroupState> = groups.iter().map(start).collect();

        // As in promtool, every group runs at the test's interval, whatever its own is.
        let mut checks = test.alert_checks.iter().peekable();
        for after_ms in (0..=test.length_ms() / step_ms).map(|round| round * step_ms) {
            for state in &mut states {
                state.evaluate(test.start_ms.saturating_add(after_ms), &mut series);
            }
            for rule in states.iter().flat_map(RuleGroupState::rules) {
                if let Some(why) = rule.last_error() {
                    let (name, time) = (&rule.definition().name, format_ms(after_ms));
                    return Err(test
                        .place
                        .problem(format!("the rule {name} failed at {time}: {why}")));
                }
            }

            // A check between two evaluations sees the earlier one.
            while let Some(check) = checks.next_if(|check| check.after_ms - after_ms < step_ms) {
                outcome.count(check.compare(&states));
            }
        }

        for check in &test.query_checks {
            let answer =
                series.query(&check.expression, test.start_ms.saturating_add(check.after_ms));
            let answer = answer.map_err(|why| check.place.problem(why).to_string());
            outcome.count(answer.and_then(|answer| self.compare_samples(check, answer.samples)));
        }
        Ok(())
    }

    fn compare_samples(
        &self,
        check: &QueryCheck,
        mut found: Vec<RecordedSample>,
    ) -> Result<(), String> {
        found.sort_by(|a, b| a.labels.cmp(&b.labels));
        let is_same = |(a, b): (&RecordedSample, &RecordedSample)| {
            // Adding 0 turns -0 into 0. Neighbouring numbers have neighbouring bits.
            let distance = (a.value + 0.0).to_bits().abs_diff((b.value + 0.0).to_bits());
            let is_equal =
                distance <= u64::from(self.is_fuzzy) || a.value.is_nan() && b.value.is_nan();
            a.labels == b.labels && is_equal
        };
        if found.len() == check.expected.len() && found.iter().zip(&check.expected).all(is_same) {
            return Ok(());
        }

        let show = |it: &RecordedSample| format!("{} {}", it.labels, number(it.value));
        let heading = check.place.problem(format!(
            "{} at {}",
            check.expression.trim(),
            format_ms(check.after_ms)
        ));
        Err(format!(
            "{heading}{}{}",
            listing("expected", &check.expected, show),
            listing("found", &found, show)
        ))
    }
}

impl AlertCheck {
    fn compare(&self, states: &[RuleGroupState]) -> Result<(), String> {
        // Several rules may have one name.
        let rules = states.iter().flat_map(RuleGroupState::rules);
        let active =
            rules.filter(|rule| rule.definition().name == self.name).flat_map(|rule| rule.alerts());
        let (firing, pending): (Vec<_>, Vec<_>) =
            active.partition(|alert| alert.fired_ms.is_some());

        let firing = firing.into_iter();
        let mut found: Vec<ComparedAlert> = firing
            .map(|it| ComparedAlert {
                labels: it.labels.clone(),
                annotations: it.annotations.clone(),
            })
            .collect();
        found.sort();
        if found == self.expected {
            return Ok(());
        }

        let show = |it: &ComparedAlert| format!("{}, annotations {}", it.labels, it.annotations);
        let heading = self.place.problem(format!("{} at {}", self.name, format_ms(self.after_ms)));
        let mut text = format!(
            "{heading}{}{}",
            listing("expected", &self.expected, show),
            listing("found", &found, show)
        );

        // The usual reason for a missing alert is that its `for` has not passed yet.
        if !pending.is_empty() {
            text += &listing("pending", &pending, |alert| alert.labels.to_string());
        }
        Err(text)
    }
}

impl RuleTestOutcome {
    fn count(&mut self, result: Result<(), String>) {
        match result {
            Ok(()) => self.passed += 1,
            Err(failure) => self.failures.push(failure),
        }
    }
}

impl TestSeries {
    fn new(test: &RuleTest, groups: &[&RuleGroup], step_ms: i64) -> Self {
        // promtool loads samples only up to its last evaluation, and expected values rely on that.
        let last_ms = test.length_ms() / step_ms * step_ms;
        let overlay = SeriesOverlay::hiding_store();
        for input in &test.inputs {
            let times = (0..=last_ms / test.interval_ms)
                .map(|n| test.start_ms.saturating_add(n * test.interval_ms));
            let values = input.runs.iter().flat_map(|run| run.values());
            let samples = times
                .zip(values)
                .filter_map(|(at_ms, value)| Some(Sample { at_ms, value: value? }));
            overlay.insert(input.labels.clone(), samples);
        }

        let mut options = ReadOptions::default();
        (options.overlay, options.subquery_step_ms) = (Some(overlay.clone()), Some(step_ms));
        let engine = QueryEngine::new(Store::empty()).with_options(options);
        let recording_rules = groups.iter().flat_map(|group| &group.rules).collect();
        Self { overlay, engine, parsed: HashMap::new(), recording_rules, logs: None }
    }
}

impl RuleDataSource for TestSeries {
    fn query(&mut self, expression: &str, at_ms: i64) -> Result<QueryAnswer, String> {
        let query = match self.parsed.entry(expression.to_owned()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                new.insert(StandingQuery::parse(expression).map_err(|why| why.to_string())?)
            }
        };
        let answer = self.engine.standing(query, at_ms, &QueryLimits::usual(), Deadline::never());
        QueryAnswer::from_output(answer.map_err(|why| why.to_string())?.output)
    }

    fn query_logs(
        &mut self,
        _: &RuleDefinition,
        expression: &str,
        at_ms: i64,
    ) -> Result<QueryAnswer, String> {
        self.logs.as_ref().ok_or(crate::log_rules::NO_LOGS)?.query(expression, at_ms)
    }

    fn record(&mut self, samples: Vec<RecordedSample>, at_ms: i64) -> Result<(), String> {
        for RecordedSample { labels, value } in samples {
            self.overlay.insert(labels, [Sample { at_ms, value }]);
        }
        Ok(())
    }

    fn recording_rules(&mut self) -> Option<&RecordingRules> {
        Some(&self.recording_rules)
    }
}

/// Returns one line for each item, each beginning with `title`.
fn listing<T>(title: &str, items: &[T], show: impl Fn(&T) -> String) -> String {
    let nothing = items.is_empty().then(|| "nothing".to_owned());
    let lines = items.iter().map(show).chain(nothing);
    lines.map(|line| format!("\n  {title:<8}  {line}")).collect::<Vec<_>>().concat()
}
