//! Stores the rule files of PrometheusRule objects in the replicated state. There they outlast a restart while the API
//! server is away, and every broker shows the same.

use crate::configuration::{DocumentSource, RuleDocument};
use crate::document_service::DocumentService;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use strobe_broker_scraping::kubernetes::rule_objects::{RuleSpecReader, WantedRuleFiles};
use strobe_formats::regex_budget::PatternCosts;
use strobe_rules::rule_file::{RuleConfinement, resource_pattern_costs, rule_file_of_resource};
use strobe_scrape::kubernetes::monitor::CONFINED_INTERVAL_MS_MIN;

/// Makes rule files of the objects that scraping watches.
#[derive(Debug)]
pub struct RuleObjectReader;

/// What was last compared.
#[derive(Default)]
pub(super) struct RuleObjectSync {
    wanted: Option<Arc<WantedRuleFiles>>,
    generation: u64,
}

/// A difference between the objects and the stored files.
struct FileChange<'a> {
    /// `NAMESPACE/NAME`.
    key: &'a str,
    /// `None` removes the file.
    text: Option<&'a str>,
}

impl RuleSpecReader for RuleObjectReader {
    fn pattern_costs(&self, spec: &Value) -> PatternCosts {
        resource_pattern_costs(spec)
    }

    fn rule_file(&self, spec: &Value, confined_to: Option<&str>) -> Result<String, String> {
        let confine =
            |namespace| RuleConfinement { namespace, interval_ms_min: CONFINED_INTERVAL_MS_MIN };
        rule_file_of_resource(spec, confined_to.map(confine)).map_err(|why| why.to_string())
    }
}

impl RuleObjectSync {
    /// Returns whether anything was stored or removed. Only the broker that does the alerting calls it.
    pub(super) fn sync(
        &mut self,
        wanted: Arc<WantedRuleFiles>,
        documents: &DocumentService,
    ) -> bool {
        let current = documents.current();
        let is_known = self.wanted.as_ref().is_some_and(|known| Arc::ptr_eq(known, &wanted));
        if is_known && self.generation == current.generation {
            return false;
        }

        // Each file is a change of its own, so one that is too large keeps no other out.
        let mut refusals = Vec::new();
        let mut has_changed = false;
        for FileChange { key, text } in differences(&wanted, &current.rule_files) {
            match documents.store_rule_object(&format!("{PREFIX}{key}"), text) {
                Ok(()) => has_changed = true,
                Err(why) if why.is_temporary() => return has_changed,
                Err(why) => {
                    let sentence = format!("PrometheusRule {key} is not loaded: {why}");
                    log::warn!("{sentence}");
                    refusals.push(sentence);
                }
            }
        }

        documents.set_refused_objects(refusals);
        *self = Self { wanted: Some(wanted), generation: current.generation };
        has_changed
    }
}

/// Removals come first, to make room.
fn differences<'a>(wanted: &'a WantedRuleFiles, stored: &'a [RuleDocument]) -> Vec<FileChange<'a>> {
    let stored = stored.iter().filter(|file| file.source == DocumentSource::Kubernetes);
    let stored: BTreeMap<&str, &str> =
        stored.filter_map(|file| Some((file.name.strip_prefix(PREFIX)?, &*file.text))).collect();

    let removed =
        stored.keys().filter(|key| wanted.lacks(key)).map(|key| FileChange { key, text: None });
    let valid = wanted.files.iter().filter_map(|(key, text)| Some((&**key, text.as_deref()?)));
    let changed = valid
        .filter(|(key, text)| stored.get(key) != Some(text))
        .map(|(key, text)| FileChange { key, text: Some(text) });
    removed.chain(changed).collect()
}

const PREFIX: &str = "kubernetes:";
