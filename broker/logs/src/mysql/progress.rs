//! What a broker remembers of the archive across restarts. It never decides what is copied.

use super::boundary::expired_before_ns;
use super::values::SECOND_NS;
use serde::{Deserialize, Serialize};
use std::io::{self, Write};
use std::path::Path;
use strobe_broker_base::system::replace::replace;
use strobe_log_store::LogSnapshot;
use strobe_store::LabelMatcher;

/// The file `log-archive/progress.json`. Backups leave it out, since a restored broker lacks the lines after them.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct MysqlArchiveProgress {
    /// Identifies this state directory in the database.
    pub(super) writer_id: u64,
    pub(super) began_ns: i64,
    /// All that had arrived by then is archived. `None` until the first copy of the local logs is complete.
    pub(super) caught_up_ns: Option<i64>,
    /// What the default retention and the size limit have removed. The database misses that during an outage.
    #[serde(default)]
    pub(super) removed_through_ns: i64,
    /// What present and past retention rules have removed. It stays readable when a rule is lengthened or removed.
    pub(super) expired: Vec<ExpiredLines>,
}

/// The lines that a retention rule has removed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct ExpiredLines {
    pub(super) matchers: Vec<LabelMatcher>,
    pub(super) before_ns: i64,
}

impl MysqlArchiveProgress {
    /// Reads the file, or begins anew if it is missing or damaged.
    pub(super) fn load(state_dir: &Path, now_ns: i64) -> Self {
        let saved = std::fs::read(state_dir.join(FOLDER).join(FILE)).ok();
        saved.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_else(|| Self {
            writer_id: getrandom::u64().unwrap_or_else(|_| now_ns.cast_unsigned()),
            began_ns: now_ns,
            caught_up_ns: None,
            removed_through_ns: 0,
            expired: Vec::new(),
        })
    }

    pub(super) fn save(&self, state_dir: &Path) -> io::Result<()> {
        let folder = state_dir.join(FOLDER);
        std::fs::create_dir_all(&folder)?;
        replace(&folder.join(FILE), |mut file| file.write_all(&serde_json::to_vec(self)?))
    }

    /// Notes how far the retention rules have got.
    pub(super) fn note_expiry(&mut self, snapshot: &LogSnapshot) {
        let config = snapshot.config();
        for rule in &config.retention_rules {
            let before_ns = expired_before_ns(snapshot.now_ns(), rule.retention_ms);
            let matchers = super::boundary::of_streams(&rule.matchers);
            match self.expired.iter_mut().find(|known| known.matchers == matchers) {
                Some(known) => known.before_ns = known.before_ns.max(before_ns),
                None => {
                    self.expired.push(ExpiredLines { matchers, before_ns });
                }
            }
        }

        // Before the default retention, the archive answers for every stream. That bounds the list.
        let default_ns = expired_before_ns(snapshot.now_ns(), config.retention_ms);
        self.expired.retain(|known| known.before_ns > default_ns);
    }

    pub(super) fn lag_s(&self, now_ns: i64) -> u64 {
        let since_ns = self.caught_up_ns.unwrap_or(self.began_ns);
        (now_ns.saturating_sub(since_ns) / SECOND_NS).max(0).cast_unsigned()
    }
}

const FOLDER: &str = "log-archive";
const FILE: &str = "progress.json";
