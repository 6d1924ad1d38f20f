//! `/api/v1/status/{config,flags,runtimeinfo}`, with the fields of Prometheus that have a meaning here.

use crate::ScrapeService;
use serde_json::json;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::response::success;
use strobe_broker_base::http::time::go_time;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::threads::lock;
use strobe_config::duration::format_ms;
use strobe_wire::message::ApiResponse;

pub(super) fn config(call: &ServiceCall<'_, ScrapeService>) -> Result<ApiResponse, ServiceError> {
    let yaml = call.services.config().map_or_else(String::new, |config| config.shown_text());
    Ok(success(&json!({ "yaml": yaml }), &[]))
}

pub(super) fn flags(call: &ServiceCall<'_, ScrapeService>) -> Result<ApiResponse, ServiceError> {
    let flags = json!({
        "config.file": call.services.broker.settings.text("broker.prometheus_config"),
        "query.lookback-delta": "5m",
        "storage.tsdb.retention.time": retention(call.services),
        "web.enable-admin-api": "false",
        "web.enable-lifecycle": "true",
        "web.enable-remote-write-receiver": "true",
    });
    Ok(success(&flags, &[]))
}

pub(super) fn runtime(call: &ServiceCall<'_, ScrapeService>) -> Result<ApiResponse, ServiceError> {
    let loaded = lock(&call.services.loaded);
    let info = json!({
        "startTime": go_time(Some(call.services.started_ms)),
        "serverTime": go_time(Some(wall_ms())),
        "reloadConfigSuccess": !loaded.has_reload_failed,
        "lastConfigTime": go_time(loaded.config.as_ref().map(|_| loaded.at_ms)),
        "storageRetention": retention(call.services),
    });
    Ok(success(&info, &[]))
}

/// How far back queries reach, by rollups.
fn retention(service: &ScrapeService) -> String {
    format_ms(service.store.age_max_ms())
}
