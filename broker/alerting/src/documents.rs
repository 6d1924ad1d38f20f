//! Rule files and routing as they are kept in the agreed state, where every broker finds them.
//!
//! ```text
//!  rules/NAME                     a rule file, as JSON
//!  routing                        alertmanager.yml with its templates, as JSON
//!  channels                       the added channels, as a routing. Until there is a file, they are under `routing`
//!  default-rules                  the changes to the default rules, as JSON
//!  prometheus                     `global` and `alerting` of prometheus.yml, as JSON
//!  seen/KIND/B                    a digest of the files that broker B has last read
//!  restored                       present from a restore until sending is resumed
//! ```
//!
//! Up to version 0.1.3, brokers also wrote `alert-forms`, `log-rules` and `rule-episodes`, which nothing reads.
//!
//! The last change wins. The digests tell a change from a mere restart, so a broker that comes back with its
//! old files does not undo what was loaded or applied meanwhile.

use super::files::{LocalFiles, NamedText, ROUTING_NAME, RoutingFiles};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::{EncodedCommand, RecordView, RecordWrite, documents};
use strobe_rules::default_rules::RuleAdjustments;

/// A copy of all documents, and the changes that have been made to it.
pub struct DocumentTable {
    revision: u64,
    records: BTreeMap<String, Vec<u8>>,
    changes: BTreeMap<String, Option<Vec<u8>>>,
}

/// A document, and where it came from.
#[derive(Serialize, Deserialize)]
pub struct StoredDocument<T> {
    pub(crate) content: T,
    pub stamp: DocumentStamp,
}

/// Who has stored a document, and when.
#[derive(Clone, Serialize, Deserialize)]
pub struct DocumentStamp {
    /// The broker from whose disk it was read. `None` if it was applied.
    pub broker: Option<u64>,
    pub(crate) author: String,
    pub(crate) changed_ms: i64,
}

/// Which of a broker's files replace what is agreed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReloadScope {
    /// Its rules, or its routing, if they differ from what it has read before.
    Changed,
    /// Only its rules, if they differ.
    ChangedRules,
    All,
}

impl DocumentTable {
    /// Copies the documents out of the replicated state.
    pub fn of(state: &AgreedState) -> Self {
        let copy =
            |RecordView { key, value }| (String::from_utf8_lossy(key).into(), value.to_vec());
        let records = documents::records(state).into_iter().map(copy).collect();
        Self { revision: documents::revision(state), records, changes: BTreeMap::new() }
    }

    /// Returns the stored rule files.
    pub fn rule_files(&self) -> Vec<StoredDocument<NamedText>> {
        let keys = self.records.keys().filter(|key| key.starts_with(RULES));
        keys.filter_map(|key| self.load(key)).collect()
    }

    pub(crate) fn rule_file(&self, name: &str) -> Option<StoredDocument<NamedText>> {
        self.load(&format!("{RULES}{name}"))
    }

    /// Returns the operator's `alertmanager.yml`.
    pub fn routing(&self) -> Option<StoredDocument<RoutingFiles>> {
        self.load::<RoutingFiles>(ROUTING)
            .filter(|stored| stored.content.config.name != ROUTING_NAME)
    }

    /// Returns the channels that users have added, if any.
    pub fn added_channels(&self) -> Option<StoredDocument<RoutingFiles>> {
        let mut stored =
            [ROUTING, CHANNELS].into_iter().filter_map(|key| self.load::<RoutingFiles>(key));
        stored.find(|stored| stored.content.config.name == ROUTING_NAME)
    }

    /// Returns what users have changed about the default rules.
    pub fn adjustments(&self) -> RuleAdjustments {
        self.load(ADJUSTMENTS).map(|stored| stored.content).unwrap_or_default()
    }

    pub(crate) fn prometheus(&self) -> Option<StoredDocument<NamedText>> {
        self.load(PROMETHEUS)
    }

    pub(crate) fn is_restored(&self) -> bool {
        self.records.contains_key(RESTORED)
    }

    /// Returns the text of each rule file, and which routing is in force.
    pub(crate) fn audited_state(&self) -> Value {
        let rules =
            self.rule_files().into_iter().map(|file| (file.content.name, file.content.text));

        // The routing holds passwords, which even a digest of its text would let somebody guess.
        let routing = self.routing().or_else(|| self.added_channels()).map(|StoredDocument { content, stamp }| {
            json!({ "file": content.config.name, "by": stamp.author, "changed_ms": stamp.changed_ms })
        });
        json!({ "rules": rules.collect::<Value>(), "routing": routing, "default_rules": self.adjustments(), "paused": self.is_restored() })
    }

