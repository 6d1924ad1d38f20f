//! A follower, its queue, and a broker that stores each position once.

use crate::clock::wall_ns;
use crate::config::KEYS;
use crate::logs::config::LogsConfig;
use crate::logs::context::LogContext;
use crate::logs::counters::LogCounters;
use crate::logs::files::follower::{FileFollower, FollowerParts};
use crate::logs::files::mounts::read_mounts;
use crate::logs::files::state::TailClock;
use crate::logs::files::watcher::DirectoryWatcher;
use crate::logs::queue::{BatchReceipt, LogQueue};
use mio::{Poll, Token, Waker};
use std::collections::HashMap;
use std::fs::{self, File};
use std::io::Write;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use strobe_test_support::TestDir;
use strobe_wire::logs::{EntryKey, LogBatch, LogLabel, LogSourceId, PositionSet};
use strobe_wire::settings::{Settings, SettingsFile};

pub(super) struct Rig {
    pub(super) dir: TestDir,
    /// The table `[agent.logs]`, with `$` for the directory.
    pub(super) config: String,
    pub(super) has_inotify: bool,
    pub(super) open_files_max: usize,
    pub(super) link: BrokerLink,
    pub(super) counters: Arc<LogCounters>,
    pub(super) stored: Vec<StoredEntry>,
    /// Entries that arrived, including those that the broker had already.
    pub(super) received_count: usize,
    pub(super) follower: Option<FileFollower>,
    pub(super) queue: Option<Arc<LogQueue>>,
    /// The last batch whose acknowledgement was lost. The real uplink would send it again.
    unacknowledged: Option<BatchReceipt>,
    coverage: HashMap<LogSourceId, PositionSet>,
    now_ms: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum BrokerLink {
    Up,
    /// Batches are stored, but not acknowledged.
    LosesAcknowledgements,
    Down,
}

#[derive(Debug)]
pub(super) struct StoredEntry {
    pub(super) key: EntryKey,
    pub(super) labels: Vec<LogLabel>,
    pub(super) text: String,
    pub(super) is_gap: bool,
}

impl Rig {
    pub(super) fn new(glob: &str) -> Self {
        Self::in_dir(TestDir::in_memory("files"), glob)
    }

    pub(super) fn in_dir(dir: TestDir, glob: &str) -> Self {
        fs::create_dir_all(dir.join("state/logs")).unwrap();
        Self {
            dir,
            config: format!("paths = '$/{glob}'"),
            has_inotify: true,
            open_files_max: 16,
            link: BrokerLink::Up,
            counters: Arc::default(),
            stored: Vec::new(),
            received_count: 0,
            follower: None,
            queue: None,
            unacknowledged: None,
            coverage: HashMap::new(),
            now_ms: 1_000_000,
        }
    }

    pub(super) fn settings(&self) -> Settings {
        let text =
            &format!("[agent.logs]\n{}", self.config.replace('$', self.dir.to_str().unwrap()));
        Settings::from_sources(KEYS, Some(SettingsFile { path: "test", text }), &|_| None, &[])
            .unwrap()
    }

    /// Starts the follower without letting it run.
    pub(super) fn launch(&mut self) {
        let mut config = LogsConfig::new(&self.settings()).unwrap().files;
        config.state_dir = self.path("state");
        let waker = Waker::new(Poll::new().unwrap().registry(), Token(0)).unwrap();
        let queue = LogQueue::new(Arc::new(waker));
        let context =
            LogContext::new(self.path("state/logs"), &queue, Arc::clone(&self.counters)).unwrap();
        let parts = FollowerParts {
            dir: &context.dir,
            sender: context.sender,
            counters: context.counters,
            watcher: if self.has_inotify {
                DirectoryWatcher::new()
            } else {
                DirectoryWatcher::disabled()
            },
            mounts: read_mounts(),
            open_files_max: self.open_files_max,
        };
        self.follower = Some(FileFollower::new(config, parts, self.now()).unwrap());
        self.queue = Some(queue);
        self.unacknowledged = None;
    }

    pub(super) fn start(&mut self) {
        self.launch();
        self.settle();
    }

    pub(super) fn stop(&mut self) {
        self.follower.as_mut().unwrap().begin_stop();
        self.deliver();
        self.follower.take().unwrap().finish();
    }

    pub(super) fn kill(&mut self) {
        self.follower = None;
        self.queue = None;
    }

    /// Runs long enough for a missing file to be given up, and for positions to be saved.
    pub(super) fn settle(&mut self) {
        self.run_for(3500);
    }

    /// Steps when the real loop would, so that a forgotten timer shows.
    pub(super) fn run_for(&mut self, duration_ms: u64) {
        let end_ms = self.now_ms + duration_ms;
        for _ in 0..1_000_000 {
            let follower = self.follower.as_mut().unwrap();
            let next = follower.next_step();
            let has_event = next.is_on_event
                && follower.discovery.watcher.descriptor().is_some_and(is_readable);
            if !has_event && !self.deliver() {
                if next.due_ms > end_ms {
                    self.now_ms = end_ms;
                    return;
                }
                self.now_ms = self.now_ms.max(next.due_ms);
            }
            self.step();
        }
        panic!("the follower never waits");
    }

    pub(super) fn step(&mut self) {
        let now = self.now();
        self.follower.as_mut().unwrap().step(now);
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }

    pub(super) fn open(&self, name: &str) -> File {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        File::options().create(true).append(true).open(self.path(name)).unwrap()
    }

    pub(super) fn append(&self, name: &str, text: impl AsRef<[u8]>) {
        self.open(name).write_all(text.as_ref()).unwrap();
    }

    pub(super) fn write(&self, name: &str, numbers: Range<usize>) {
        self.append(name, lines(numbers));
    }

