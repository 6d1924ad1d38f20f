//! Finds the blocks to import, and says what the broker will keep of them.

use super::block::BlockInfo;
use crate::output::{print, table};
use crate::plan::format_bytes;
use serde::Deserialize;
use std::io;
use std::path::{Path, PathBuf};
use strobe_broker::api::moment;

#[derive(Deserialize)]
pub(super) struct BrokerRetention {
    raw_ms: i64,
    raw_with_room_ms: i64,
    minutes_ms: i64,
    hours_ms: i64,
    bytes_max: u64,
    pub(super) is_prometheus_3: bool,
}

/// Returns `dir` if it is a block, and otherwise the blocks in it.
pub(super) fn block_dirs(dir: &Path) -> io::Result<Vec<PathBuf>> {
    if dir.join("meta.json").exists() {
        return Ok(vec![dir.to_owned()]);
    }
    // A block is named by its ULID. One that is being written or deleted has a suffix.
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        let name = entry.file_name().into_encoded_bytes();
        if name.len() == 26 && name.iter().all(u8::is_ascii_alphanumeric) {
            found.push(entry.path());
        }
    }
    Ok(found)
}

impl BrokerRetention {
    /// Returns the time of the oldest sample that is worth sending.
    pub(super) fn oldest_ms(&self, now_ms: i64) -> i64 {
        now_ms - self.raw_ms.max(self.minutes_ms).max(self.hours_ms) + EXPIRY_MARGIN_MS
    }

    /// Prints the plan for blocks in the order of their times. Returns whether all samples stay as they are.
    pub(super) fn print_plan(&self, blocks: &[BlockInfo], now_ms: i64) -> bool {
        let start_ms = blocks.first().map_or(0, |it| it.min_time);
        let mut end_ms = blocks.iter().map(|it| it.max_time).max().unwrap_or(0);
        let samples_from = |from_ms| blocks.iter().map(|it| it.samples_from(from_ms)).sum::<f64>();
        let oldest_ms = self.oldest_ms(now_ms);
        let raw_from_ms = oldest_ms.max(now_ms - self.raw_ms);

        let mut rows = Vec::new();
        for (fate, from_ms) in [
            ("kept as they are", raw_from_ms),
            (
                "kept while there is room, then rolled up",
                oldest_ms.max(now_ms - self.raw_with_room_ms),
            ),
            ("rolled up to 1 minute", oldest_ms.max(now_ms - self.minutes_ms)),
            ("rolled up to 1 hour", oldest_ms),
            ("dropped", start_ms),
        ] {
            let from_ms = from_ms.max(start_ms);
            if from_ms < end_ms {
                let samples = samples_from(from_ms) - samples_from(end_ms);
                rows.insert(
                    0,
                    vec![moment(from_ms), moment(end_ms), format!("{samples:.0}"), fate.to_owned()],
                );
                end_ms = from_ms;
            }
        }
        print(&table(&["FROM", "TO", "SAMPLES (ABOUT)", "WILL BE"], &rows));

        if start_ms < raw_from_ms {
            print(&format!(
                "To keep every sample, set broker.retention to at least {}d.",
                (now_ms - start_ms) / 86_400_000 + 2
            ));
        }
        let bytes = samples_from(oldest_ms) * BYTES_PER_SAMPLE;
        let fits = bytes < self.bytes_max as f64;
        if !fits {
            let [bytes, limit] = [bytes, self.bytes_max as f64].map(format_bytes);
            print(&format!(
                "They may take {bytes}, but beyond {limit} (broker.size_max) a broker thins its oldest samples."
            ));
        }
        fits && start_ms >= raw_from_ms
    }
}

/// What would expire on its way is not sent.
const EXPIRY_MARGIN_MS: i64 = 600_000;
/// With rollups, and before a day's files are merged.
const BYTES_PER_SAMPLE: f64 = 3.0;
