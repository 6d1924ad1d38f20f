//! Dashboards as they are kept in the agreed state.
//!
//! ```text
//!  saved/UID            the head of a dashboard that was saved through the API, as JSON
//!  version/UID NUL N    its version N: a stamp as JSON, a line feed, and the dashboard compressed with zstd
//!  file/UID             the head of a provisioned dashboard
//!  file-version/UID     its only version
//!  seen/B               a digest of the files that broker B has last read
//! ```
//!
//! A provisioned dashboard hides a saved one with its uid, which comes back when the file is removed.
//! Tables are read on the control plane's thread, so compression is left to the callers.

use super::file::DashboardFile;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use strobe_broker_base::http::error::ServiceError;
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::{EncodedCommand, RecordView, RecordWrite, dashboards};

/// The records of a state, and the changes that have been made to them. Reads do not see the changes.
pub(super) struct DashboardTable<'a> {
    state: &'a AgreedState,
    changes: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
}

/// Changes that are refused if another has come first.
pub(super) struct DashboardBatch {
    revision: u64,
    writes: Vec<RecordWrite>,
}

/// What the list shows of a dashboard's current version.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct DashboardHead {
    pub(super) uid: String,
    pub(super) title: String,
    pub(super) folder: String,
    pub(super) tags: Vec<String>,
    pub(super) stamp: DashboardVersion,
    /// `None` if it was saved through the API.
    pub(super) source: Option<DashboardSource>,
}

/// Who has saved a version, when and why.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub(super) struct DashboardVersion {
    pub(super) version: u64,
    pub(super) updated_ms: i64,
    pub(super) updated_by: String,
    pub(super) message: String,
}

/// The file of a provisioned dashboard.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct DashboardSource {
    pub(super) broker: u64,
    pub(super) path: String,
}

/// One version, borrowed from the state.
pub(super) struct VersionRecord<'a> {
    pub(super) stamp: DashboardVersion,
    pub(super) compressed: &'a [u8],
}

/// A dashboard that is ready to be stored.
#[derive(Clone, Debug)]
pub(super) struct PackedDashboard {
    pub(super) uid: String,
    pub(super) title: String,
    pub(super) tags: Vec<String>,
    pub(super) compressed: Vec<u8>,
}

/// Returns whether any dashboard exists only in this state, and in no file.
pub fn has_saved_dashboards(state: &AgreedState) -> bool {
    DashboardTable::of(state).saved_count() > 0
}

impl<'a> DashboardTable<'a> {
    pub(super) fn of(state: &'a AgreedState) -> Self {
        Self { state, changes: BTreeMap::new() }
    }

    pub(super) fn head(&self, uid: &str) -> Option<DashboardHead> {
        let record = self.record(&format!("{FILE}{uid}"));
        serde_json::from_slice(record.or_else(|| self.record(&format!("{SAVED}{uid}")))?).ok()
    }

    /// Returns the encoded heads, those of files last. [`decode_heads`] reads them on another thread.
    pub(super) fn encoded_heads(&self) -> Vec<Vec<u8>> {
        self.scan(SAVED).chain(self.scan(FILE)).map(|record| record.value.to_vec()).collect()
    }

    pub(super) fn provisioned_heads(&self) -> Vec<DashboardHead> {
        self.scan(FILE).filter_map(|record| serde_json::from_slice(record.value).ok()).collect()
    }

    pub(super) fn saved_count(&self) -> usize {
        self.scan(SAVED).count()
    }