    pub(crate) fn set_rule_file(
        &mut self,
        name: &str,
        text: Option<String>,
        stamp: &DocumentStamp,
    ) {
        let content = text.map(|text| NamedText { name: name.to_owned(), text });
        self.store(&format!("{RULES}{name}"), content, stamp);
    }

    pub(crate) fn set_routing(&mut self, files: Option<RoutingFiles>, stamp: &DocumentStamp) {
        self.store(ROUTING, files, stamp);
        self.keep_added_channels();
    }

    /// Without a file, they stay under `routing`.
    pub(crate) fn set_added_channels(
        &mut self,
        files: Option<RoutingFiles>,
        stamp: &DocumentStamp,
    ) {
        if self.routing().is_some() {
            return self.store(CHANNELS, files, stamp);
        }
        self.store(ROUTING, files, stamp);
        self.set(CHANNELS, None);
    }

    pub(crate) fn set_adjustments(&mut self, adjustments: RuleAdjustments, stamp: &DocumentStamp) {
        self.store(ADJUSTMENTS, Some(adjustments).filter(|all| !all.0.is_empty()), stamp);
    }

    /// Moves the added channels out of the way of a file that is about to be stored.
    fn keep_added_channels(&mut self) {
        if self.changes.contains_key(ROUTING)
            && let Some(added) = self.added_channels()
        {
            self.store(CHANNELS, Some(added.content), &added.stamp);
        }
    }

    pub(crate) fn set_restored(&mut self, is_restored: bool) {
        self.set(RESTORED, is_restored.then(Vec::new));
    }

    /// Replaces the documents that came from files by those of the broker in `stamp`.
    pub(crate) fn publish(
        &mut self,
        files: &LocalFiles,
        stamp: &DocumentStamp,
        scope: ReloadScope,
    ) {
        let broker = stamp.broker.unwrap_or_default();
        let rules = (!files.rules.is_empty()).then_some(&files.rules);
        if self.note_digest("rules", broker, rules) || scope == ReloadScope::All {
            // A broker without files takes back its own, and leaves those of the others alone.
            for old in self.rule_files() {
                if old.stamp.broker.is_some_and(|from| rules.is_some() || from == broker) {
                    self.set_rule_file(&old.content.name, None, stamp);
                }
            }
            for NamedText { name, text } in &files.rules {
                self.set_rule_file(name, Some(text.clone()), stamp);
            }
        }

        if scope != ReloadScope::ChangedRules {
            self.publish_single(ROUTING, files.routing.clone(), stamp, scope);
            self.keep_added_channels();
            self.publish_single(PROMETHEUS, files.prometheus.clone(), stamp, scope);
        }
    }

    fn publish_single<T: Serialize + DeserializeOwned + PartialEq>(
        &mut self,
        key: &str,
        content: Option<T>,
        stamp: &DocumentStamp,
        scope: ReloadScope,
    ) {
        if self.note_digest(key, stamp.broker.unwrap_or_default(), content.as_ref())
            || scope == ReloadScope::All
        {
            // A broker without such a file must not remove one that came from elsewhere.
            let is_own = self.load::<T>(key).is_some_and(|old| old.stamp.broker == stamp.broker);
            if content.is_some() || is_own {
                self.store(key, content, stamp);
            }
        }
    }

    pub(crate) fn is_changed(&self) -> bool {
        !self.changes.is_empty()
    }

    /// Returns the commands that make the changes, which are refused if another change has come first.
    pub(crate) fn into_commands(self) -> Vec<EncodedCommand> {
        let writes =
            self.changes.into_iter().map(|(key, value)| RecordWrite { key: key.into(), value });
        documents::change(self.revision, writes.collect())
    }

    /// Records what a broker has read. Returns whether that is news.
    fn note_digest(&mut self, what: &str, broker: u64, files: Option<&impl Serialize>) -> bool {
        let digest = files.map(|files| Sha256::digest(encode(files)).to_vec());
        let key = format!("seen/{what}/{broker}");

        // A new member that was set up like the others brings no change either.
        let is_news = match (self.records.get(&key), &digest) {
            (None, Some(digest)) => self.records.values().all(|other| other != digest),
            (before, digest) => before != digest.as_ref(),
        };
        self.set(&key, digest);
        is_news
    }

