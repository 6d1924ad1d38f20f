//! Probes of the broker's health. At the HTTP port, `strobe-viz` answers these paths itself.

use crate::OperationServices;
use strobe_broker_base::http::body::PlainText;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::response;
use strobe_broker_base::system::threads::lock;
use strobe_wire::message::ApiResponse;

pub(crate) fn healthy(_: &ServiceCall<'_, OperationServices>) -> Result<PlainText, ServiceError> {
    // This takes no lock, so the command line can use it to tell a busy broker from a dead one.
    Ok(PlainText("Strobe is healthy.".to_owned()))
}

pub(crate) fn ready(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<ApiResponse, ServiceError> {
    let health = &call.services.health;
    if let Some(why) = health.peers.health.refusal().or_else(|| lock(&health.unready).clone()) {
        return Ok(response::text_with_status(503, &format!("Strobe is not ready: {why}.")));
    }
    if health.peers.health.disk().writer.is_stalled() {
        return Ok(response::text_with_status(
            503,
            "Strobe is not ready: its disk is not responding.",
        ));
    }
    Ok(match health.is_stopping() {
        true => response::text_with_status(503, "Strobe is stopping."),
        false => response::text("Strobe is ready."),
    })
}

pub(crate) fn writable(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<ApiResponse, ServiceError> {
    let readiness = ready(call)?;
    if readiness.status != 200 {
        return Ok(readiness);
    }

    let health = &call.services.health;
    let obstacle = health
        .peers
        .health
        .check_writable()
        .err()
        .or_else(|| health.copies.acknowledgement_obstacle());
    Ok(match obstacle {
        Some(why) => {
            response::text_with_status(503, &format!("Strobe acknowledges no writes: {why}."))
        }
        None => response::text("Strobe acknowledges writes."),
    })
}
