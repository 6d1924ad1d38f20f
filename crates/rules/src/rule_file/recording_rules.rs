//! Looks through recorded metrics at what they are made of.

use super::definition::{RuleDefinition, RuleKind};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// The recording rules of an installation, by the metric that they record.
#[derive(Debug, Default)]
pub struct RecordingRules {
    by_metric: HashMap<String, Vec<Arc<RuleDefinition>>>,
}

impl RecordingRules {
    /// Returns the recording rules that `rule` reads, directly or through others.
    pub(crate) fn inputs_of(&self, rule: &RuleDefinition) -> Vec<&RuleDefinition> {
        let mut unvisited = Vec::from_iter(&rule.facts.metrics);
        let (mut seen, mut inputs) = (HashSet::new(), Vec::new());
        while let Some(metric) = unvisited.pop() {
            // Recording rules may form a cycle.
            let recorders = self.by_metric.get(metric).filter(|_| seen.insert(metric));
            for recorder in recorders.into_iter().flatten() {
                unvisited.extend(&recorder.facts.metrics);
                inputs.push(&**recorder);
            }
        }
        inputs
    }
}

impl<'a> FromIterator<&'a Arc<RuleDefinition>> for RecordingRules {
    fn from_iter<I: IntoIterator<Item = &'a Arc<RuleDefinition>>>(rules: I) -> Self {
        let mut by_metric = HashMap::<_, Vec<_>>::new();
        for rule in rules.into_iter().filter(|rule| rule.kind == RuleKind::Recording) {
            by_metric.entry(rule.name.clone()).or_default().push(Arc::clone(rule));
        }
        Self { by_metric }
    }
}
