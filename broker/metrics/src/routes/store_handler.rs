//! Handlers that need only a store, and so also work without a broker.

use crate::query_service::QueryContext;
use strobe_broker_base::http::form::FormParams;
use strobe_broker_base::http::json::JsonBody;
use strobe_broker_base::http::query_error::ApiError;
use strobe_broker_base::http::response::{self};
use strobe_wire::message::ApiResponse;

/// The function that answers a route from the store.
#[derive(Clone, Copy)]
pub enum StoreHandler {
    /// Reads samples, under the limits and the deadline of a query.
    Query(fn(&QueryCall<'_>) -> Result<ApiResponse, ApiError>),
    /// Remote-write: see [`super::write`].
    Write,
}

/// A request, for a handler that only reads samples.
pub struct QueryCall<'a> {
    /// It can select only the series that the requester may see.
    pub query: &'a QueryContext<'a>,
    pub form: FormParams,
    /// What stands for the `{placeholder}` in the route's path, still percent-encoded.
    pub path_param: &'a str,
}

impl QueryCall<'_> {
    /// Completes the body with the warnings and notes that the evaluation has left.
    pub(crate) fn respond(&self, mut body: JsonBody) -> Result<ApiResponse, ApiError> {
        body.warnings(&self.query.warnings());
        body.infos(&self.query.engine.notes());
        response::within_limit(body, self.query.limits)
    }
}