    pub(super) fn rename(&self, from: &str, to: &str) {
        fs::rename(self.path(from), self.path(to)).unwrap();
    }

    pub(super) fn remove(&self, name: &str) {
        fs::remove_file(self.path(name)).unwrap();
    }

    pub(super) fn copy(&self, from: &str, to: &str) {
        fs::copy(self.path(from), self.path(to)).unwrap();
    }

    pub(super) fn truncate(&self, name: &str) {
        self.open(name).set_len(0).unwrap();
    }

    /// Like gzip, it keeps the modification time and deletes the original.
    pub(super) fn compress(&self, name: &str) {
        let mut archive = self.open(&format!("{name}.gz"));
        archive.write_all(&gzip(&fs::read(self.path(name)).unwrap())).unwrap();
        archive.set_modified(self.path(name).metadata().unwrap().modified().unwrap()).unwrap();
        self.remove(name);
    }

    /// Compresses a file as `xz` or `zstd` does. The agent has no encoder for the first.
    pub(super) fn compress_with(&self, program: &str, name: &str) {
        if program == "xz" {
            assert!(
                std::process::Command::new("xz").arg(self.path(name)).status().unwrap().success()
            );
            return;
        }
        let archive = self.open(&format!("{name}.zst"));
        zstd::stream::copy_encode(File::open(self.path(name)).unwrap(), &archive, 1).unwrap();
        archive.set_modified(self.path(name).metadata().unwrap().modified().unwrap()).unwrap();
        self.remove(name);
    }

    /// Returns the lines in the order of their arrival.
    pub(super) fn text(&self) -> String {
        self.stored
            .iter()
            .filter(|entry| !entry.is_gap)
            .map(|entry| format!("{}\n", entry.text))
            .collect()
    }

    pub(super) fn gaps(&self) -> Vec<&str> {
        self.stored.iter().filter(|entry| entry.is_gap).map(|entry| entry.text.as_str()).collect()
    }

    /// Returns the distinct values of a label, without the directory.
    pub(super) fn label_values(&self, name: &str) -> Vec<String> {
        let labels =
            self.stored.iter().flat_map(|entry| &entry.labels).filter(|label| label.name == name);
        let mut values: Vec<_> = labels
            .map(|label| label.value.replace(&format!("{}/", self.dir.display()), ""))
            .collect();
        values.sort();
        values.dedup();
        values
    }

    /// Asserts that exactly this text is stored, in this order both by arrival and by time, and no gap marker.
    #[track_caller]
    pub(super) fn assert_text(&self, expected: &str) {
        assert_same(&self.text(), expected);
        assert_eq!(self.gaps(), [""; 0]);
        assert!(self.stored.is_sorted_by_key(|entry| entry.key), "the timestamps are out of order");
    }

    #[track_caller]
    pub(super) fn assert_lines(&self, numbers: Range<usize>) {
        self.assert_text(&lines(numbers));
    }

    /// Returns the targets of this process's descriptors that are in the directory.
    pub(super) fn open_paths(&self) -> Vec<String> {
        let targets = fs::read_dir("/proc/self/fd")
            .unwrap()
            .filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
        let own = targets
            .filter_map(|target| Some(target.strip_prefix(&self.dir).ok()?.display().to_string()));
        own.filter(|name| !name.starts_with("state")).collect()
    }

    fn now(&self) -> TailClock {
        TailClock { wall_ns: wall_ns(), monotonic_ms: self.now_ms }
    }

    /// Returns whether there was a batch.
    pub(super) fn deliver(&mut self) -> bool {
        let queue = Arc::clone(self.queue.as_ref().unwrap());
        let mut has_delivered = false;
        while let Some(batch) = (self.link != BrokerLink::Down).then(|| queue.take()).flatten() {
            for run in LogBatch::decode(&batch.encoded).unwrap().runs {
                let known = self.coverage.entry(run.source).or_default();
                for placed in run.placed_entries() {
                    self.received_count += 1;
                    known.subtract_from(placed, run.unit, |piece| {
                        self.stored.push(StoredEntry {
                            key: piece.key(run.source),
                            labels: run.labels.clone(),
                            text: String::from_utf8_lossy(piece.entry.text).into_owned(),
                            is_gap: piece.entry.marks.is_gap,
                        });
                    });
                }
                known.insert(run.start..run.end());
            }
            self.unacknowledged = Some(batch.receipt);
            has_delivered = true;
        }
        if let Some(receipt) = self.unacknowledged.take_if(|_| self.link == BrokerLink::Up) {
            queue.acknowledge(receipt);
            has_delivered = true;
        }
        has_delivered
    }
}

pub(super) fn lines(numbers: Range<usize>) -> String {
    numbers.map(|number| format!("line {number} of the log\n")).collect()
}

pub(super) fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

#[track_caller]
pub(super) fn assert_same(found: &str, expected: &str) {
    let same = found
        .lines()
        .zip(expected.lines())
        .take_while(|(found, expected)| found == expected)
        .count();
    let describe =
        |text: &str| format!("{:?} of {} lines", text.lines().nth(same), text.lines().count());
    assert!(
        found == expected,
        "after {same} lines: {}, expected {}",
        describe(found),
        describe(expected)
    );
}

fn is_readable(descriptor: i32) -> bool {
    let mut poll = Poll::new().unwrap();
    poll.registry()
        .register(&mut mio::unix::SourceFd(&descriptor), Token(0), mio::Interest::READABLE)
        .unwrap();
    let mut events = mio::Events::with_capacity(1);
    poll.poll(&mut events, Some(std::time::Duration::ZERO)).unwrap();
    !events.is_empty()
}
