//! Calls statfs(2) on worker threads, because on a dead mount it never returns.
//!
//! ```text
//!   sampler ── ask ──▶ queue ──▶ at most THREADS_MAX workers ── statfs ──▶ answer ──▶ sampler
//!            never waits                one call in flight a mount
//! ```
//!
//! A call that has not come back within [`DEADLINE_NS`] is *hung*: its mount is in quarantine and is
//! not asked again until the call returns. Mounts that are not trusted (network file systems, and
//! what hung before) never hold the last worker, so that a dead server cannot hide the root
//! file system. When the queue cannot move, its mounts are past their deadline and hung as well.
//! The lock is held for moments only, never during a call, and the sampler only tries it.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;
use strobe_wire::sync::lock;

/// How full a file system is.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct FilesystemSpace {
    pub(crate) size_bytes: u64,
    pub(crate) free_bytes: u64,
    pub(crate) available_bytes: u64,
    pub(crate) files: u64,
    pub(crate) files_free: u64,
}

/// What is known of a mount now.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum StatfsResult {
    /// Nothing yet.
    Pending,
    /// The call's result.
    Space(FilesystemSpace),
    /// The call failed, as it does on a mount that the agent may not read.
    Failed,
    /// The call failed because the mount has lost its server.
    Disconnected,
    /// The call has not returned in time.
    Hung,
}

/// A mount to ask about.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct StatfsTarget {
    pub(crate) path: PathBuf,
    /// Whether its type of file system answers from memory, without a server.
    pub(crate) trusted: bool,
}

/// The workers and their queue. Call [`Self::set_targets`] when the mounts change, [`Self::request_all`]
/// for each round, and then [`Self::answers`].
#[derive(Debug)]
pub(crate) struct StatfsPool {
    shared: Arc<StatfsShared>,
    call: fn(&Path) -> Result<FilesystemSpace, i32>,
    threads: usize,
}

#[derive(Debug)]
struct StatfsShared {
    state: Mutex<StatfsQueue>,
    asked: Condvar,
    answered: Condvar,
}

#[derive(Debug, Default)]
struct StatfsQueue {
    jobs: Vec<StatfsJob>,
    /// Workers waiting for something to do.
    idle: usize,
    /// Workers in a call on a mount that is not trusted.
    distrusted_running: usize,
    closed: bool,
}

#[derive(Debug)]
struct StatfsJob {
    path: Arc<Path>,
    trusted: bool,
    hung_before: bool,
    status: StatfsJobStatus,
    answer: StatfsResult,
}

/// A job that a worker has taken.
struct RunningCall {
    path: Arc<Path>,
    /// As it was when the job was taken, and counted in `distrusted_running`.
    distrusted: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum StatfsJobStatus {
    Idle,
    Queued { since_ns: u64 },
    Running { since_ns: u64 },
}

impl StatfsPool {
    /// Workers are started when there is something to ask.
    pub(crate) fn new(call: fn(&Path) -> Result<FilesystemSpace, i32>) -> Self {
        let shared = Arc::new(StatfsShared {
            state: Mutex::new(StatfsQueue::default()),
            asked: Condvar::new(),
            answered: Condvar::new(),
        });
        Self { shared, call, threads: 0 }
    }

    /// Replaces the set of mounts. Those that stay keep their answers.
    pub(crate) fn set_targets(&self, targets: &[StatfsTarget]) {
        let mut state = lock(&self.shared.state);

        // Several file systems may be mounted on one path; their jobs are interchangeable.
        let mut previous: HashMap<Arc<Path>, Vec<StatfsJob>> = HashMap::new();
        for job in state.jobs.drain(..) {
            previous.entry(Arc::clone(&job.path)).or_default().push(job);
        }

        for target in targets {
            let known = previous.get_mut(&*target.path).and_then(Vec::pop);
            let job = match known {
                Some(job) => job,
                None => StatfsJob {
                    path: target.path.as_path().into(),
                    trusted: target.trusted,
                    hung_before: false,
                    status: StatfsJobStatus::Idle,
                    answer: StatfsResult::Pending,
                },
            };
            state.jobs.push(job);
        }

        // A call in flight on a mount that went away still blocks its worker.
        let gone = previous.into_values().flatten();
        let running = gone.filter(|job| matches!(job.status, StatfsJobStatus::Running { .. }));
        state.jobs.extend(running);
    }

