//! The file `log-patterns` in the state directory: what the miners know, and the patterns that are announced.
//!
//! It is JSON in a zstd frame with a checksum, and is encrypted if the directory is. Without it, services are learned
//! again, so a damaged file is reported and replaced.

use super::miners::{SERVICES_MAX, ServiceMiner};
use super::news::NewPattern;
use super::seen_labels::SeenLabels;
use super::state::AnalysisState;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use strobe_log_patterns::PatternMiner;
use strobe_log_store::LogStream;
use strobe_wire::logs::{LogLabel, LogLevel};
use strobe_wire::{at_rest, pki};

/// The file's contents.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SavedAnalysis {
    deletion_id: String,
    services: BTreeMap<String, SavedMiner>,
    announced: Vec<SavedNewPattern>,
}

#[derive(Debug, Serialize, Deserialize)]
struct SavedMiner {
    started_ms: i64,
    active_ms: i64,
    labels: SeenLabels,
    /// The miner's own versioned format, in base64.
    state: String,
}

#[derive(Debug, Serialize, Deserialize)]
struct SavedNewPattern {
    stream: BTreeMap<String, String>,
    text: String,
    level: u8,
    is_problem: bool,
    seen_ms: i64,
}

impl SavedAnalysis {
    pub(crate) fn of(state: &AnalysisState) -> Self {
        let services = state.miners.by_service.iter().map(|(service, known)| {
            let ServiceMiner { ref miner, started_ms, active_ms, ref labels } = *known;
            (
                service.clone(),
                SavedMiner {
                    started_ms,
                    active_ms,
                    labels: labels.clone(),
                    state: STANDARD.encode(miner.save()),
                },
            )
        });

        // The miners know the candidates already, so these would never be proposed again.
        let announced = state.news.announced.iter().chain(&state.news.candidates).map(|pattern| {
            SavedNewPattern {
                stream: pattern
                    .stream
                    .labels
                    .iter()
                    .map(|it| (it.name.clone(), it.value.clone()))
                    .collect(),
                text: pattern.text.clone(),
                level: pattern.level as u8,
                is_problem: pattern.is_problem,
                seen_ms: pattern.seen_ms,
            }
        });
        Self {
            deletion_id: state.deletion_id.clone(),
            services: services.collect(),
            announced: announced.collect(),
        }
    }

    /// Returns `None` if there is no file.
    pub(crate) fn read(dir: &Path) -> io::Result<Option<Self>> {
        let compressed = match at_rest::read(&dir.join(PATTERNS_FILE)) {
            Err(why) if why.kind() == ErrorKind::NotFound => return Ok(None),
            read => read?,
        };
        Ok(Some(serde_json::from_slice(&zstd::decode_all(compressed.as_slice())?)?))
    }

    pub(crate) fn write(&self, dir: &Path) -> io::Result<()> {
        let mut compressor = zstd::Encoder::new(Vec::new(), 1)?;
        compressor.include_checksum(true)?;
        serde_json::to_writer(&mut compressor, self)?;
        let compressed = compressor.finish()?;
        pki::write_private(dir, PATTERNS_FILE, &compressed).map_err(io::Error::other)
    }

    /// Returns the number of services whose miner could not be read.
    pub(crate) fn restore(self, state: &mut AnalysisState) -> usize {
        let mut unreadable = 0;
        for (service, saved) in self.services.into_iter().take(SERVICES_MAX) {
            let bytes = STANDARD.decode(saved.state).unwrap_or_default();
            let Ok(miner) = PatternMiner::load(state.miners.config, &bytes) else {
                unreadable += 1;
                continue;
            };
            let known = ServiceMiner {
                miner,
                started_ms: saved.started_ms,
                active_ms: saved.active_ms,
                labels: saved.labels,
            };
            state.miners.by_service.insert(service, known);
        }

        for SavedNewPattern { stream, text, level, is_problem, seen_ms } in self.announced {
            let labels = stream.into_iter().map(|(name, value)| LogLabel { name, value });
            let stream = Arc::new(LogStream::new(labels.collect()));
            state.news.announce(NewPattern {
                stream,
                text,
                level: LogLevel::from_flags(level),
                is_problem,
                seen_ms,
            });
        }
        state.deletion_id = self.deletion_id;
        unreadable
    }
}

/// The file with the learned patterns, in the state directory.
pub const PATTERNS_FILE: &str = "log-patterns";
