//! Turns the replicated deletions of series into what a store takes.

use super::deleted_patterns::pattern_deletions;
use crate::http::error::ServiceError;
use strobe_cluster::kinds::deletions::DeletionRecord;
use strobe_log_store::LogStore;
use strobe_store::{SeriesDeletion, Store, TimeRange};

/// Turns a replicated record into the deletion that a store applies.
pub fn parse(record: &DeletionRecord) -> Result<SeriesDeletion, ServiceError> {
    let selectors = record.selectors.iter().map(|text| strobe_promql::selector(text));
    let selectors = selectors.collect::<Result<_, _>>().map_err(ServiceError::invalid)?;
    Ok(SeriesDeletion {
        id: record.id,
        selectors,
        range: TimeRange { start_ms: record.start_ms, end_ms: record.end_ms },
    })
}

/// Returns a store's list: the requested deletions, and those that follow from deleted lines.
pub fn in_force(
    records: &[DeletionRecord],
    logs: &LogStore,
) -> Result<Vec<SeriesDeletion>, ServiceError> {
    records.iter().map(parse).chain(pattern_deletions(logs).into_iter().map(Ok)).collect()
}

/// Hides the deleted series in the store of a copy, whose own list is as old as its last contact with its origin.
pub fn hide_in_copy(requests: &[SeriesDeletion], copy: &Store) {
    // The list holds even if it is not saved, and the clone does not outlive this process.
    if let Err(why) = copy.set_deletions(requests) {
        log::debug!("the list of deleted series is not saved in a copy: {why}");
    }
}
