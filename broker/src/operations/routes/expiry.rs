//! `strobe store resume-expiry`: confirms the broker's clock and limits.

use crate::http::body::PlainText;
use crate::http::call::ServiceCall;
use crate::http::error::ServiceError;
use crate::operations::OperationServices;

pub(super) fn resume(call: &ServiceCall<'_, OperationServices>) -> Result<PlainText, ServiceError> {
    call.services.health.expiry.resume().map(PlainText)
}
