//! The rules in force, how their last evaluation went, and changes to those that were applied.

use super::document_service::{AlertDocuments, DocumentService, DocumentSource};
use super::rules::heap_release::HeapRelease;
use super::rules::outage_watch::OutageWatch;
use super::rules::rule_set::{LoadedRuleFile, RuleFileOrigin, RuleFileSource, RuleSet};
use std::collections::HashMap;
use std::sync::{Arc, Condvar, Mutex, PoisonError, Weak};
use std::time::Duration;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::system::threads::lock;
use strobe_formats::regex_budget::PatternCosts;
use strobe_rules::default_rules::{DEFAULT_RULES_NAME, heartbeat_rule_file};
use strobe_rules::rule_file::{RuleFile, RuleGroup};
use strobe_rules::rule_state::{RuleGroupState, RuleSettings};

/// Parses the agreed rule files, and keeps what the rule threads publish.
#[derive(Debug)]
pub struct RuleService {
    documents: Arc<DocumentService>,
    /// Held while files are parsed, so that each is parsed once.
    rule_set: Mutex<Arc<RuleSet>>,
    /// The file that is being saved, which need not be parsed again when it comes into force.
    checked: Mutex<Weak<LoadedRuleFile>>,
    pub(super) published: Mutex<PublishedRules>,
    /// Signalled when the rule threads have taken up a rule set.
    pub(super) loaded: Condvar,
    pub outages: Mutex<OutageWatch>,
}

/// What the rule threads show of their work. Empty at a broker that does not do the alerting.
#[derive(Clone, Debug, Default)]
pub(crate) struct PublishedRules {
    /// The generation of the rule set that `groups` come from. `None` until the alerts of a predecessor are restored.
    pub(crate) generation: Option<u64>,
    pub(crate) groups: HashMap<GroupName, Arc<GroupStatus>>,
    /// A sentence about alerts that routing has not taken.
    pub(crate) refusal: Option<String>,
}

/// Identifies a group.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct GroupName {
    file: String,
    name: String,
}

/// A group after its last round.
#[derive(Debug)]
pub(crate) struct GroupStatus {
    pub(crate) state: RuleGroupState,
    /// `None` before the first round.
    pub(crate) evaluated_ms: Option<i64>,
    pub(crate) duration: Duration,
    /// One for each rule, after the first round.
    pub(crate) rule_durations: Vec<Duration>,
    pub(crate) missed_rounds: i64,
    /// The sum of the clock's steps that its state has followed; `None` before the first round.
    pub(crate) stepped_ms: Option<i64>,
}

/// A rule file that is to be stored.
#[derive(Debug, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RuleFileUpload {
    name: String,
    yaml: String,
    /// Whether to refuse to replace a file of this name.
    #[serde(default)]
    create: bool,
}

impl RuleService {
    pub(crate) fn new(documents: Arc<DocumentService>, outages: OutageWatch) -> Self {
        Self {
            documents,
            rule_set: Mutex::default(),
            checked: Mutex::default(),
            published: Mutex::default(),
            loaded: Condvar::new(),
            outages: Mutex::new(outages),
        }
    }

    /// Returns the rules in force. After a change, this takes as long as parsing the changed files does.
    pub fn rule_set(&self) -> Arc<RuleSet> {
        let mut current = lock(&self.rule_set);
        let documents = self.documents.current();
        if current.generation != Some(documents.generation) {
            let settings = RuleSettings {
                external_url: documents.settings.external_url.clone(),
                external_labels: documents.settings.external_labels.clone(),
                ..RuleSettings::default()
            };
            let checked = lock(&self.checked).upgrade();
            *current = Arc::new(RuleSet {
                generation: Some(documents.generation),
                settings,
                default_interval_ms: documents.settings.evaluation_interval_ms,
                safeguards: safeguards(&documents, &current),
                ..RuleSet::load(file_texts(&documents), &current, checked.as_ref())
            });
        }
        Arc::clone(&current)
    }

    pub(crate) fn snapshot(&self) -> PublishedRules {
        lock(&self.published).clone()
    }

    /// Returns the state of the groups of `rule_set`. Until the rule threads have taken it up, they would seem to have
    /// no alerts, so this waits a moment.
    pub(crate) fn state_of(&self, rule_set: &RuleSet) -> Result<PublishedRules, ServiceError> {
        let is_behind = |published: &mut PublishedRules| published.generation < rule_set.generation;
        let waited = self.loaded.wait_timeout_while(lock(&self.published), LOAD_TIMEOUT, is_behind);
        let published = waited.unwrap_or_else(PoisonError::into_inner).0;
        if published.generation.is_none() {
            return Err(ServiceError::unavailable(RESTORING));
        }
        Ok(published.clone())
    }

    /// Refuses a file that takes the patterns of all saved files beyond their budget, or further beyond it.
    fn check_patterns(&self, file: &LoadedRuleFile) -> Result<(), ServiceError> {
        let mut after = file.parsed.pattern_costs();
        if after.bytes() == 0 {
            return Ok(());
        }
        let mut before = PatternCosts::default();
        for other in self.rule_set().files.iter().filter(|other| other.is_editable()) {
            let costs = other.parsed.pattern_costs();
            before.merge(&costs);
            if other.source.name != file.source.name {
                after.merge(&costs);
            }
        }
        match after.excess("all saved rules", PATTERN_BYTES_MAX) {
            Some(why) if after.bytes() > before.bytes() => Err(ServiceError::invalid(why)),
            _ => Ok(()),
        }
    }

