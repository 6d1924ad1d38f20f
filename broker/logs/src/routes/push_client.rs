//! Receives the batches of the client library.
//!
//! The library drops a batch only after 204 or 422. So what an operator can correct, such as a key's scope, gets
//! another status.

use super::push_rights::violation;
use crate::ingest::counts::LogIngestEvent;
use crate::{LogPayload, LogReply, LogServices};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::response::{no_content, text_with_status};
use strobe_broker_base::system::clock::wall_ns;
use strobe_log_pipeline::{ClientBatchError, decode_client_batch};
use strobe_promql::LabelScope;
use strobe_wire::logs::LogRun;
use strobe_wire::message::ApiResponse;

pub(super) fn push(call: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    let services = call.services;
    let runs = match decode_client_batch(&call.request.body, &[]) {
        Ok(runs) => runs,
        Err(error) => {
            services.ingest.counts().add(LogIngestEvent::Malformed, 1);
            let status = if matches!(error, ClientBatchError::Invalid(_)) { 422 } else { 501 };
            return Ok(text_with_status(status, &error.to_string()));
        }
    };

    let scope = call.scope();
    if let Some(why) = first_violation(scope, &runs) {
        return Ok(text_with_status(403, &why));
    }
    let runs = match services.pipelines.process_runs(runs, wall_ns()) {
        Ok(runs) => runs,
        Err(reply) => return Ok(respond(reply)),
    };
    if let Some(why) = first_violation(scope, &runs) {
        return Ok(text_with_status(403, &format!("after the log pipelines, {why}")));
    }
    Ok(respond(services.ingest.write(LogPayload::Client(runs))))
}

fn first_violation(scope: &LabelScope, runs: &[LogRun]) -> Option<String> {
    runs.iter().find_map(|run| violation(scope, &run.labels, &run.entries))
}

fn respond(reply: LogReply) -> ApiResponse {
    match reply {
        LogReply::Stored => no_content(),
        LogReply::Retry(why) | LogReply::Uncopied(why) => text_with_status(503, &why),
        LogReply::Refused(why) => text_with_status(422, &why),
    }
}
