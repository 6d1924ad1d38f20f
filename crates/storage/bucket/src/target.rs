//! The four operations on a bucket or a directory, with retries.

use crate::directory;
use crate::error::BucketError;
use crate::object_listing::ListingPage;
use crate::s3::{S3Client, S3Options};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::Duration;

/// Where an archive is.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TargetAddress {
    /// An existing directory.
    Directory(PathBuf),
    /// `s3://bucket/prefix`
    S3 {
        /// The bucket's name.
        bucket: String,
        /// Empty, or with a `/` at its end.
        prefix: String,
    },
}

/// A handle to an archive. Clones share connections and counts.
#[derive(Clone, Debug)]
pub struct ArchiveTarget {
    backend: Arc<TargetBackend>,
    counts: Arc<TransferCounts>,
    /// Relaxed, as are the counts: they publish no other data.
    stopping: Arc<AtomicBool>,
}

/// Totals since the start.
#[derive(Debug, Default)]
pub struct TransferCounts {
    /// Every attempt.
    pub requests: AtomicU64,
    /// Those that failed.
    pub failures: AtomicU64,
    /// Bytes stored.
    pub uploaded_bytes: AtomicU64,
    /// Bytes fetched.
    pub downloaded_bytes: AtomicU64,
}

#[derive(Debug)]
enum TargetBackend {
    Directory(PathBuf),
    S3(Box<S3Client>),
}

impl FromStr for TargetAddress {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (bucket, prefix) = match text.split_once("://") {
            None if !text.is_empty() && !text.starts_with("s3:") => {
                return Ok(Self::Directory(text.into()));
            }
            Some(("file", path)) if path.starts_with('/') => {
                return Ok(Self::Directory(path.into()));
            }
            Some(("s3" | "S3", rest)) => rest.split_once('/').unwrap_or((rest, "")),
            _ => return Err("expected s3://BUCKET/PREFIX or a directory"),
        };
        if bucket.is_empty()
            || !bucket.bytes().all(|it| it.is_ascii_alphanumeric() || b"-._".contains(&it))
        {
            return Err(
                "expected a bucket's name after s3://; the server and the credentials have settings of their own",
            );
        }

        let parts = prefix.split('/').filter(|part| !part.is_empty());
        let is_unusable = |part: &str| {
            matches!(part, "." | "..") || part.contains(|it: char| it.is_control() || it == '?')
        };
        if prefix.len() > PREFIX_BYTES_MAX || parts.clone().any(is_unusable) {
            return Err(
                "the prefix must be at most 512 bytes, without `?`, control characters, or `.` and `..` as folders",
            );
        }
        Ok(Self::S3 {
            bucket: bucket.to_owned(),
            prefix: parts.flat_map(|part| [part, "/"]).collect(),
        })
    }
}

impl ArchiveTarget {
    /// Makes no request. Once `stopping` is set, every call returns at once.
    ///
    /// # Errors
    /// The options are invalid.
    pub fn new(
        address: &TargetAddress,
        options: S3Options,
        stopping: Arc<AtomicBool>,
    ) -> Result<Self, BucketError> {
        let backend = match address {
            TargetAddress::Directory(path) => TargetBackend::Directory(path.clone()),
            TargetAddress::S3 { bucket, prefix } => {
                TargetBackend::S3(Box::new(S3Client::new(bucket, prefix, options)?))
            }
        };
        Ok(Self { backend: Arc::new(backend), counts: Arc::default(), stopping })
    }

    /// Returns the totals of all clones.
    #[must_use]
    pub fn counts(&self) -> &TransferCounts {
        &self.counts
    }

    pub(crate) fn put(&self, key: String, body: Bytes) -> Result<(), BucketError> {
        let bytes = body.len() as u64;
        self.call(move |backend| match backend {
            TargetBackend::Directory(root) => directory::put(root, &key, &body),
            TargetBackend::S3(client) => client.put(&key, &body),
        })?;
        self.counts.uploaded_bytes.fetch_add(bytes, Relaxed);
        Ok(())
    }

    /// A `range` is for queries, and times out sooner.
    pub(crate) fn get(
        &self,
        key: String,
        range: Option<Range<u64>>,
    ) -> Result<Vec<u8>, BucketError> {
        let body = self.call(move |backend| match backend {
            TargetBackend::Directory(root) => directory::get(root, &key, range.clone()),
            TargetBackend::S3(client) => client.get(&key, range.as_ref()),
        })?;
        self.counts.downloaded_bytes.fetch_add(body.len() as u64, Relaxed);
        Ok(body)
    }

