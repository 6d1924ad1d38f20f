//! Serves this broker's part of another broker's log query.

use super::params::with_engine;
use crate::LogServices;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::response;
use strobe_wire::message::ApiResponse;

pub(super) fn answer(call: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    with_engine(call, |engine| Ok(response::bytes(200, engine.answer_peer(&call.request.body))))
}
