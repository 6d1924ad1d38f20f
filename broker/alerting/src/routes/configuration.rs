//! `strobe alerts apply|reload|resume|route` and `/-/reload`: what alerting is configured by.

use crate::AlertingServices;
use crate::documents::ReloadScope;
use crate::files::RoutingFiles;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;
use strobe_broker_base::http::body::{PlainText, QueryString};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::response::success;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::threads::lock;
use strobe_broker_dashboards::ProvisioningScope;
use strobe_rules::matcher::parse_labels;
use strobe_wire::message::ApiResponse;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct RouteQuestion {
    /// A label of the alert, as `name=value`.
    #[serde(default)]
    label: Vec<String>,
}

pub(crate) fn apply(call: &ServiceCall<'_, AlertingServices>) -> Result<PlainText, ServiceError> {
    // The parser's own message could quote a secret, and would go into the audit log.
    let files: RoutingFiles = serde_json::from_slice(&call.request.body).map_err(|_| {
        ServiceError::invalid(r#"expected JSON like {"config":{"name":…,"text":…},"templates":[]}"#)
    })?;

    let mut lines = call.services.documents.apply_routing(&files, call.requester.name())?;
    lines.insert(0, format!("Applied {}.", files.config.name));
    Ok(respond(call, &lines.join("\nwarning: ")))
}

pub(crate) fn reload(call: &ServiceCall<'_, AlertingServices>) -> Result<PlainText, ServiceError> {
    let author = call.requester.name();
    let mut lines = call.services.dashboards.reload(ProvisioningScope::Always, author);
    lines.insert(0, call.services.reload(ReloadScope::All, author)?);
    Ok(respond(call, &lines.join("\n")))
}

pub(crate) fn reload_changed(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<PlainText, ServiceError> {
    // The list of dashboards shows which of their files have failed.
    call.services.dashboards.reload(ProvisioningScope::IfChanged, call.requester.name());

    // Anybody may ask for this. So it undoes nothing that the owner has applied, and quotes from no file.
    match call.services.reload(ReloadScope::Changed, call.requester.name()) {
        Ok(_) => Ok(respond(call, "Reloaded.")),
        Err(why) if why.is_temporary() => Err(why),
        Err(_) => Err(ServiceError::refused(
            "a file is invalid, so nothing has changed; see the broker's log, or run `strobe alerts reload`",
        )),
    }
}

pub(crate) fn alertmanagers(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<ApiResponse, ServiceError> {
    let status = lock(&call.services.alerts.forwarding);
    let [active, dropped] = [&status.active, &status.dropped]
        .map(|urls| Vec::from_iter(urls.iter().map(|url| json!({ "url": url }))));
    Ok(success(&json!({ "activeAlertmanagers": active, "droppedAlertmanagers": dropped }), &[]))
}

pub(crate) fn resume(call: &ServiceCall<'_, AlertingServices>) -> Result<PlainText, ServiceError> {
    let documents = &call.services.documents;
    let text = match documents.resume_sending()? {
        true if !documents.current().settings.send => {
            "The pause after the restore has ended, but nothing is sent while broker.alerts.send is false."
        }
        false if !documents.current().settings.send => {
            "Nothing is sent while broker.alerts.send is false."
        }
        true => "Notifications are now enabled, including for alerts that are already firing.",
        false => "Notifications were already enabled.",
    };
    Ok(respond(call, text))
}

pub(crate) fn explain(
    call: &ServiceCall<'_, AlertingServices>,
    QueryString(question): QueryString<RouteQuestion>,
) -> Result<PlainText, ServiceError> {
    let labels =
        parse_labels(question.label.iter().map(String::as_str)).map_err(ServiceError::invalid)?;
    Ok(match &call.services.documents.current().routing {
        Some(routing) => {
            PlainText(routing.config.explain(&labels, wall_ms()).trim_end().to_owned())
        }
        None => PlainText(
            "No receivers, because no routes are configured. Run `strobe alerts apply alertmanager.yml`."
                .to_owned(),
        ),
    })
}

/// Hands the routing to the dispatcher before the answer leaves, so that the next request finds it in force.
fn respond(call: &ServiceCall<'_, AlertingServices>, text: &str) -> PlainText {
    call.services.alerts.update_routing();
    call.services.alerts.work.raise();
    PlainText(text.to_owned())
}
