//! Reads `states.yml`.

use crate::rehearsal::test_store::MINUTE_MS;
use crate::yaml::{self, YamlNode};
use std::collections::BTreeMap;
use strobe_promql::SeriesLabels;

/// The states of the part that one default rule watches.
pub(super) struct RuleStates {
    pub(super) rule: String,
    pub(super) part: String,
    pub(super) healthy: PartState,
    pub(super) faulty: PartState,
    pub(super) worst: PartState,
    /// The state in a break of the fault.
    pub(super) paused: PartState,
    /// Only what the fault changes.
    pub(super) changes: PartState,
    pub(super) fires_within_ms: i64,
    pub(super) ends_within_ms: i64,
}

#[derive(Clone, Default)]
pub(super) struct PartState {
    pub(super) series: BTreeMap<SeriesLabels, SeriesCourse>,
    /// What the kernel logs once a minute.
    pub(super) line: Option<String>,
}

#[derive(Clone, Copy)]
pub(super) enum SeriesCourse {
    Constant(f64),
    PerSecond(f64),
    SecondsFromNow(f64),
    Absent,
}

impl RuleStates {
    pub(super) fn read_all() -> Vec<Self> {
        let file = yaml::parse("states.yml", include_bytes!("states.yml")).unwrap();
        let mut all = Vec::new();
        for part in file.entries().unwrap() {
            let read = |node: Option<&YamlNode>| PartState::read(node, &part.value);
            let healthy = read(part.value.field("healthy"));
            for entry in part.value.required("faults").unwrap().entries().unwrap() {
                let fault = &entry.value;
                let keys = ["state", "worst", "paused", "line", "fires_within", "ends_within"];
                fault.check_keys("a fault", &keys).unwrap();
                let duration_ms = |key| fault.optional(key, YamlNode::duration_ms).unwrap();

                let line = fault.optional("line", YamlNode::string).unwrap();
                let changes = PartState { line, ..read(fault.field("state")) };
                let faulty = healthy.with(&changes);
                all.push(Self {
                    rule: entry.name().to_owned(),
                    part: part.name().to_owned(),
                    worst: faulty.with(&read(fault.field("worst"))),
                    paused: healthy.with(&read(fault.field("paused"))),
                    healthy: healthy.clone(),
                    faulty,
                    changes,
                    fires_within_ms: duration_ms("fires_within").unwrap_or(30 * MINUTE_MS),
                    ends_within_ms: duration_ms("ends_within").unwrap_or(45 * MINUTE_MS),
                });
            }
        }
        all
    }
}

impl PartState {
    /// Returns this state with `changes` laid over it.
    pub(super) fn with(&self, changes: &Self) -> Self {
        let mut state = self.clone();
        state.series.extend(changes.series.clone());
        state.line = changes.line.clone().or(state.line);
        state
    }

    pub(super) fn read(values: Option<&YamlNode>, part: &YamlNode) -> Self {
        let shared = part.required("labels").unwrap().labels().unwrap();
        let entries = values.into_iter().flat_map(|values| values.entries().unwrap());
        let series = entries.map(|entry| {
            let own = strobe_promql::selector(entry.name()).unwrap().into_iter();
            let pairs = own.map(|matcher| (matcher.name, matcher.value)).chain(shared.0.clone());
            (SeriesLabels::from_pairs(pairs), SeriesCourse::parse(entry.value.text().unwrap()))
        });
        Self { series: series.collect(), line: None }
    }
}

impl SeriesCourse {
    fn parse(text: &str) -> Self {
        if text == "absent" {
            Self::Absent
        } else if let Some(rate) = text.strip_suffix("/s") {
            Self::PerSecond(rate.parse().unwrap())
        } else if let Some(seconds) = text.strip_prefix("now") {
            Self::SecondsFromNow(seconds.parse().unwrap())
        } else {
            Self::Constant(text.parse().unwrap())
        }
    }
}
