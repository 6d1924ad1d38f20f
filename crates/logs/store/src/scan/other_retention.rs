//! What other settings would do to the stored entries.

use super::request::{ScanOrder, ScanRequest, StreamVolume};
use super::snapshot::LogSnapshot;
use crate::block::EntryContent;
use crate::chunk::ALL_TIME;
use crate::config::{CompiledConfig, LogStoreConfig, RetentionRule, RetentionRules, RuleSelector};
use crate::error::LogStoreError;
use crate::filter::LineFilter;
use crate::levels::LineLevel;
use crate::stream::LogStream;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;
use strobe_wire::logs::LogLevel;

impl LogSnapshot {
    /// Returns the compiled rules of [`Self::config`].
    #[must_use]
    pub fn retention_rules(&self) -> RetentionRules {
        RetentionRules(Arc::clone(&self.view.config))
    }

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
        let selector = RuleSelector::new(rule)?;
        let mut of_streams = rule.matchers.clone();
        of_streams.retain(|matcher| matcher.name != crate::LEVEL_LABEL);
        let streams = self.streams(&of_streams, ALL_TIME)?;
        let matches = |it: &StreamVolume| {
            LogLevel::ALL
                .into_iter()
                .any(|level| selector.matches(&it.stream, LineLevel::parsed(level)))
        };
        if streams.is_empty() || streams.iter().any(matches) {
            return Ok(!streams.is_empty());
        }

        // It may name a demoted label, or a level that senders give as metadata. Only the lines show those.
        let filter = LineFilter::default();
        let request = ScanRequest {
            matchers: &of_streams,
            order: ScanOrder::Backward,
            content: EntryContent::NoText,
            ..ScanRequest::all(&filter)
        };
        let mut is_matched = false;
        let mut lines = 0;
        self.scan(&request, &mut |found| {
            is_matched = selector.matches(found.stream, LineLevel::of(&found.placed.entry));
            lines += 1;
            let is_done = is_matched || lines >= SEARCHED_LINES_MAX;
            if is_done { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        Ok(is_matched)
    }

    /// Returns the least retention that `other` has for a level which it keeps for a shorter time.
    fn shortened_to_ns(&self, stream: &LogStream, other: &CompiledConfig) -> Option<i64> {
        let levels = self.view.config.example_levels().chain(other.example_levels());
        let shortened = levels.filter_map(|level| {
            let own_ns = self.view.config.own_retention_ns(stream, level);
            Some(other.own_retention_ns(stream, level)).filter(|others_ns| *others_ns < own_ns)
        });
        shortened.min()
    }
}

const SEARCHED_LINES_MAX: usize = 50_000;
