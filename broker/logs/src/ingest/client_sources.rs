//! Bounds the sources that the client library's route creates in an hour.
//!
//! The sender chooses its source, and the store remembers each for at least an hour. Without a bound, one key could
//! fill the broker's memory, and use up the store's limit on sources, which new streams of all other pushes need.

use super::queue::LogReply;
use std::collections::HashSet;
use strobe_wire::logs::LogSourceId;

#[derive(Debug, Default)]
pub(super) struct ClientSourceQuota {
    hour: i64,
    sources: HashSet<LogSourceId>,
}

impl ClientSourceQuota {
    /// Counts a source, or says why its records have to wait.
    pub(super) fn admit(&mut self, source: LogSourceId, now_ns: i64) -> Result<(), LogReply> {
        let hour = now_ns / HOUR_NS;
        if self.hour != hour {
            *self = Self { hour, sources: HashSet::new() };
        }

        if self.sources.len() >= SOURCES_MAX && !self.sources.contains(&source) {
            return Err(LogReply::Retry(format!(
                "{SOURCES_MAX} loggers have sent to this broker within an hour, which is the limit; reuse loggers"
            )));
        }
        self.sources.insert(source);
        Ok(())
    }
}

const HOUR_NS: i64 = 3_600_000_000_000;
/// About 4 MB. Those of two hours are less than half of the store's limit.
const SOURCES_MAX: usize = 200_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_over_the_limit_waits_for_the_next_hour() {
        let mut quota = ClientSourceQuota::default();
        let mut is_admitted = |id, now_ns| quota.admit(LogSourceId(id), now_ns).is_ok();
        assert!((0..SOURCES_MAX as u128).all(|id| is_admitted(id, 0)));
        assert!(!is_admitted(u128::MAX, 1));
        assert!(is_admitted(0, 1));
        assert!(is_admitted(u128::MAX, HOUR_NS));
    }
}
