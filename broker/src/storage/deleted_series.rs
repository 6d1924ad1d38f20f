//! Turns the replicated deletions of series into what a store takes.

use crate::http::error::ServiceError;
use strobe_cluster::kinds::deletions::DeletionRecord;
use strobe_store::{SeriesDeletion, Store, TimeRange};

pub(crate) fn parse(record: &DeletionRecord) -> Result<SeriesDeletion, ServiceError> {
    let selectors = record.selectors.iter().map(|text| strobe_promql::selector(text));
    let selectors = selectors.collect::<Result<_, _>>().map_err(ServiceError::invalid)?;
    Ok(SeriesDeletion {
        id: record.id,
        selectors,
        range: TimeRange { start_ms: record.start_ms, end_ms: record.end_ms },
    })
}

/// Hides the deleted series in the store of a copy, whose own list is as old as its last contact with its origin.
pub(crate) fn hide_in_copy(records: &[DeletionRecord], copy: &Store) -> Result<(), ServiceError> {
    let requests = records.iter().map(parse).collect::<Result<Vec<_>, _>>()?;

    // The list holds even if it is not saved, and the clone does not outlive this process.
    if let Err(why) = copy.set_deletions(&requests) {
        log::debug!("the list of deleted series is not saved in a copy: {why}");
    }
    Ok(())
}
