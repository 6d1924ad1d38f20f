//! Paths that cannot be collected. Each is logged once, however often it is tried.

use super::access::remedy_for_denial;
use super::file_system::FileSystem;
use crate::logs::counters::LogCounters;
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct ProblemList {
    problems: BTreeMap<PathBuf, PathProblem>,
    logged_count: usize,
    counters: Arc<LogCounters>,
}

#[derive(Debug)]
struct PathProblem {
    kind: ProblemKind,
    is_logged: bool,
    why: String,
    /// It has occurred since the last [`ProblemList::sweep`].
    is_recent: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ProblemKind {
    /// A call on a file failed. It is tried again.
    File,
    /// A call on a directory or a link failed. It is tried again.
    Directory,
    /// It is not a log that can be read, such as a FIFO or a binary file.
    Skipped,
}

impl ProblemList {
    pub(super) fn new(counters: Arc<LogCounters>) -> Self {
        Self { problems: BTreeMap::new(), logged_count: 0, counters }
    }

    pub(super) fn report_error(&mut self, path: &Path, kind: ProblemKind, error: &io::Error) {
        // logrotate creates a file before it sets its owner, so a single denial means nothing.
        let is_denied = error.kind() == ErrorKind::PermissionDenied;
        if is_denied && !self.problems.contains_key(path) {
            self.record(path, kind).into_iter().for_each(|problem| problem.why = error.to_string());
            return;
        }

        // The package with `strobe up` has no doctor, so the warning itself says what helps. The file system has just
        // answered, so it can be called directly.
        let is_new = self.problems.get(path).is_some_and(|problem| !problem.is_logged);
        let why = match is_denied && is_new && self.logged_count < LOGGED_MAX {
            true => format!("{error}; {}", remedy_for_denial(&mut FileSystem::default(), path)),
            false => error.to_string(),
        };
        self.report(path, kind, &why);
    }

    pub(super) fn report(&mut self, path: &Path, kind: ProblemKind, why: &str) {
        let Some(problem) = self.record(path, kind) else { return };
        if std::mem::replace(&mut problem.is_logged, true) {
            return;
        }
        why.clone_into(&mut problem.why);
        if kind != ProblemKind::Skipped {
            self.counters.errors.add(1);
        }

        self.logged_count += 1;
        if self.logged_count <= LOGGED_MAX {
            log::warn!("cannot collect logs from {}: {why}", path.display());
        }
        if self.logged_count == LOGGED_MAX {
            log::warn!("more log files cannot be collected; `strobe-agent doctor` lists them");
        }
    }

    /// Records that a call on a file has succeeded.
    pub(super) fn clear(&mut self, path: &Path) {
        if self.problems.get(path).is_some_and(|problem| problem.kind == ProblemKind::File) {
            self.problems.remove(path);
            self.counters.skipped_sources.set(self.problems.len() as u64);
        }
    }

    pub(super) fn contains(&self, path: &Path) -> bool {
        self.problems.contains_key(path)
    }

    pub(super) fn reasons(&self) -> impl Iterator<Item = (&Path, &str)> {
        self.problems.iter().map(|(path, problem)| (path.as_path(), problem.why.as_str()))
    }

    pub(super) fn paths(&self, kind: ProblemKind) -> impl Iterator<Item = &Path> {
        let of_kind = self.problems.iter().filter(move |(_, problem)| problem.kind == kind);
        of_kind.map(|(path, _)| path.as_path())
    }

    /// Begins an attempt in which every problem of this kind that still exists will occur again.
    pub(super) fn begin_retry(&mut self, kind: ProblemKind) {
        let of_kind = self.problems.values_mut().filter(|problem| problem.kind == kind);
        of_kind.for_each(|problem| problem.is_recent = false);
    }

    /// Forgets the problems that have not occurred again.
    pub(super) fn sweep(&mut self) {
        self.problems.retain(|_, problem| problem.is_recent);
        self.counters.skipped_sources.set(self.problems.len() as u64);
        if self.problems.is_empty() {
            self.logged_count = 0;
        }
    }

    fn record(&mut self, path: &Path, kind: ProblemKind) -> Option<&mut PathProblem> {
        if !self.problems.contains_key(path) && self.problems.len() < PROBLEMS_MAX {
            self.problems.insert(
                path.to_owned(),
                PathProblem { kind, is_logged: false, why: String::new(), is_recent: true },
            );
            self.counters.skipped_sources.set(self.problems.len() as u64);
        }
        let problem = self.problems.get_mut(path)?;
        problem.kind = kind;
        problem.is_recent = true;
        Some(problem)
    }
}

const LOGGED_MAX: usize = 100;
/// Paths beyond this are tried again only by the periodic scan.
const PROBLEMS_MAX: usize = 20_000;