    /// Checks a file and puts it in force. Returns it parsed.
    pub(crate) fn save(
        &self,
        upload: &RuleFileUpload,
        author: &str,
    ) -> Result<RuleFile, ServiceError> {
        let RuleFileUpload { name, yaml, create } = upload;
        check_name(name)?;
        let _release = HeapRelease::after_parsing(yaml);
        let source = RuleFileSource {
            name: name.clone(),
            text: yaml.as_str().into(),
            origin: RuleFileOrigin::Applied,
        };
        let file = Arc::new(LoadedRuleFile::parse(source, None));
        if let Some(why) = &file.error {
            return Err(ServiceError::invalid(why));
        }
        self.check_patterns(&file)?;
        *lock(&self.checked) = Arc::downgrade(&file);

        // The same text may come twice, from a client that has not heard the first answer.
        self.documents.edit_rule_file(name, author, |old| match old {
            Some(old) if *create && old != yaml => Err(ServiceError::refused(format!(
                "{name} already exists; edit it, or choose another name"
            ))),
            _ => Ok(Some(yaml.clone())),
        })?;

        // The rule set can take the parsed file over only while it is held here.
        self.rule_set();
        Ok(file.parsed.clone())
    }

    /// Replaces an applied file by what `edit` makes of its text, for Loki's ruler API. `None` stands for no file.
    pub(crate) fn edit_log_groups(
        &self,
        name: &str,
        author: &str,
        edit: impl Fn(Option<&str>) -> Result<Option<String>, ServiceError>,
    ) -> Result<(), ServiceError> {
        check_name(name)?;
        self.documents.edit_rule_file(name, author, |old| {
            let text = edit(old)?;
            let parsed = text.as_ref().map(|text| RuleFile::parse(name, text.as_bytes()));
            parsed.transpose().map_err(ServiceError::invalid)?;
            Ok(text)
        })
    }

    pub(crate) fn remove(&self, name: &str, author: &str) -> Result<(), ServiceError> {
        check_name(name)?;
        self.documents
            .edit_rule_file(name, author, |old| old.map(|_| None).ok_or_else(|| no_such_file(name)))
    }
}

impl PublishedRules {
    /// Returns the status of a group. One that the rule threads have not yet taken up has none of its own.
    pub(crate) fn status(&self, group: &RuleGroup) -> Arc<GroupStatus> {
        let found = self.groups.get(&GroupName::of(group)).filter(|status| status.is_of(group));
        found.cloned().unwrap_or_else(|| {
            GroupStatus::new(RuleGroupState::new(group.clone(), RuleSettings::default()))
        })
    }
}

impl GroupName {
    pub(crate) fn of(group: &RuleGroup) -> Self {
        Self { file: group.file.clone(), name: group.name.clone() }
    }
}

impl GroupStatus {
    pub(crate) fn new(state: RuleGroupState) -> Arc<Self> {
        let (duration, rule_durations) = (Duration::ZERO, Vec::new());
        Arc::new(Self {
            state,
            evaluated_ms: None,
            duration,
            rule_durations,
            missed_rounds: 0,
            stepped_ms: None,
        })
    }

    /// Returns whether this is the status of this very version of the group.
    pub(crate) fn is_of(&self, group: &RuleGroup) -> bool {
        // A file that has changed is parsed anew, and then shares no rule with its old version.
        self.state.group().rules.first().map(Arc::as_ptr) == group.rules.first().map(Arc::as_ptr)
    }
}

pub(crate) fn no_such_file(name: &str) -> ServiceError {
    ServiceError::not_found(format!("no rule file is named {name:?}; see `strobe rules list`"))
}

fn file_texts(documents: &AlertDocuments) -> Vec<RuleFileSource> {
    let settings = &documents.settings;
    let defaults = settings.default_rules.then(|| {
        built_in(
            DEFAULT_RULES_NAME,
            &documents.adjustments.default_rule_file(&settings.disabled_rules),
        )
    });
    let heartbeat = settings.heartbeat.then(|| built_in(HEARTBEAT_NAME, heartbeat_rule_file()));

    let stored = documents.rule_files.iter().map(|file| RuleFileSource {
        name: file.name.clone(),
        text: Arc::clone(&file.text),
        origin: match file.source {
            DocumentSource::Applied => RuleFileOrigin::Applied,
            DocumentSource::File | DocumentSource::Fleet | DocumentSource::Kubernetes => {
                RuleFileOrigin::Configured
            }
        },
    });
    stored.chain(defaults).chain(heartbeat).collect()
}

/// Returns the default rules that stay on while the others are off.
fn safeguards(documents: &AlertDocuments, previous: &RuleSet) -> Option<Arc<LoadedRuleFile>> {
    let settings = Some(&documents.settings).filter(|settings| !settings.default_rules)?;
    let source = built_in(
        DEFAULT_RULES_NAME,
        &documents.adjustments.safeguard_rule_file(&settings.disabled_rules),
    );

    // A file that is parsed again would have its groups start anew.
    let known = previous.safeguards.clone().filter(|file| file.source == source);
    Some(known.unwrap_or_else(|| Arc::new(LoadedRuleFile::parse(source, None))))
}

fn built_in(name: &str, text: &str) -> RuleFileSource {
    RuleFileSource { name: name.to_owned(), text: text.into(), origin: RuleFileOrigin::BuiltIn }
}

fn check_name(name: &str) -> Result<(), ServiceError> {
    if [DEFAULT_RULES_NAME, HEARTBEAT_NAME].contains(&name) {
        return Err(ServiceError::refused(format!(
            "{name:?} is built in; see `strobe rules disable`, or disable it with broker.alerts.default_rules, disabled_rules or heartbeat"
        )));
    }
    Ok(())
}

pub(super) const HEARTBEAT_NAME: &str = "heartbeat";

const PATTERN_BYTES_MAX: usize = 128 << 20;
const LOAD_TIMEOUT: Duration = Duration::from_secs(5);
const RESTORING: &str =
    "alerts are being restored after a restart or a failover; try again in a moment";