    /// Queues a call for every mount that has none queued or running.
    pub(crate) fn request_all(&mut self, now_ns: u64) {
        // The sampler must not wait for the lock. If it is taken, the last answers stand for this round.
        let Ok(mut state) = self.shared.state.try_lock() else { return };
        let mut queued = 0;
        for job in &mut state.jobs {
            if job.status == StatfsJobStatus::Idle {
                job.status = StatfsJobStatus::Queued { since_ns: now_ns };
            }
            queued += usize::from(matches!(job.status, StatfsJobStatus::Queued { .. }));
        }

        let idle = state.idle;
        drop(state);
        self.shared.asked.notify_all();

        // Another worker is started only when none is free, so a healthy host needs just one.
        if idle == 0 && 0 < queued && self.threads < THREADS_MAX {
            self.start_worker();
        }
    }

    /// Hands out the answers in the order of [`Self::set_targets`]. Returns false if a worker holds the
    /// lock at this moment.
    pub(crate) fn answers(&self, now_ns: u64, mut each: impl FnMut(usize, StatfsResult)) -> bool {
        let Ok(mut state) = self.shared.state.try_lock() else { return false };
        for (index, job) in state.jobs.iter_mut().enumerate() {
            each(index, job.result_at(now_ns));
        }
        true
    }

    /// Whether every mount has answered or is hung.
    pub(crate) fn is_settled(&self, now_ns: u64) -> bool {
        let Ok(mut state) = self.shared.state.try_lock() else { return false };
        state.is_settled(now_ns)
    }

    /// Waits for all answers. This is for `--once` and scrapes; a regular tick never waits.
    pub(crate) fn wait(&mut self, now_ns: u64, mut timeout: Duration) {
        let shared = Arc::clone(&self.shared);
        let unsettled = |state: &mut StatfsQueue| !state.is_settled(now_ns);
        while !timeout.is_zero() {
            let wait = timeout.min(WORKER_WAIT);
            let waited = shared.answered.wait_timeout_while(lock(&shared.state), wait, unsettled);
            let (state, outcome) = waited.unwrap_or_else(PoisonError::into_inner);
            if !outcome.timed_out() {
                return;
            }

            // There is no next round to start a worker for the mounts behind one that hangs.
            let is_queued = |job: &StatfsJob| matches!(job.status, StatfsJobStatus::Queued { .. });
            if state.idle == 0 && state.jobs.iter().any(is_queued) && self.threads < THREADS_MAX {
                self.start_worker();
            }
            timeout -= wait;
        }

        // A scrape has no timestamps, so an earlier answer would pass for the one that it has waited for.
        for job in &mut lock(&shared.state).jobs {
            if job.status != StatfsJobStatus::Idle && job.answer != StatfsResult::Hung {
                job.answer = StatfsResult::Pending;
            }
        }
    }

    /// Returns how many workers have been started.
    pub(crate) fn threads(&self) -> u64 {
        u64::try_from(self.threads).unwrap_or(u64::MAX)
    }

