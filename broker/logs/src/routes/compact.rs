//! `strobe logs compact`: seals and compacts this broker's logs now.

use crate::{LogPayload, LogReply, LogServices};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strobe_broker_base::http::body::{Json, QueryString};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;

/// Identifies a compaction.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct CompactionTicket {
    /// The number that starting the compaction returned.
    pub ticket: u64,
}

/// The state of a compaction.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct CompactionStatus {
    pub is_done: bool,
    /// The size of this broker's logs on disk.
    pub bytes: u64,
    pub entries: u64,
    /// Why it failed.
    pub error: Option<String>,
}

pub(super) fn start(
    call: &ServiceCall<'_, LogServices>,
) -> Result<Json<CompactionTicket>, ServiceError> {
    match call.services.ingest.write(LogPayload::Seal) {
        LogReply::Stored => {
            Ok(Json(CompactionTicket { ticket: call.services.compactions.request() }))
        }
        LogReply::Retry(why) | LogReply::Uncopied(why) | LogReply::Refused(why) => {
            Err(ServiceError::unavailable(why))
        }
    }
}

pub(super) fn status(
    call: &ServiceCall<'_, LogServices>,
    QueryString(CompactionTicket { ticket }): QueryString<CompactionTicket>,
) -> Result<Json<CompactionStatus>, ServiceError> {
    let progress = call.services.compactions.progress();
    if !(1..=progress.requested).contains(&ticket) {
        return Err(ServiceError::not_found("no such compaction; the broker may have restarted"));
    }

    let is_done = ticket <= progress.finished;
    let stats = call.services.store.stats();
    let error = progress.error.filter(|_| is_done);
    Ok(Json(CompactionStatus { is_done, bytes: stats.bytes, entries: stats.entries, error }))
}
