//! Looks up what the brokers have stored of the series in a write.

use std::collections::{BTreeMap, BTreeSet};
use strobe_broker_base::peers::PeerClient;
use strobe_broker_base::system::clock::with_deadline;
use strobe_formats::remote_write::WrittenLabel;
use strobe_promql::{LabelScope, PeerSelection, PeerSelector};
use strobe_store::{LabelMatcher, MatchOp, PageDepth, ScanBuffers, ScanLimits, Store, TimeRange};
use strobe_wire::schema::Labels;

/// Where to look, and for whom.
#[derive(Clone, Copy)]
pub(super) struct StoredSamples<'a> {
    pub(super) store: &'a Store,
    pub(super) peers: &'a PeerClient,
    pub(super) scope: &'a LabelScope,
}

/// How much of the cluster's data a lookup has seen.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum LookupReach {
    Whole,
    /// Some of it may be missing, as from a copy that lags.
    Doubtful,
    /// Nobody has answered for some broker.
    Partial,
}

impl StoredSamples<'_> {
    /// Visits the raw samples within `range` of these series, and perhaps of some similar ones.
    pub(super) fn visit(
        self,
        series: &[&[WrittenLabel<'_>]],
        mut range: TimeRange,
        mut visit: impl FnMut(&Labels, &[i64], &[f64]),
    ) -> Result<LookupReach, String> {
        let matchers = common_matchers(series);
        let matchers = &*self.scope.narrow(&matchers);
        let mut store = self.store.for_query();
        let mut has_silent_member = false;

        // Before that, rollups would answer with times and values that nobody has written.
        range.start_ms = range.start_ms.max(store.levels_from(range, None).raw_ms);
        if series.is_empty() || range.start_ms > range.end_ms {
            return Ok(LookupReach::Whole);
        }

        if let Some(peers) = self.peers.reach() {
            let depth = PageDepth::Samples(None);
            let selection = PeerSelection { matchers, range, depth, limits: LIMITS, labels: None };
            match with_deadline(TIMEOUT_MS, |deadline| peers.select(selection, &store, deadline)) {
                Ok(parts) => {
                    range.start_ms =
                        range.start_ms.max(store.levels_from(range, Some(&parts)).raw_ms);
                    has_silent_member = peers.has_silent_member();
                    store = store.with(parts);
                }
                Err(_) => has_silent_member = true,
            }
        }

        let buffers = &mut ScanBuffers::new(&LIMITS);
        for part in store.select(matchers, range, &LIMITS).map_err(|why| why.to_string())? {
            let scanned = store.scan(&part, range, buffers, &mut |labels, times, values| {
                visit(labels, times, values);
                Ok(())
            });
            scanned.map_err(|why| why.to_string())?;
        }
        Ok(match has_silent_member {
            true => LookupReach::Partial,
            false if store.warnings().is_empty() => LookupReach::Whole,
            false => LookupReach::Doubtful,
        })
    }
}

/// Returns a matcher for each label that all series have, unless it has too many values.
fn common_matchers(series: &[&[WrittenLabel<'_>]]) -> Vec<LabelMatcher> {
    let mut by_name = BTreeMap::<&str, (usize, BTreeSet<&str>)>::new();
    for label in series.iter().copied().flatten() {
        let (count, values) = by_name.entry(label.name).or_default();
        *count += 1;
        values.insert(label.value);
    }

    let common = by_name.into_iter().filter(|(_, (count, values))| {
        *count == series.len()
            && values.iter().map(|value| value.len() + 1).sum::<usize>() <= PATTERN_BYTES_MAX
    });
    let matchers = common.map(|(name, (_, values))| {
        let (op, value) = match values.first() {
            Some(only) if values.len() == 1 => (MatchOp::Equal, (*only).to_owned()),
            _ => (MatchOp::Regex, Vec::from_iter(values.into_iter().map(regex::escape)).join("|")),
        };
        LabelMatcher { name: name.to_owned(), op, value }
    });
    matchers.collect()
}

const LIMITS: ScanLimits = ScanLimits { series_max: usize::MAX, samples_max: u64::MAX };
const TIMEOUT_MS: u64 = 8_000;
const PATTERN_BYTES_MAX: usize = 4096;