    fn start_worker(&mut self) {
        let (shared, call) = (Arc::clone(&self.shared), self.call);
        let name = format!("strobe-hazard-{}", self.threads);
        let worker = std::thread::Builder::new().name(name).stack_size(STACK_BYTES);
        if worker.spawn(move || run_worker(&shared, call)).is_ok() {
            self.threads += 1;
        }
    }
}

impl Drop for StatfsPool {
    /// Workers end when their call returns; nobody waits for them.
    fn drop(&mut self) {
        lock(&self.shared.state).closed = true;
        self.shared.asked.notify_all();
    }
}

impl StatfsQueue {
    fn is_settled(&mut self, now_ns: u64) -> bool {
        self.jobs.iter_mut().all(|job| {
            job.status == StatfsJobStatus::Idle || job.result_at(now_ns) == StatfsResult::Hung
        })
    }

    /// Takes the next job that a worker may run.
    fn take_next(&mut self) -> Option<RunningCall> {
        // The last worker is reserved for trusted mounts.
        let has_spare_worker = self.distrusted_running + 1 < THREADS_MAX;
        let mut queued = self.jobs.iter_mut();
        let job = queued.find(|job| {
            let is_allowed = has_spare_worker || !job.is_distrusted();
            is_allowed && matches!(job.status, StatfsJobStatus::Queued { .. })
        })?;
        let StatfsJobStatus::Queued { since_ns } = job.status else { return None };

        job.status = StatfsJobStatus::Running { since_ns };
        let distrusted = job.is_distrusted();
        let path = Arc::clone(&job.path);
        self.distrusted_running += usize::from(distrusted);
        Some(RunningCall { path, distrusted })
    }
}

impl StatfsJob {
    fn is_distrusted(&self) -> bool {
        !self.trusted || self.hung_before
    }

    /// Returns the last answer, or marks the job as hung once it is past its deadline.
    fn result_at(&mut self, now_ns: u64) -> StatfsResult {
        let (StatfsJobStatus::Queued { since_ns } | StatfsJobStatus::Running { since_ns }) =
            self.status
        else {
            return self.answer;
        };

        // Until the deadline, the previous round's answer stands.
        if now_ns.saturating_sub(since_ns) < DEADLINE_NS {
            return self.answer;
        }

        // A job that only waited in the queue is not to blame, and stays trusted.
        self.hung_before |= matches!(self.status, StatfsJobStatus::Running { .. });
        self.answer = StatfsResult::Hung;
        StatfsResult::Hung
    }
}

fn run_worker(shared: &StatfsShared, call: fn(&Path) -> Result<FilesystemSpace, i32>) {
    let mut state = lock(&shared.state);
    while !state.closed {
        let Some(RunningCall { path, distrusted }) = state.take_next() else {
            state.idle += 1;
            state = shared.asked.wait(state).unwrap_or_else(PoisonError::into_inner);
            state.idle -= 1;
            continue;
        };

        // The call may never return, so the lock must not be held during it.
        drop(state);
        let result = call(&path);
        state = lock(&shared.state);
        state.distrusted_running -= usize::from(distrusted);

        // The list may have changed meanwhile. Several jobs may have equal paths, so the pointer
        // identifies this one.
        if let Some(job) = state.jobs.iter_mut().find(|job| Arc::ptr_eq(&job.path, &path)) {
            job.status = StatfsJobStatus::Idle;

            // A mount is trusted again once a call on it returns in time.
            job.hung_before = job.answer == StatfsResult::Hung;
            job.answer = match result {
                Ok(space) => StatfsResult::Space(space),
                Err(
                    libc::ESTALE | libc::ENOTCONN | libc::EHOSTDOWN | libc::ETIMEDOUT | libc::EIO,
                ) => StatfsResult::Disconnected,
                Err(_) => StatfsResult::Failed,
            };
        }
        shared.answered.notify_all();
    }
}

/// Calls statfs(2). The error is its errno.
pub(crate) fn statfs_space(path: &Path) -> Result<FilesystemSpace, i32> {
    let found = nix::sys::statfs::statfs(path).map_err(|error| error as i32)?;
    let block = u64::try_from(found.block_size()).unwrap_or(0);
    Ok(FilesystemSpace {
        size_bytes: found.blocks().saturating_mul(block),
        free_bytes: found.blocks_free().saturating_mul(block),
        available_bytes: found.blocks_available().saturating_mul(block),
        files: found.files(),
        files_free: found.files_free(),
    })
}

const THREADS_MAX: usize = 4;
/// How long a caller that waits lets one call hold up the others.
const WORKER_WAIT: Duration = Duration::from_millis(100);
/// node_exporter's `--collector.filesystem.mount-timeout`.
const DEADLINE_NS: u64 = 5_000_000_000;
const STACK_BYTES: usize = 128 << 10;

#[cfg(test)]
#[expect(clippy::indexing_slicing, reason = "a test may panic")]
mod tests {
    use super::*;
    use std::sync::mpsc::{Receiver, Sender, channel};

