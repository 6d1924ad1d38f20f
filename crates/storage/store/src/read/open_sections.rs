//! Lists the sections of a host that have stopped before an interruption, but have no stale marker in this store.
//!
//! The question and the answer go between brokers as JSON. [`super::ended_series`] asks, and judges the answers.

use crate::Store;
use crate::names::SectionSchema;
use crate::write::head::SourceState;
use crate::write::section::SectionPhase;
use crate::write::stale_markers::{LOOKBACK_MS, is_occasional};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What the asker wants to know of one host.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct HostQuestion {
    pub(super) host: u128,
    /// Sections with a row from this time on have not stopped.
    pub(super) at_ms: i64,
    /// The sections that the asker needs not hear of, by schema id. A bitmap limits that to some of the columns.
    pub(super) covered: BTreeMap<u64, Option<Vec<u8>>>,
}

/// What one store has of a host.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct HostSections {
    /// Whether it has rows from the interruption on.
    pub(super) has_later_rows: bool,
    pub(super) open: Vec<OpenSection>,
}

/// A section that no marker has ended.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct OpenSection {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) last_ms: i64,
    /// The time between its last two rows, or 0 if that is unknown.
    pub(super) step_ms: u32,
    /// The metric and the labels of each column that had a value in its last row, and is not covered.
    pub(super) series: Vec<(String, Vec<(String, String)>)>,
}

/// The state of one of an agent's periodic sections, active or idle.
#[derive(Debug)]
pub(super) struct AgentSection {
    pub(super) id: u64,
    pub(super) schema: SectionSchema,
    /// The time of its last row or marker.
    pub(super) last_ms: i64,
    pub(super) has_ended: bool,
    /// The columns with a value in its last row, or `None` if that is unknown.
    pub(super) valid: Option<Vec<u8>>,
    step_ms: u32,
}

impl Store {
    /// Answers the question of another broker's search for ended series. A long answer leaves out the last hosts.
    ///
    /// # Errors
    /// The question is malformed.
    pub fn answer_end_search(&self, question: &str) -> Result<Vec<u8>, serde_json::Error> {
        let mut series_count = 0;
        let mut answers = Vec::new();
        for host in serde_json::from_str::<Vec<HostQuestion>>(question)? {
            if series_count >= ANSWER_SERIES_MAX {
                break;
            }
            let sections = self.open_sections(&host);
            series_count += sections.open.iter().map(|open| open.series.len()).sum::<usize>();
            answers.push(sections);
        }
        serde_json::to_vec(&answers)
    }

    pub(super) fn open_sections(&self, question: &HostQuestion) -> HostSections {
        let mut found = HostSections::default();
        let since_ms = question.at_ms.saturating_sub(LOOKBACK_MS);
        for section in self.agent_sections(question.host, since_ms) {
            if section.has_ended {
                continue;
            }
            if section.last_ms >= question.at_ms {
                found.has_later_rows = true;
                continue;
            }

            let covered = match (question.covered.get(&section.id), &section.valid) {
                (None, _) => &[][..],
                (Some(Some(covered)), Some(_)) => covered,
                // Without a bitmap, columns that never had a value could not be told from those that have ended.
                (Some(None), _) | (Some(Some(_)), None) => continue,
            };
            let columns = section.valid_columns().filter(|column| !has_bit(covered, *column));
            let names = columns.map(|column| section.schema.name(column).to_name());
            let series: Vec<_> = names.map(|series| (series.name, series.labels.0)).collect();
            if !series.is_empty() {
                let AgentSection { id, last_ms, step_ms, .. } = section;
                let name = section.schema.section().to_owned();
                found.open.push(OpenSection { id, name, last_ms, step_ms, series });
            }
        }
        found
    }

    /// Returns the host's sections that have a row or a marker from `since_ms` on.
    pub(super) fn agent_sections(&self, host: u128, since_ms: i64) -> Vec<AgentSection> {
        let Some(source) = self.shared.known_source(host) else { return Vec::new() };
        let state = source.read();
        let mut sections = active_sections(&state, since_ms);
        let idle = state.idle.iter().map(|(id, section)| (*id, *section));
        let idle: Vec<_> = idle
            .filter(|(_, section)| !section.is_remote && section.span.end_ms >= since_ms)
            .collect();

        // Idle schemas are read from the disk, which must not block the writer.
        drop(state);
        for (id, section) in idle {
            // The catalog logs a schema that it cannot read, and queries do not find its series either.
            let Some(schema) = self.shared.schemas.get(id) else { continue };
            sections.push(AgentSection {
                id,
                schema: SectionSchema::Plain(schema),
                last_ms: section.span.end_ms,
                has_ended: section.phase == SectionPhase::Ended,
                valid: None,
                step_ms: 0,
            });
        }
        sections.retain(|section| !is_occasional(section.schema.section()));
        sections
    }
}

impl AgentSection {
    /// Returns the columns that had a value in its last row, or all if that is unknown.
    pub(super) fn valid_columns(&self) -> impl Iterator<Item = usize> {
        let all = 0..self.schema.width();
        all.filter(|column| self.valid.as_ref().is_none_or(|valid| has_bit(valid, *column)))
    }
}

fn active_sections(state: &SourceState, since_ms: i64) -> Vec<AgentSection> {
    let all = state.sections.iter();
    let recent = all.filter(|(_, section)| !section.is_remote() && section.span.end_ms >= since_ms);
    recent
        .map(|(id, section)| AgentSection {
            id: *id,
            schema: section.schema.clone(),
            last_ms: section.span.end_ms,
            has_ended: section.phase == SectionPhase::Ended,
            valid: (!section.last_valid.is_empty()).then(|| section.last_valid.clone()),
            step_ms: section.step_ms,
        })
        .collect()
}

fn has_bit(bitmap: &[u8], index: usize) -> bool {
    bitmap.get(index / 8).is_some_and(|bits| bits >> (index % 8) & 1 == 1)
}

/// About a megabyte.
const ANSWER_SERIES_MAX: usize = 10_000;
