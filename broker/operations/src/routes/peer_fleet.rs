//! Tells another broker about this one and its hosts, and carries out what an operator has asked there.

use crate::OperationServices;
use strobe_broker_alerting::view::PeerAlerting;
use strobe_broker_base::cluster::feature_gate::FeatureReport;
use strobe_broker_base::http::body::Json;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::response;
use strobe_broker_base::peers::encode_hosts;
use strobe_broker_hosts::question_service::ForwardedAnswer;
use strobe_wire::message::ApiResponse;

/// What a broker tells another that probes it.
#[derive(serde::Serialize, schemars::JsonSchema)]
pub(crate) struct ProbeAnswer {
    #[serde(flatten)]
    features: FeatureReport,
    #[serde(flatten)]
    alerting: PeerAlerting,
}

pub(crate) fn hosts(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<ApiResponse, ServiceError> {
    // Removed hosts are included. The asking broker hides them itself.
    Ok(response::bytes(200, encode_hosts(call.services.hosts.registered())))
}

pub(crate) fn vitals(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<ApiResponse, ServiceError> {
    let body = serde_json::to_vec(&call.services.health.vitals_report()).unwrap_or_default();
    Ok(response::new(200, response::JSON, body))
}

pub(crate) fn versions(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<ApiResponse, ServiceError> {
    Ok(response::serialized(&call.services.running_versions.local()))
}

pub(crate) fn probe(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<Json<ProbeAnswer>, ServiceError> {
    let alerting = call.services.alert_peers.own_answer();
    Ok(Json(ProbeAnswer { features: FeatureReport::own(), alerting }))
}

pub(crate) fn ask(call: &ServiceCall<'_, OperationServices>) -> Result<ApiResponse, ServiceError> {
    // The question is audited by the broker at which the operator asked it.
    let answer = match serde_json::from_slice(&call.request.body) {
        Ok(question) => call.services.host_questions.ask_for_peer(&question),
        Err(_) => ForwardedAnswer::NOT_HERE,
    };
    Ok(response::serialized(&answer))
}

pub(crate) fn share(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<ApiResponse, ServiceError> {
    let store = serde_json::from_slice(&call.request.body)
        .map_err(|_| ServiceError::invalid("invalid description of a store"))?;
    let progress = call.services.redis_sharing.on_offer(store)?;
    Ok(response::serialized(&progress))
}
