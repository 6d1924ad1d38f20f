//! Selects entries of the audit log, and merges the pages of several brokers into one.

use super::record::AuditRecord;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What is asked of one broker's log. Texts are in lower case, and an empty one matches everything.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(default)]
pub(crate) struct AuditSearch {
    pub(crate) who: String,
    /// The beginning of `what`.
    pub(crate) what: String,
    /// A part of any field.
    pub(crate) text: String,
    pub(crate) only_failed: bool,
    pub(crate) since_ms: Option<i64>,
    pub(crate) until_ms: Option<i64>,
    /// The entry from which to read backwards.
    pub(crate) number_max: Option<u64>,
    pub(crate) limit: usize,
}

/// What one broker has found, newest first.
#[derive(Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub(crate) struct AuditPage {
    pub(crate) records: Vec<AuditRecord>,
    /// The number of the next entry that matches, or 0 if there is none.
    pub(crate) rest: u64,
    /// How many entries the search could not go on to, because they were removed.
    pub(crate) removed: u64,
    /// How many lines were unreadable or out of place.
    pub(crate) damaged: u64,
}

/// What all brokers have found, newest first.
#[derive(Debug, Default)]
pub(crate) struct MergedAuditPage {
    pub(crate) entries: Vec<ListedAuditEntry>,
    /// For each broker that has more, the number of its next entry.
    pub(crate) next: BTreeMap<u64, u64>,
    pub(crate) warnings: Vec<String>,
}

/// An entry of the audit log, with the broker that recorded it.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct ListedAuditEntry {
    pub broker: u64,
    #[serde(flatten)]
    pub record: AuditRecord,
    pub failed: bool,
}

impl AuditSearch {
    pub(super) fn matches(&self, record: &AuditRecord) -> bool {
        let has_text = |text: &str| text.to_lowercase().contains(&self.text);
        let texts = [&record.who, &record.what, &record.on, &record.outcome].into_iter();
        let mut texts = texts.chain(&record.from).chain(&record.via).chain(&record.role);
        let mut states = record.before.iter().chain(&record.after);

        // The cheap conditions come first, since a search may pass over the whole log.
        self.since_ms.is_none_or(|since_ms| since_ms <= record.at_ms)
            && self.until_ms.is_none_or(|until_ms| record.at_ms <= until_ms)
            && (!self.only_failed || record.has_failed())
            && record.what.starts_with(&self.what)
            && (self.who.is_empty() || record.who.to_lowercase() == self.who)
            && (texts.any(|text| has_text(text)) || states.any(|it| has_text(&it.to_string())))
    }
}

impl MergedAuditPage {
    /// Takes the newest entries of the brokers' pages. Each broker's stay in order, whatever its clock did.
    pub(crate) fn of(mut pages: BTreeMap<u64, AuditPage>, limit: usize) -> Self {
        let (mut merged, mut bytes) = (Self::default(), 0);
        pages.values_mut().for_each(|page| page.records.reverse());

        while merged.entries.len() < limit && bytes < PAGE_BYTES_MAX {
            let newest = pages.iter_mut().max_by_key(|(_, page)| Some(page.records.last()?.at_ms));
            let Some((&broker, page)) = newest else { break };
            let Some(record) = page.records.pop() else { break };
            bytes += serde_json::to_vec(&record).map_or(0, |line| line.len());
            merged.entries.push(ListedAuditEntry { broker, failed: record.has_failed(), record });

            // What this broker has not sent yet may be newer than what is left of the others.
            if page.records.is_empty() && page.rest != 0 {
                break;
            }
        }

        for (broker, AuditPage { records, rest, removed, damaged }) in pages {
            let next = records.last().map_or(rest, |record| record.n);
            merged.next.extend((next != 0).then_some((broker, next)));
            if next == 0 && removed != 0 {
                merged.warnings.push(format!(
                    "broker {broker} has removed its {removed} oldest entries (broker.audit_size)"
                ));
            }
            if damaged != 0 {
                merged.warnings.push(format!(
                    "the log of broker {broker} is damaged; run `strobe audit --verify` there"
                ));
            }
        }
        merged
    }
}

/// Half of what a message between brokers holds.
pub(super) const PAGE_BYTES_MAX: usize = 8 << 20;
