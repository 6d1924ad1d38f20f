//! `strobe store resume-expiry` and `forget-losses`: the operator's word on a broker's clock, limits and lost files.

use crate::OperationServices;
use strobe_broker_base::http::body::PlainText;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::storage::state_dir::LOST_STORE_FILE;
use strobe_broker_base::system::broker_health::BrokerFault;

pub(super) fn resume(call: &ServiceCall<'_, OperationServices>) -> Result<PlainText, ServiceError> {
    call.services.health.expiry.resume().map(PlainText)
}

pub(super) fn forget_losses(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<PlainText, ServiceError> {
    let health = &call.services.health;
    let store = &health.store;
    let has_lost_store =
        std::fs::remove_file(call.services.cluster.config.dir.join(LOST_STORE_FILE)).is_ok();
    health.peers.health.set(BrokerFault::LostStore, false);
    let forgotten = store.forget_missing_segments().map_err(ServiceError::unavailable)?;
    let had_gap = health.restore_gap.forget().map_err(ServiceError::unavailable)?;
    let others = match (has_lost_store, health.missing_log_segments().is_empty()) {
        (true, _) => " Nor do they warn of the lost directory.",
        (_, false) => " They warn of missing segments of logs until those expire.",
        _ if had_gap => " Nor do they warn of the time that the restore has lost.",
        _ => "",
    };
    match store.missing_segments().first() {
        Some(name) => Err(ServiceError::conflict(format!(
            "the file {name} exists, but was not read at the start: restart the broker, or delete the file to give it up"
        ))),
        None => Ok(PlainText(format!(
            "Missing segments that queries no longer warn of: {forgotten}.{others}"
        ))),
    }
}
