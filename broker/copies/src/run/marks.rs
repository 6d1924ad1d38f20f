//! Asks the other brokers what they have [witnessed](crate::witness), and keeps them up to date.

use crate::service::{CopyService, wal_ends};
use crate::witness::{MARKS_PATH, MarkReport};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Instant;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_broker_base::system::threads::lock;
use strobe_copies::RunMark;

/// What the thread that reports has done last.
pub(super) struct MarkReporter {
    reported: Option<RunMark>,
    reported_at: Instant,
    saved: BTreeMap<u64, RunMark>,
    saved_at: Instant,
    /// Whether the last save has failed, and has been logged.
    is_failing: bool,
}

impl CopyService {
    /// Returns what each member that has answered knew of this broker.
    pub(crate) fn exchange_marks(&self, mark: Option<RunMark>) -> BTreeMap<u64, Option<RunMark>> {
        let view = self.view();
        let body =
            serde_json::to_vec(&MarkReport { broker: view.me, mark }).expect("it has no map");
        let members = self.parts.peers.members().into_keys().filter(|id| view.is_up(*id));

        let asked_at = monotonic();
        let is_awaited = |_| elapsed_ms(asked_at) < WAIT_MS_MAX && !self.is_stopping();
        let answers = self.parts.peers.ask_each(
            MARKS_PATH,
            members.map(|id| (id, body.clone())),
            || {},
            is_awaited,
        );

        // An earlier version has no such route, and knows nothing.
        let answers = answers
            .into_iter()
            .filter_map(|(id, answer)| Some((id, answer.filter(|it| it.status < 500)?)));
        answers.map(|(id, answer)| (id, serde_json::from_slice(&answer.body).ok())).collect()
    }
}

impl MarkReporter {
    pub(super) fn new() -> Self {
        Self {
            reported: None,
            reported_at: monotonic(),
            saved: BTreeMap::new(),
            saved_at: monotonic(),
            is_failing: false,
        }
    }

    pub(super) fn turn(&mut self, service: &CopyService) {
        let mark = service
            .witness
            .own_run
            .get()
            .map(|&run| RunMark { run, ends: wal_ends(&service.parts) });
        if mark.is_some()
            && elapsed_ms(self.reported_at)
                >= if mark == self.reported { REPEAT_EVERY_MS } else { REPORT_EVERY_MS }
        {
            self.reported_at = monotonic();
            service.exchange_marks(mark);
            self.reported = mark;
        }

        // A mark that is lost or old only proves less, so the file is not synced.
        if elapsed_ms(self.saved_at) >= REPEAT_EVERY_MS {
            self.saved_at = monotonic();
            let seen = lock(&service.witness.seen).clone();
            if seen != self.saved {
                self.save(&service.witness.path, seen);
            }
        }
    }

    /// After a failure the marks still differ from those that are saved, so the next turn tries again.
    fn save(&mut self, path: &Path, seen: BTreeMap<u64, RunMark>) {
        let written = fs::write(path, serde_json::to_vec(&seen).expect("its keys are numbers"));
        match &written {
            Ok(()) => self.saved = seen,
            Err(_) if self.is_failing => {}
            Err(error) => log::warn!("cannot write {}: {error}; trying again", path.display()),
        }
        self.is_failing = written.is_err();
    }
}

const REPORT_EVERY_MS: u64 = 300;
/// For a member that was away.
const REPEAT_EVERY_MS: u64 = 10_000;
const WAIT_MS_MAX: u64 = 1_000;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_test_support::TestDir;

    #[test]
    fn marks_count_as_saved_only_when_they_are() {
        let dir = TestDir::in_memory("witness-marks");
        let seen = BTreeMap::from([(2, RunMark { run: 7, ends: Default::default() })]);
        let mut reporter = MarkReporter::new();
        reporter.save(&dir.join("missing/witness"), seen.clone());
        assert!(reporter.saved.is_empty());
        reporter.save(&dir.join("witness"), seen.clone());
        assert_eq!(reporter.saved, seen);
    }
}
