//! Tells the operator what the globs have found, and how far each file has been delivered.

use super::generation::{FilePresence, Generation, GenerationRole, UNKNOWN_END};
use super::state::TailState;
use crate::logs::source_status::SourceStatus;
use std::collections::BTreeMap;

impl TailState {
    pub(super) fn warn_of_unused_globs(&self) {
        for glob in self.unused_globs() {
            log::warn!("no log file matches {glob}: {UNUSED_ADVICE}");
        }
    }

    /// Lists the files, except rotated ones with nothing to report.
    pub(super) fn source_statuses(&self) -> Vec<SourceStatus> {
        let mut problems: BTreeMap<_, _> = self.problems.reasons().collect();
        let mut all = Vec::new();
        for generation in self.table.keys().map(|key| &self.table[key]) {
            let loss = generation.loss.map(|loss| loss.describe(&generation.filename));
            let error = problems.remove(&*generation.place.path).map(str::to_owned).or(loss);
            let status = status_of(generation, error.unwrap_or_default());
            let is_current =
                !generation.is_rotated && generation.run.presence == FilePresence::Present;
            if is_current || status.state == "behind" || !status.last_error.is_empty() {
                all.push(status);
            }
        }
        all.extend(
            problems.iter().map(|(path, why)| SourceStatus::new(path.display(), "skipped", why)),
        );
        all.extend(
            self.unused_globs().map(|glob| SourceStatus::new(glob, "no files", UNUSED_ADVICE)),
        );
        all
    }

    fn unused_globs(&self) -> impl Iterator<Item = &str> {
        let globs = self.globs.indexes().iter().map(|&index| self.globs.glob(index));
        let paths = || {
            let followed = self.table.keys().map(|key| &*self.table[key].filename);
            followed
                .chain(self.problems.reasons().map(|(path, _)| path))
                .chain(self.offers.keys().map(AsRef::as_ref))
        };
        globs
            .filter(move |glob| !paths().any(|path| glob.matches(path)))
            .map(|glob| glob.text.as_str())
    }
}

fn status_of(generation: &Generation, last_error: String) -> SourceStatus {
    let position = generation.committed.emitted;
    let state = match generation.role {
        GenerationRole::Copy => "copy",
        GenerationRole::Read if !generation.is_binary && position < generation.end => "behind",
        GenerationRole::Read if !generation.is_binary => "current",
        _ => "skipped",
    };
    let has_lag = matches!(state, "behind" | "current") && generation.end != UNKNOWN_END;
    SourceStatus {
        position: Some(position),
        lag: has_lag.then(|| generation.end.saturating_sub(position)),
        last_error,
        ..SourceStatus::new(generation.place.path.display(), state, "")
    }
}

const UNUSED_ADVICE: &str =
    "check the glob and the excludes; a file that appears later is collected";
