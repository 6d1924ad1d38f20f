//! What other settings would do to the stored entries.

use super::request::StreamVolume;
use super::snapshot::LogSnapshot;
use crate::chunk::ALL_TIME;
use crate::config::{CompiledConfig, LogStoreConfig, RetentionRule};
use crate::error::LogStoreError;
use crate::stream::{LogStream, StreamSelector};
use std::collections::BTreeSet;
use strobe_wire::logs::LogLevel;

impl LogSnapshot {
    /// Returns whether a store with the settings `other` would keep any of its streams for a shorter time.
    ///
    /// # Errors
    /// A retention rule is invalid, or an index cannot be read.
    pub fn is_kept_shorter_by(&self, other: LogStoreConfig) -> Result<bool, LogStoreError> {
        let own = self.config();
        if other.retention_ms == own.retention_ms && other.retention_rules == own.retention_rules {
            return Ok(false);
        }
        let other = CompiledConfig::new(other)?;
        let mut streams = self.streams(&[], ALL_TIME)?.into_iter().map(|volume| volume.stream);
        Ok(streams.any(|it| self.shortened_to_ns(&it, &other).is_some()))
    }

    /// Returns the streams with entries that are kept now, and that would expire at once with the settings `other`.
    /// Where only some levels would, the volume includes the others.
    ///
    /// # Errors
    /// As [`Self::is_kept_shorter_by`].
    pub fn expiring_under(
        &self,
        other: LogStoreConfig,
        now_ns: i64,
    ) -> Result<Vec<StreamVolume>, LogStoreError> {
        let other = CompiledConfig::new(other)?;
        let mut expiring = Vec::new();
        for retention_ns in BTreeSet::from_iter(other.retentions_ns()) {
            let older = self.streams(&[], i64::MIN..now_ns.saturating_sub(retention_ns))?;
            let is_its_limit =
                |it: &StreamVolume| self.shortened_to_ns(&it.stream, &other) == Some(retention_ns);
            expiring.extend(older.into_iter().filter(is_its_limit));
        }
        Ok(expiring)
    }

    /// Returns whether a rule matches any level of any stored stream.
    ///
    /// # Errors
    /// As [`Self::is_kept_shorter_by`].
    pub fn is_matched_by(&self, rule: &RetentionRule) -> Result<bool, LogStoreError> {
        let selector = StreamSelector::new(&rule.matchers)?;
        let mut of_streams = rule.matchers.clone();
        of_streams.retain(|matcher| matcher.name != crate::LEVEL_LABEL);
        let streams = self.streams(&of_streams, ALL_TIME)?;
        let matches = |it: &StreamVolume| {
            LogLevel::ALL.into_iter().any(|level| selector.matches_level(&it.stream, level))
        };
        Ok(streams.iter().any(matches))
    }

    /// Returns the least retention that `other` has for a level which it keeps for a shorter time.
    fn shortened_to_ns(&self, stream: &LogStream, other: &CompiledConfig) -> Option<i64> {
        let shortened = LogLevel::ALL.into_iter().filter_map(|level| {
            let own_ns = self.view.config.own_retention_ns(stream, level);
            Some(other.own_retention_ns(stream, level)).filter(|others_ns| *others_ns < own_ns)
        });
        shortened.min()
    }
}