    pub(super) fn version(&self, head: &DashboardHead, version: u64) -> Option<VersionRecord<'a>> {
        let record = VersionRecord::decode(self.record(&head.version_key(version))?)?;
        (record.stamp.version == version).then_some(record)
    }

    /// Returns the versions that are kept, newest first.
    pub(super) fn history(&self, head: &DashboardHead) -> Vec<DashboardVersion> {
        let numbers = (1..=head.stamp.version).rev().take(VERSIONS_KEPT);
        numbers.filter_map(|number| Some(self.version(head, number)?.stamp)).collect()
    }

    /// Stores the next version of a dashboard, and drops the one that falls out of its history.
    pub(super) fn put(&mut self, head: &DashboardHead, compressed: &[u8]) {
        if let Some(expired) = head.stamp.version.checked_sub(VERSIONS_KEPT as u64) {
            self.set(&head.version_key(expired), None);
        }

        let version = [&encode(&head.stamp), &b"\n"[..], compressed].concat();
        self.set(&head.version_key(head.stamp.version), Some(version));
        self.set(&head.key(), Some(encode(head)));
    }

    pub(super) fn remove(&mut self, head: &DashboardHead) {
        for stamp in self.history(head) {
            self.set(&head.version_key(stamp.version), None);
        }
        self.set(&head.key(), None);
    }

    /// Records the digest of a broker's files. Returns whether they are news to the cluster.
    pub(super) fn note_digest(&mut self, broker: u64, digest: Option<Vec<u8>>) -> bool {
        let key = format!("{SEEN}{broker}");

        // A new member that was set up like the others brings no change.
        let is_news = match (self.record(&key), digest.as_deref()) {
            (None, Some(digest)) => self.scan(SEEN).all(|other| other.value != digest),
            (before, digest) => before != digest,
        };
        self.set(&key, digest);
        is_news
    }

    pub(super) fn has_digest(&self, broker: u64) -> bool {
        self.record(&format!("{SEEN}{broker}")).is_some()
    }

    /// Returns the changes. If they would not fit, they also drop the oldest versions that are not current.
    pub(super) fn into_batch(mut self) -> Result<DashboardBatch, ServiceError> {
        let mut excess_bytes = self.bytes_after().saturating_sub(dashboards::BYTES_MAX);
        if excess_bytes > 0 {
            for RecordView { key, value } in self.earlier_versions() {
                if excess_bytes > 0 && !self.changes.contains_key(key) {
                    self.changes.insert(key.to_vec(), None);
                    excess_bytes = excess_bytes.saturating_sub(key.len() + value.len());
                }
            }
        }
        if excess_bytes > 0 {
            return Err(storage_full());
        }

        let writes = self.changes.into_iter().map(|(key, value)| RecordWrite { key, value });
        Ok(DashboardBatch { revision: dashboards::revision(self.state), writes: writes.collect() })
    }

    fn bytes_after(&self) -> usize {
        let kept = self.scan("").filter(|record| !self.changes.contains_key(record.key));
        let written =
            self.changes.iter().filter_map(|(key, value)| Some(key.len() + value.as_ref()?.len()));
        kept.map(|record| record.key.len() + record.value.len()).chain(written).sum()
    }

    /// Returns the versions that have a successor, oldest first.
    fn earlier_versions(&self) -> Vec<RecordView<'a>> {
        // Keys sort by uid and then by number, so each dashboard's current version is its last record.
        let all: Vec<_> = self.scan(VERSION).collect();
        let uid = |record: &RecordView<'a>| record.key.split(|byte| *byte == 0).next();
        let histories = all.chunk_by(|a, b| uid(a) == uid(b));
        let mut earlier: Vec<_> =
            histories.flat_map(|history| history.iter().take(history.len() - 1)).copied().collect();

        earlier
            .sort_by_cached_key(|it| VersionRecord::decode(it.value).map(|it| it.stamp.updated_ms));
        earlier
    }

    fn record(&self, key: &str) -> Option<&'a [u8]> {
        dashboards::record(self.state, key.as_bytes())
    }

    fn scan(&self, prefix: &'static str) -> impl Iterator<Item = RecordView<'a>> + use<'a> {
        let records = dashboards::records(self.state).into_iter();
        records.filter(move |record| record.key.starts_with(prefix.as_bytes()))
    }

    fn set(&mut self, key: &str, value: Option<Vec<u8>>) {
        if self.record(key) != value.as_deref() {
            self.changes.insert(key.into(), value);
        }
    }
}

impl DashboardBatch {
    /// Returns no command if nothing has changed, so the feature is not used without need.
    pub(super) fn into_commands(self) -> Vec<EncodedCommand> {
        if self.writes.is_empty() {
            return Vec::new();
        }
        dashboards::change(self.revision, self.writes)
    }
}

impl DashboardHead {
    fn key(&self) -> String {
        format!("{}{}", if self.source.is_some() { FILE } else { SAVED }, self.uid)
    }

    fn version_key(&self, version: u64) -> String {
        match self.source {
            Some(_) => format!("{FILE_VERSION}{}", self.uid),
            None => format!("{VERSION}{}\0{version:020}", self.uid),
        }
    }
}

impl<'a> VersionRecord<'a> {
    fn decode(record: &'a [u8]) -> Option<Self> {
        let mut parts = record.splitn(2, |byte| *byte == b'\n');
        Some(Self { stamp: serde_json::from_slice(parts.next()?).ok()?, compressed: parts.next()? })
    }
}

impl PackedDashboard {
    pub(super) fn of(file: DashboardFile) -> Self {
        let compressed = zstd::bulk::compress(file.json.as_bytes(), COMPRESSION_LEVEL)
            .expect("the level is valid, and the output is in memory");
        Self { uid: file.uid, title: file.title, tags: file.tags, compressed }
    }

    pub(super) fn head(&self, folder: String, stamp: DashboardVersion) -> DashboardHead {
        let Self { uid, title, tags, .. } = self;
        DashboardHead {
            uid: uid.clone(),
            title: title.clone(),
            folder,
            tags: tags.clone(),
            stamp,
            source: None,
        }
    }
}

/// Decodes the result of [`DashboardTable::encoded_heads`], without the dashboards that a file hides.
pub(super) fn decode_heads(encoded: &[Vec<u8>]) -> Vec<DashboardHead> {
    let mut heads = BTreeMap::new();
    for head in encoded.iter().filter_map(|json| serde_json::from_slice::<DashboardHead>(json).ok())
    {
        heads.insert(head.uid.clone(), head);
    }
    heads.into_values().collect()
}

pub(super) fn decompress(compressed: &[u8]) -> Result<String, ServiceError> {
    let json = zstd::decode_all(compressed).ok().and_then(|json| String::from_utf8(json).ok());
    json.ok_or_else(|| ServiceError::refused("this version is damaged; restore another one"))
}

pub(super) fn storage_full() -> ServiceError {
    ServiceError::refused(format!(
        "all dashboards together must not exceed {} MiB compressed; delete some",
        dashboards::BYTES_MAX >> 20
    ))
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("heads and stamps hold only texts and integers")
}

const SAVED: &str = "saved/";
const VERSION: &str = "version/";
const FILE: &str = "file/";
const FILE_VERSION: &str = "file-version/";
const SEEN: &str = "seen/";
const COMPRESSION_LEVEL: i32 = 6;
/// Includes the current version.
pub(super) const VERSIONS_KEPT: usize = 20;
/// Applies to saved dashboards, and again to provisioned ones.
pub(super) const DASHBOARDS_MAX: usize = 5000;