    pub(crate) fn delete(&self, key: String) -> Result<(), BucketError> {
        let deleted = self.call(move |backend| match backend {
            TargetBackend::Directory(root) => directory::delete(root, &key),
            TargetBackend::S3(client) => client.delete(&key),
        });
        if let Err(BucketError::Missing(_)) = deleted { Ok(()) } else { deleted }
    }

    /// Lists a folder, whose key is empty or ends with `/`.
    pub(crate) fn list(&self, folder: &str) -> Result<BTreeMap<String, u64>, BucketError> {
        let mut all = ListingPage::default();
        for _ in 0..PAGES_MAX {
            let (folder, token) = (folder.to_owned(), all.next.clone());
            let page = self.call(move |backend| match backend {
                TargetBackend::Directory(root) => directory::list(root, &folder),
                TargetBackend::S3(client) => client.list(&folder, token.as_deref()),
            })?;
            all.names.extend(page.names);
            match page.next {
                None => return Ok(all.names),
                next if next == all.next => break,
                next => all.next = next,
            }
        }
        Err(BucketError::Refused(format!("the listing of {folder:?} does not end")))
    }

    pub(crate) fn check_running(&self) -> Result<(), BucketError> {
        if self.stopping.load(Relaxed) { Err(BucketError::Stopped) } else { Ok(()) }
    }

    /// Runs a request on a thread of its own, so that a server or mount that hangs cannot hold up a stop.
    fn call<T: Send + 'static>(
        &self,
        request: impl Fn(&TargetBackend) -> Result<T, BucketError> + Send + 'static,
    ) -> Result<T, BucketError> {
        let (sender, outcome) = sync_channel(1);
        let this = self.clone();
        let thread = std::thread::Builder::new().name("strobe-bucket".to_owned());
        let started = thread.spawn(move || drop(sender.send(this.retry(&request))));
        started.map_err(|why| BucketError::Unavailable(format!("cannot start a thread: {why}")))?;
        loop {
            match outcome.recv_timeout(STOP_POLL) {
                Ok(outcome) => return outcome,
                Err(RecvTimeoutError::Timeout) => self.check_running()?,
                Err(RecvTimeoutError::Disconnected) => return Err(BucketError::Stopped),
            }
        }
    }

    #[expect(clippy::disallowed_methods, reason = "this is the loop that backs off")]
    fn retry<T>(
        &self,
        request: &dyn Fn(&TargetBackend) -> Result<T, BucketError>,
    ) -> Result<T, BucketError> {
        let began = std::time::Instant::now();
        let mut pauses_ms = PAUSES_MS.into_iter();
        loop {
            self.check_running()?;
            let outcome = request(&self.backend);
            self.counts.requests.fetch_add(1, Relaxed);
            self.counts.failures.fetch_add(outcome.is_err().into(), Relaxed);
            let is_temporary =
                matches!(outcome, Err(BucketError::Unavailable(_))) && began.elapsed() < RETRY_FOR;
            let Some(pause_ms) = pauses_ms.next().filter(|_| is_temporary) else { return outcome };
            // Requests that were throttled together must not return together.
            std::thread::sleep(Duration::from_millis(
                pause_ms + getrandom::u64().unwrap_or(0) % pause_ms,
            ));
        }
    }
}

/// Calls `work` for each item on up to `threads` threads, until one fails.
pub(crate) fn side_by_side<T: Sync>(
    items: &[T],
    threads: usize,
    work: impl Fn(&T) -> Result<(), BucketError> + Sync,
) -> Result<(), BucketError> {
    let next = std::sync::atomic::AtomicUsize::new(0);
    let failure = std::sync::OnceLock::new();
    let run = || {
        while let Some(item) =
            items.get(next.fetch_add(1, Relaxed)).filter(|_| failure.get().is_none())
        {
            work(item).unwrap_or_else(|why| drop(failure.set(why)));
        }
    };
    std::thread::scope(|scope| {
        // The share of a thread that cannot be started goes to the others.
        (1..threads.min(items.len()))
            .for_each(|_| drop(std::thread::Builder::new().spawn_scoped(scope, run)));
        run();
    });
    failure.into_inner().map_or(Ok(()), Err)
}

/// S3 allows keys of 1,024 bytes.
const PREFIX_BYTES_MAX: usize = 512;
/// At 1,000 pieces a page, this is 80 TiB in one folder.
const PAGES_MAX: usize = 10_500;
const PAUSES_MS: [u64; 4] = [5, 50, 150, 400];
/// A request that has timed out is left to the next round or query.
const RETRY_FOR: Duration = Duration::from_secs(4);
const STOP_POLL: Duration = Duration::from_millis(100);
