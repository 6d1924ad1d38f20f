//! What the API answers when the dispatcher refuses a change.

use strobe_broker_base::http::error::ServiceError;
use strobe_rules::dispatch::DispatchError;

pub(super) fn refusal_of(error: DispatchError) -> ServiceError {
    match error {
        DispatchError::NotFound(_) => ServiceError::not_found(error),
        DispatchError::Full(_) => ServiceError::refused(error),
        DispatchError::Invalid(_) => ServiceError::invalid(error),
    }
}
