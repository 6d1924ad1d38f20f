//! The parameter `limit`, as in Prometheus 3: the first results are returned, with a warning if there are more.

use crate::routes::store_handler::QueryCall;
use strobe_broker_base::http::form::FormParams;
use strobe_broker_base::http::json::JsonBody;
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::query_error::ApiError;
use strobe_broker_base::http::response;
use strobe_promql::RemarkKind;
use strobe_wire::message::ApiResponse;

/// The most series, names or values that an answer may have.
#[derive(Clone, Copy, Debug)]
pub(super) struct ResultLimit {
    pub(super) count_max: usize,
}

impl ResultLimit {
    pub(crate) fn of(form: &FormParams) -> Result<Self, ApiError> {
        let invalid = |why| ApiError::BadRequest(format!("invalid parameter \"limit\": {why}"));
        let count = form.optional("limit").map_or(Ok(0), str::parse::<isize>);
        let count = count.map_err(|_| invalid("limit must be a whole number"))?;
        let count = usize::try_from(count).map_err(|_| invalid("limit must be non-negative"))?;
        Ok(Self { count_max: if count == 0 { usize::MAX } else { count } })
    }

    /// Like [`QueryCall::respond`], for a body with the first of `found_count` results.
    pub(super) fn respond(
        self,
        call: &QueryCall<'_>,
        mut body: JsonBody,
        found_count: usize,
    ) -> Result<ApiResponse, ApiError> {
        let mut warnings = call.query.warnings();
        warnings.extend((self.count_max < found_count).then(|| TRUNCATED.to_owned()));
        warnings.extend(call.query.engine.notes_of(&[RemarkKind::Warning]));
        body.warnings(&warnings);
        body.infos(&call.query.engine.notes_of(&[RemarkKind::Info, RemarkKind::Approximation]));
        response::within_limit(body, call.query.limits)
    }
}

pub(super) const LIMIT: RouteParam = RouteParam::number(
    "limit",
    "The maximum number of series, names or values to return. Default: 0, for all.",
);
/// Clients compare this text.
const TRUNCATED: &str = "results truncated due to limit";