    static GATE: Mutex<Option<(Sender<()>, Receiver<()>)>> = Mutex::new(None);

    fn call(path: &Path) -> Result<FilesystemSpace, i32> {
        if path.starts_with("/dead") {
            // Returns only when the test lets go of the gate.
            while GATE.lock().unwrap().is_some() {
                std::thread::yield_now();
            }
        }
        if path.starts_with("/bad") {
            Err(libc::EACCES)
        } else {
            Ok(FilesystemSpace { files: 7, ..FilesystemSpace::default() })
        }
    }

    fn answers(pool: &StatfsPool, now_ns: u64) -> Vec<StatfsResult> {
        let mut out = Vec::new();
        while !pool.answers(now_ns, |_, answer| out.push(answer)) {}
        out
    }

    /// Mounts can share a path, as `rootfs` lies below `/`. An unanswered one would hold the caller until its deadline.
    #[test]
    fn all_that_is_mounted_on_one_path_is_answered() {
        let mut pool = StatfsPool::new(call);
        let target = || StatfsTarget { path: "/srv".into(), trusted: true };
        pool.set_targets(&[target(), target(), target()]);
        pool.request_all(0);
        pool.wait(0, Duration::from_secs(10));
        let good = StatfsResult::Space(FilesystemSpace { files: 7, ..FilesystemSpace::default() });
        assert_eq!(answers(&pool, 1), [good; 3]);
        pool.set_targets(&[target(), target()]);
        assert_eq!(answers(&pool, 1), [good; 2]);
    }

    /// Six mounts of one dead server must not take all four workers from the root file system.
    #[test]
    fn dead_mounts_hide_nothing_and_come_back() {
        *GATE.lock().unwrap() = Some(channel());
        let mut pool = StatfsPool::new(call);
        let mut targets: Vec<_> = (0..6)
            .map(|n| StatfsTarget { path: format!("/dead/{n}").into(), trusted: false })
            .collect();
        targets.push(StatfsTarget { path: "/".into(), trusted: true });
        targets.push(StatfsTarget { path: "/bad".into(), trusted: true });
        pool.set_targets(&targets);
        let good = StatfsResult::Space(FilesystemSpace { files: 7, ..FilesystemSpace::default() });
        for round in 0.. {
            assert!(round < 5000, "the dead mounts hold every worker");
            pool.request_all(0);
            pool.wait(0, Duration::from_millis(1));
            if answers(&pool, 1)[6..] == [good, StatfsResult::Failed] {
                break;
            }
        }
        assert!(answers(&pool, 1)[..6].iter().all(|answer| *answer == StatfsResult::Pending));
        assert!(
            answers(&pool, DEADLINE_NS)[..6].iter().all(|answer| *answer == StatfsResult::Hung)
        );
        assert!(pool.threads <= THREADS_MAX);
        *GATE.lock().unwrap() = None;
        while answers(&pool, DEADLINE_NS)[..6].iter().any(|answer| *answer != good) {
            pool.request_all(DEADLINE_NS);
            pool.wait(DEADLINE_NS, Duration::from_millis(1));
        }
    }
}