    fn store<T>(&mut self, key: &str, content: Option<T>, stamp: &DocumentStamp)
    where
        T: Serialize + DeserializeOwned + PartialEq,
    {
        // An unchanged document is not sent through the log again for the sake of a new time.
        let is_same = |old: StoredDocument<T>| {
            old.stamp.broker == stamp.broker && Some(&old.content) == content.as_ref()
        };
        if self.load(key).is_some_and(is_same) {
            // `publish` may have queued its removal just before.
            self.changes.remove(key);
            return;
        }
        self.set(
            key,
            content.map(|content| encode(&StoredDocument { content, stamp: stamp.clone() })),
        );
    }

    fn set(&mut self, key: &str, value: Option<Vec<u8>>) {
        if self.records.get(key) != value.as_ref() {
            self.changes.insert(key.to_owned(), value);
        }
    }

    fn load<T: DeserializeOwned>(&self, key: &str) -> Option<StoredDocument<T>> {
        // The parser's message is left out, since it may quote a secret.
        let document = serde_json::from_slice(self.records.get(key)?);
        document.inspect_err(|_| log::error!("the stored document {key:?} cannot be read")).ok()
    }
}

/// Returns whether a state has anybody to send notifications to.
pub fn has_audience(state: &AgreedState) -> bool {
    let table = DocumentTable::of(state);
    let has_alertmanagers = table
        .prometheus()
        .and_then(|it| it.content.parse_prometheus().ok())
        .is_some_and(|it| it.has_alertmanagers());
    table.routing().is_some() || table.added_channels().is_some() || has_alertmanagers
}

/// Pauses notifications after a restore. Returns whether the state has taken the mark.
pub fn mark_restored(state: &mut AgreedState) -> bool {
    let mut table = DocumentTable::of(state);
    table.set_restored(true);
    table.into_commands().iter().all(|part| state.run(part).is_ok())
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("documents hold only texts and integers")
}

const RULES: &str = "rules/";
const ROUTING: &str = "routing";
const CHANNELS: &str = "channels";
const ADJUSTMENTS: &str = "default-rules";
const PROMETHEUS: &str = "prometheus";
const RESTORED: &str = "restored";

#[cfg(test)]
mod tests {
    use super::*;
    use ReloadScope::{All, Changed};

    #[test]
    fn the_last_change_wins_and_a_restart_is_none() {
        let mut state = AgreedState::default();
        let mut publish = |broker, names: &str, scope| {
            let file = |name: char| NamedText { name: name.into(), text: String::new() };
            let files = LocalFiles {
                rules: names.chars().map(file).collect(),
                routing: None,
                prometheus: None,
            };
            let stamp =
                DocumentStamp { broker: Some(broker), author: String::new(), changed_ms: 0 };
            let mut table = DocumentTable::of(&state);
            table.publish(&files, &stamp, scope);
            assert!(table.into_commands().iter().all(|part| state.run(part).is_ok()));

            let stored = DocumentTable::of(&state).rule_files();
            stored.into_iter().map(|file| file.content.name).collect::<String>()
        };

        assert_eq!(publish(1, "ab", Changed), "ab");
        assert_eq!(publish(2, "", All), "ab", "a broker without files");
        assert_eq!(publish(2, "bc", Changed), "bc");
        assert_eq!(publish(1, "ab", Changed), "bc", "a restart with the old files");
        assert_eq!(publish(3, "ab", Changed), "bc", "a new member with the old files");
        assert_eq!(publish(1, "ab", All), "ab");
        assert_eq!(publish(1, "a", Changed), "a");
        assert_eq!(publish(1, "", Changed), "", "the flag is gone");
    }

    #[test]
    fn the_first_stored_form_stays_readable() {
        let json = r#"{"content":{"config":{"name":"/a.yml","text":"x"},"templates":[{"name":"/t","text":"y"}]},
            "stamp":{"broker":null,"author":"root","changed_ms":5}}"#;
        let mut table = DocumentTable::of(&AgreedState::default());
        table.records.insert("routing".to_owned(), json.into());
        assert_eq!(table.routing().unwrap().content.templates[0].text, "y");
    }
}
