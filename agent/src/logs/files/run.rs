//! The file input's thread: wait, read the clock, step.

use super::follower::{FileFollower, FollowerParts};
use super::mounts::{MOUNTINFO, read_mounts};
use super::state::TailClock;
use super::watcher::DirectoryWatcher;
use crate::clock::{monotonic_ns, wall_ns};
use crate::logs::config::FilesConfig;
use crate::logs::context::{LogContext, spawn};
use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token};
use nix::sys::resource::{Resource, getrlimit};
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd;
use std::thread::JoinHandle;
use std::time::Duration;

/// Starts following the configured files.
pub(crate) fn start(config: &FilesConfig, context: LogContext) -> io::Result<JoinHandle<()>> {
    let config = config.clone();
    spawn("strobe-files", move || {
        if let Err(error) = run(config, context) {
            log::error!("log files are no longer collected: {error}");
        }
    })
}

fn run(config: FilesConfig, context: LogContext) -> io::Result<()> {
    let LogContext { dir, mut poll, sender, counters } = context;

    // The kernel signals a change of the mount table as a priority event.
    let mountinfo = File::open(MOUNTINFO).ok();
    if let Some(file) = &mountinfo {
        poll.registry().register(&mut SourceFd(&file.as_raw_fd()), MOUNTS, Interest::PRIORITY)?;
    }
    let watcher = DirectoryWatcher::new();
    let inotify = watcher.descriptor();
    let parts = FollowerParts {
        dir: &dir,
        sender,
        counters,
        watcher,
        mounts: read_mounts(),
        open_files_max: open_files_max(),
    };
    let mut follower = FileFollower::new(config, parts, now())?;

    let mut events = Events::with_capacity(4);
    let mut is_listening = false;
    while !follower.producer.outbox.sender.is_stopping() {
        follower.step(now());
        follower.state.counters.board.answer(|| follower.state.source_statuses());

        let next = follower.next_step();
        if let Some(inotify) = inotify.filter(|_| next.is_on_event != is_listening) {
            is_listening = next.is_on_event;
            match is_listening {
                true => poll.registry().register(
                    &mut SourceFd(&inotify),
                    INOTIFY,
                    Interest::READABLE,
                )?,
                false => poll.registry().deregister(&mut SourceFd(&inotify))?,
            }
        }
        wait(&mut poll, &mut events, next.due_ms.saturating_sub(monotonic_ns() / 1_000_000))?;
        if events.iter().any(|event| event.token() == MOUNTS) {
            follower.set_mounts(read_mounts());
        }
    }

    loop {
        follower.begin_stop();
        if follower.producer.outbox.sender.is_settled() {
            break;
        }
        wait(&mut poll, &mut events, 100)?;
    }
    follower.finish();
    Ok(())
}

fn wait(poll: &mut Poll, events: &mut Events, timeout_ms: u64) -> io::Result<()> {
    match poll.poll(events, Some(Duration::from_millis(timeout_ms))) {
        Err(error) if error.kind() == ErrorKind::Interrupted => Ok(()),
        other => other,
    }
}

fn now() -> TailClock {
    TailClock { wall_ns: wall_ns(), monotonic_ms: monotonic_ns() / 1_000_000 }
}

fn open_files_max() -> usize {
    let limit = getrlimit(Resource::RLIMIT_NOFILE).map_or(1024, |(soft, _)| soft);
    usize::try_from(limit / 8).unwrap_or(usize::MAX).clamp(8, OPEN_FILES_MAX)
}

const INOTIFY: Token = Token(0);
const MOUNTS: Token = Token(1);
const OPEN_FILES_MAX: usize = 256;
