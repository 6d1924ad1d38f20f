//! `strobe store resume-expiry` and `forget-losses`: the operator's word on a broker's clock, limits and lost files.

use crate::http::body::PlainText;
use crate::http::call::ServiceCall;
use crate::http::error::ServiceError;
use crate::operations::OperationServices;

pub(super) fn resume(call: &ServiceCall<'_, OperationServices>) -> Result<PlainText, ServiceError> {
    call.services.health.expiry.resume().map(PlainText)
}

pub(super) fn forget_losses(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<PlainText, ServiceError> {
    let store = &call.services.health.store;
    let forgotten = store.forget_missing_segments().map_err(ServiceError::unavailable)?;
    match store.missing_segments().first() {
        Some(name) => Err(ServiceError::conflict(format!(
            "the file {name} exists, but was not read at the start: restart the broker, or delete the file to give it up"
        ))),
        None => {
            Ok(PlainText(format!("Missing segments that queries no longer warn of: {forgotten}.")))
        }
    }
}
