//! Keeps the rule files of PrometheusRule objects current. The broker that does the alerting stores them.

use super::settings::{KubeSettings, NamespaceTrust};
use super::watch::{ResourceWatch, WatchedResource, spec_of};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use strobe_broker_base::system::threads::lock;
use strobe_formats::regex_budget::PatternCosts;
use strobe_scrape::kubernetes::object::KubeObject;

/// The objects of all namespaces.
pub(crate) struct RuleObjects {
    sources: Vec<RuleSource>,
    reader: &'static dyn RuleSpecReader,
}

/// Reads the `spec` of an object. Alerting provides it, since scraping knows nothing of rules.
pub trait RuleSpecReader: Sync {
    /// Returns what the regular expressions of its rules cost.
    fn pattern_costs(&self, spec: &Value) -> PatternCosts;

    /// Returns its rule file, whose rules see only the namespace `confined_to`, if that is given.
    ///
    /// # Errors
    /// A sentence on why the object gives none.
    fn rule_file(&self, spec: &Value, confined_to: Option<&str>) -> Result<String, String>;
}

/// The rule files that should be stored.
#[derive(PartialEq, Eq, Debug, Default)]
pub struct WantedRuleFiles {
    /// By `NAMESPACE/NAME`. `None` stands for an object with a fault, whose last valid version stays in force.
    pub files: BTreeMap<Box<str>, Option<Arc<str>>>,
    /// The namespaces that could not be listed yet. Their stored files stay.
    unlisted: BTreeSet<String>,
}

struct RuleSource {
    namespace: String,
    trust: NamespaceTrust,
    pattern_bytes_max: usize,
    watch: Arc<ResourceWatch>,
    translated: BTreeMap<Box<str>, TranslatedRules>,
}

struct TranslatedRules {
    object: Arc<KubeObject>,
    text: Result<Arc<str>, String>,
    /// Those of the version in force, which is an earlier one if `text` is an error.
    patterns: PatternCosts,
}

impl RuleObjects {
    /// Starts the watches.
    pub(crate) fn start(settings: &KubeSettings, reader: &'static dyn RuleSpecReader) -> Self {
        let source = |(namespace, trust): (&String, &NamespaceTrust)| RuleSource {
            watch: ResourceWatch::shared(WatchedResource::definitions(
                settings.server(),
                namespace,
                "prometheusrules",
            )),
            namespace: namespace.clone(),
            trust: *trust,
            pattern_bytes_max: settings.pattern_bytes_max(*trust),
            translated: BTreeMap::new(),
        };
        Self { sources: settings.namespaces.iter().map(source).collect(), reader }
    }

    /// Translates the objects that have changed. Adds a sentence to `problems` for each that is not in force.
    pub(crate) fn update(&mut self, problems: &mut Vec<String>) -> WantedRuleFiles {
        let mut wanted = WantedRuleFiles::default();
        for source in &mut self.sources {
            let namespace = source.namespace.clone();
            let state = lock(&source.watch.state);
            if let Some(why) = state.error.as_ref().filter(|_| !state.is_absent) {
                problems.push(format!(
                    "cannot watch the PrometheusRules of {namespace}, so the last ones stay: {why}"
                ));
            }
            if state.revision == 0 && !state.is_absent {
                wanted.unlisted.insert(namespace);
            }
            let objects = state.objects.clone();
            drop(state);

            source.translate(&objects, self.reader);
            source.add_files(&mut wanted, problems);
        }
        wanted
    }
}

impl WantedRuleFiles {
    /// Returns whether the object of a stored file is known to be gone.
    pub fn lacks(&self, key: &str) -> bool {
        let namespace = key.split_once('/').unwrap_or_default().0;
        !self.files.contains_key(key) && !self.unlisted.contains(namespace)
    }
}

impl RuleSource {
    fn translate(
        &mut self,
        objects: &BTreeMap<Box<str>, Arc<KubeObject>>,
        reader: &dyn RuleSpecReader,
    ) {
        let confinement = (self.trust == NamespaceTrust::Confined).then_some(&*self.namespace);
        let is_current = |known: &TranslatedRules, object| Arc::ptr_eq(&known.object, object);
        let has_changed = self.translated.len() != objects.len()
            || !self
                .translated
                .values()
                .zip(objects.values())
                .all(|(known, object)| is_current(known, object));
        if !has_changed {
            return;
        }
        self.translated.retain(|key, _| objects.contains_key(key));

        // An object that was refused gets another chance, since the change may have made room for it.
        for (key, object) in objects {
            if self
                .translated
                .get(key)
                .is_some_and(|known| is_current(known, object) && known.text.is_ok())
            {
                continue;
            }
            let before = self.translated.remove(key);
            let spec = spec_of(object);
            let mut patterns = PatternCosts::default();
            let mut total = PatternCosts::default();
            if confinement.is_some() {
                patterns = reader.pattern_costs(&spec);
                total.merge(&patterns);
                self.translated.values().for_each(|other| total.merge(&other.patterns));
            }

            let text = match total.excess("this namespace's rules", self.pattern_bytes_max) {
                Some(why) => Err(why),
                None => reader.rule_file(&spec, confinement),
            };
            if text.is_err() {
                patterns = before.map(|before| before.patterns).unwrap_or_default();
            }
            let (object, text) = (Arc::clone(object), text.map(Arc::from));
            self.translated.insert(key.clone(), TranslatedRules { object, text, patterns });
        }
    }

    fn add_files(&self, wanted: &mut WantedRuleFiles, problems: &mut Vec<String>) {
        // All rule files share one limit, of which a confined namespace may take only a part.
        let mut room_bytes =
            if self.trust == NamespaceTrust::Trusted { usize::MAX } else { CONFINED_BYTES_MAX };
        for (key, TranslatedRules { text, .. }) in &self.translated {
            let text = text.clone().and_then(|text| {
                let too_large = || {
                    format!("the rules of this namespace exceed {} KiB", CONFINED_BYTES_MAX >> 10)
                };
                room_bytes = room_bytes.checked_sub(text.len()).ok_or_else(too_large)?;
                Ok(text)
            });
            if let Err(why) = &text {
                problems.push(format!(
                    "PrometheusRule {key}: not loaded, and any earlier version stays: {why}"
                ));
            }
            wanted.files.insert(key.clone(), text.ok());
        }
    }
}

const CONFINED_BYTES_MAX: usize = 256 << 10;
