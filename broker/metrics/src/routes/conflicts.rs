//! Tells a sender of history which of its samples would be ignored, because their times have other values already.

use super::write::read_body;
use crate::MetricServices;
use crate::sample_conflicts::{SampleConflict, find_conflicts};
use crate::stored_samples::StoredSamples;
use schemars::JsonSchema;
use serde::Serialize;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::response;
use strobe_broker_base::system::request_memory::REQUEST_MEMORY;
use strobe_wire::message::ApiResponse;
use strobe_wire::utc::rfc3339;

/// The samples of a write whose times have other values already.
#[derive(Serialize, JsonSchema)]
pub(super) struct WriteConflicts {
    count: u64,
    /// Describes one of them.
    example: Option<String>,
    /// Whether every broker has answered, and the time still has its raw samples.
    is_complete: bool,
}

pub(super) fn find(call: &ServiceCall<'_, MetricServices>) -> Result<ApiResponse, ServiceError> {
    let mut memory = REQUEST_MEMORY.lease();
    let message = match read_body(call.request, &mut memory) {
        Ok(message) => message,
        Err(refusal) => return Ok(refusal),
    };
    let writes = &call.services.writes;
    let lookup = StoredSamples {
        store: &writes.intake.store,
        peers: writes.owners.peers(),
        scope: call.scope(),
    };

    let mut count = 0;
    let mut example = None;
    let is_complete =
        find_conflicts(lookup, &message, |SampleConflict { series, sent, stored }| {
            count += 1;
            example.get_or_insert_with(|| {
                format!(
                    "{} at {} is {stored}, not {}",
                    series.describe(),
                    rfc3339(sent.at_ms),
                    sent.value
                )
            });
        })?;
    Ok(response::serialized(&WriteConflicts { count, example, is_complete }))
}
