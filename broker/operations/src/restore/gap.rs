//! The time between a backup and its restore, of which the restored broker may lack everything.

use crate::backup::{GAPS_FILE, RestoreRecord};
use crate::expiry_guard::{load, save};
use serde::{Deserialize, Serialize};
use std::io;
use std::path::PathBuf;
use std::sync::Mutex;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::threads::lock;
use strobe_log_store::LogStore;
use strobe_store::{Note, Store, TimeRange};

/// Has queries of that time say so, until the operator gives it up.
#[derive(Debug)]
pub(crate) struct RestoreGap {
    dir: PathBuf,
    store: Store,
    logs: LogStore,
    /// One for each restore in this broker's history, the oldest first.
    spans: Mutex<Vec<TimeRange>>,
}

/// The field names are those of the saved file.
#[derive(Serialize, Deserialize)]
struct LostSpan {
    after_ms: i64,
    end_ms: i64,
}

impl RestoreGap {
    pub(crate) fn load(parts: &BrokerParts) -> Self {
        let dir = parts.config.dir.clone();
        let mut spans: Vec<LostSpan> = load(&dir, GAPS_FILE).unwrap_or_default();

        // Nothing was stored until this first start either.
        if let Some(record) = RestoreRecord::of(&dir)
            && let Some(backup_ms) = record.backup_ms
        {
            spans.retain(|span| span.after_ms != backup_ms);
            spans.push(LostSpan { after_ms: backup_ms, end_ms: wall_ms() });
            let noted = RestoreRecord { backup_ms: None, ..record };
            if let Err(why) = save(&dir, GAPS_FILE, &spans).and_then(|()| noted.replace_in(&dir)) {
                log::warn!(
                    "cannot save what the restore has lost, so the next start will report more: {why}"
                );
            }
        }

        let (store, logs) = (parts.store.clone(), parts.logs.clone());
        let gap = Self { dir, store, logs, spans: Mutex::default() };
        let ranges =
            spans.iter().map(|it| TimeRange { start_ms: it.after_ms + 1, end_ms: it.end_ms });
        gap.set(ranges.filter(|it| it.start_ms <= it.end_ms).collect());
        gap
    }

    /// Returns a sentence for the operator, for some time after the last restore.
    pub(crate) fn describe(&self, now_ms: i64) -> Option<String> {
        let last = lock(&self.spans).last().copied();
        last.filter(|span| now_ms - span.end_ms < REPORTED_MS)
            .map(|span| Note::RestoreGap(span).to_string())
    }

    /// Ends the warnings. Returns whether there were any.
    pub(crate) fn forget(&self) -> io::Result<bool> {
        if lock(&self.spans).is_empty() {
            return Ok(false);
        }
        save(&self.dir, GAPS_FILE, &Vec::<LostSpan>::new())?;
        self.set(Vec::new());
        Ok(true)
    }

    fn set(&self, spans: Vec<TimeRange>) {
        self.store.set_gaps(spans.clone());
        self.logs.set_gaps(spans.clone());
        *lock(&self.spans) = spans;
    }
}

const REPORTED_MS: i64 = 30 * 86_400_000;
