//! Receives Influx line protocol, whose numbers become samples and whose strings become log lines.

use super::push_body::{StoredPush, store_body};
use crate::LogServices;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::system::request_memory::REQUEST_MEMORY;
use strobe_broker_metrics::routes::influx;
use strobe_formats::log_push::influx_texts;
use strobe_wire::message::ApiResponse;

#[expect(clippy::unnecessary_wraps, reason = "the signature of a handler")]
pub(super) fn write(call: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    Ok(influx::write(&call.services.sample_writes, call, |texts, body| {
        let memory = &mut REQUEST_MEMORY.lease();
        let stored = store_body(call, body, memory, None, |_, collector| {
            influx_texts::collect(texts, collector)
        });
        stored.map(|StoredPush { rejection, .. }| rejection)
    }))
}
