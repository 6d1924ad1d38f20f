//! The time between a backup and its restore, of which the restored broker may lack everything.

use crate::http::time::moment;
use crate::operations::backup::RestoreRecord;
use crate::parts::BrokerParts;
use crate::system::threads::lock;
use std::io;
use std::path::PathBuf;
use std::sync::Mutex;
use strobe_log_store::LogStore;
use strobe_store::{GAP_NOTICE, Store, TimeRange};

/// Has queries of that time say so, until the operator gives it up.
#[derive(Debug)]
pub(crate) struct RestoreGap {
    dir: PathBuf,
    store: Store,
    logs: LogStore,
    span: Mutex<Option<TimeRange>>,
}

impl RestoreGap {
    pub(crate) fn load(parts: &BrokerParts) -> Self {
        let dir = parts.config.dir.clone();
        let record = RestoreRecord::of(&dir);
        let span =
            record.and_then(|it| Some(TimeRange { start_ms: it.backup_ms? + 1, end_ms: it.at_ms }));
        let gap = Self {
            dir,
            store: parts.store.clone(),
            logs: parts.logs.clone(),
            span: Mutex::default(),
        };
        gap.set(span.filter(|it| it.start_ms <= it.end_ms));
        gap
    }

    /// Returns a sentence for the operator, for some time after the restore.
    pub(crate) fn describe(&self, now_ms: i64) -> Option<String> {
        lock(&self.span).filter(|span| now_ms - span.end_ms < REPORTED_MS).map(describe)
    }

    /// Ends the warnings. Returns whether there were any.
    pub(crate) fn forget(&self) -> io::Result<bool> {
        let record = RestoreRecord::of(&self.dir).filter(|_| lock(&self.span).is_some());
        let Some(record) = record else { return Ok(false) };
        RestoreRecord { backup_ms: None, ..record }.replace_in(&self.dir)?;
        self.set(None);
        Ok(true)
    }

    fn set(&self, span: Option<TimeRange>) {
        let to_ns = |ms: i64| ms.saturating_mul(1_000_000);
        self.store.set_gaps(Vec::from_iter(span.map(|it| (it, describe(it)))));
        self.logs.set_gaps(Vec::from_iter(
            span.map(|it| (to_ns(it.start_ms)..to_ns(it.end_ms + 1), describe(it))),
        ));
        *lock(&self.span) = span;
    }
}

fn describe(span: TimeRange) -> String {
    format!("data from {} to {} {GAP_NOTICE}", moment(span.start_ms), moment(span.end_ms))
}

const REPORTED_MS: i64 = 30 * 86_400_000;
