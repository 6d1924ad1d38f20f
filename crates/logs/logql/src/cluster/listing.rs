//! Lists streams under the labels that they were sent with.
//!
//! The index knows only the names of demoted labels. Where their values matter, the entries are read.

use super::task::{LocalScan, ScanPlan};
use crate::error::LogQueryError;
use crate::metric::scan::series_bytes;
use foldhash::HashMap;
use std::collections::BTreeSet;
use std::collections::hash_map::Entry;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use strobe_log_store::{
    EntryContent, LabelRestorer, LineFilter, ScanOrder, StreamVolume, demoted_names, with_demoted,
};
use strobe_store::LabelMatcher;

impl LocalScan<'_> {
    /// Lists the selected streams. A demoted label stays so unless its name `is_wanted`.
    pub(crate) fn streams(
        &mut self,
        matchers: &[LabelMatcher],
        time_ns: Range<i64>,
        is_wanted: &dyn Fn(&str) -> bool,
    ) -> Result<Vec<StreamVolume>, LogQueryError> {
        let mut streams = self.stored_streams(matchers, time_ns.clone())?;

        let tests = self.engine.scope.narrow(matchers);
        let matters = |name: &&str| is_wanted(name) || tests.iter().any(|test| test.name == *name);
        let demoted = streams.iter().flat_map(|volume| demoted_names(&volume.stream.labels));
        let names: BTreeSet<_> = demoted.filter(matters).map(str::to_owned).collect();
        if names.is_empty() {
            return Ok(streams);
        }

        streams.retain(|volume| !demoted_names(&volume.stream.labels).any(|it| names.contains(it)));
        let mut narrowed = matchers.to_vec();
        narrowed.push(with_demoted(&names.iter().map(String::as_str).collect::<Vec<_>>()));
        let restored = names.into_iter().filter(|name| is_wanted(name)).collect();
        streams.extend(self.count_entries(&narrowed, time_ns, LabelRestorer::only(restored))?);

        // Some of a stream's entries may have been stored before its label was demoted.
        streams.sort_unstable_by(|a, b| a.stream.labels.cmp(&b.stream.labels));
        streams.dedup_by(|later, kept| {
            let is_same = later.stream.id == kept.stream.id;
            if is_same {
                kept.chunks += later.chunks;
                kept.entries += later.entries;
                kept.bytes += later.bytes;
            }
            is_same
        });
        Ok(streams)
    }

    fn count_entries(
        &mut self,
        matchers: &[LabelMatcher],
        time_ns: Range<i64>,
        restorer: LabelRestorer,
    ) -> Result<Vec<StreamVolume>, LogQueryError> {
        let plan = ScanPlan {
            matchers,
            time_ns,
            filter: &LineFilter::default(),
            order: ScanOrder::Any,
            after: None,
            content: EntryContent::Full,
        };
        let mut budget = self.engine.limits.memory();
        let mut volumes = HashMap::<u64, StreamVolume>::default();
        self.scan_restoring(&plan, restorer, |scanned| {
            let volume = match volumes.entry(scanned.stream.id) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => {
                    budget.charge(series_bytes(&scanned.stream.labels))?;
                    let stream = Arc::clone(scanned.stream);
                    new.insert(StreamVolume { stream, chunks: 1, entries: 0, bytes: 0 })
                }
            };
            volume.entries += 1;
            volume.bytes += scanned.placed.entry.text.len() as u64;
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(volumes.into_values().collect())
    }
}
