//! The routes of dashboards.
//!
//! A dashboard holds queries and no data, so accounts that are limited by label may read all of them. They may
//! change none, because everybody shares them.

use super::edits::{DashboardEdit, EditBase, EditOutcome, parse_folder};
use super::file::DashboardFile;
use super::json_text::{compact, member};
use super::service::{DashboardService, LoadedDashboard};
use super::table::{DashboardHead, DashboardVersion, PackedDashboard};
use schemars::JsonSchema;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use strobe_broker_base::http::audit_event::AuditNote;
use strobe_broker_base::http::body::{Json, QueryString, decode_json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::handler::{ServiceHandler, route};
use strobe_broker_base::http::response;
use strobe_broker_base::http::route_entry::RouteAccess::{Alerting, Read};
use strobe_broker_base::http::route_entry::RouteAudit::Always;
use strobe_broker_base::http::route_entry::RouteEntry;
use strobe_broker_base::http::route_entry::RouteMethods::{Get, Post};
use strobe_broker_base::http::route_entry::RouteScope::{Refused, Unaffected};
use strobe_broker_base::system::clock::wall_ms;
use strobe_wire::message::ApiResponse;

#[derive(Deserialize, JsonSchema)]
struct DashboardSearch {
    /// Words that must all occur in the title, the folder or the tags.
    query: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
struct DashboardChoice {
    /// The dashboard's uid.
    uid: String,
    /// An earlier version. Default: the current one.
    version: Option<u64>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct DashboardUid {
    /// The dashboard's uid.
    uid: String,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct DashboardUpload {
    /// Grafana's JSON model. Without a `uid`, it gets a new one.
    #[serde(rename = "dashboard")]
    #[schemars(with = "Value")]
    _dashboard: IgnoredAny,
    /// A path such as `Team/Databases`. Default: the current folder.
    folder: Option<String>,
    /// The version that was edited.
    base_version: Option<u64>,
    /// Replaces any version.
    #[serde(default)]
    overwrite: bool,
    /// A note for the history.
    message: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
struct DashboardImportOptions {
    /// A path such as `Team/Databases`.
    folder: Option<String>,
    /// Replaces a dashboard with the same uid.
    overwrite: bool,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct DashboardText {
    /// The contents of a dashboard file.
    text: String,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct DashboardRestore {
    uid: String,
    /// The version to bring back.
    version: u64,
    /// The current version.
    base_version: u64,
}

/// The stored and the provisioned dashboards.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct DashboardList {
    pub dashboards: Vec<DashboardSummary>,
    /// The provisioned files that this broker could not load.
    pub errors: Vec<String>,
    /// Whether the requester may create dashboards.
    pub can_edit: bool,
}

/// A dashboard, without its JSON.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct DashboardSummary {
    pub uid: String,
    pub title: String,
    pub folder: String,
    pub tags: Vec<String>,
    pub version: u64,
    pub updated_ms: i64,
    pub updated_by: String,
    pub is_provisioned: bool,
}

#[derive(Serialize, JsonSchema)]
struct StoredDashboard {
    uid: String,
    folder: String,
    version: u64,
    updated_ms: i64,
    updated_by: String,
    is_provisioned: bool,
    can_edit: bool,
    /// The JSON as it was saved.
    dashboard: Value,
}

#[derive(Serialize, JsonSchema)]
struct DashboardHistory {
    /// Newest first.
    versions: Vec<DashboardVersion>,
}

/// The version of a dashboard that was just saved.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct SavedDashboard {
    pub uid: String,
    pub version: u64,
}

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
pub fn routes() -> Vec<RouteEntry<ServiceHandler<DashboardService>>> {
    vec![
        route(Get, "/api/strobe/v1/dashboards", Read, Unaffected, list)
            .summary("Lists or searches dashboards."),
        route(Get, "/api/strobe/v1/dashboards/get", Read, Unaffected, show)
            .summary("Returns a dashboard, or an earlier version of it.")
            .returns_json::<StoredDashboard>(),
        route(Get, "/api/strobe/v1/dashboards/versions", Read, Unaffected, versions)
            .summary("Lists the versions of a dashboard."),
        route(Post, "/api/strobe/v1/dashboards/save", Alerting, Refused, save)
            .summary("Saves a dashboard. Responds with 409 if `base_version` is not the current version.")
            .takes_json::<DashboardUpload>()
            .changes_alerting()
            .audit(Always),
        route(Post, "/api/strobe/v1/dashboards/import", Alerting, Refused, import)
            .summary("Imports a Grafana dashboard file, sent as `text` or as the whole body.")
            .takes_json::<DashboardText>()
            .changes_alerting()
            .audit(Always),
        route(Post, "/api/strobe/v1/dashboards/restore", Alerting, Refused, restore)
            .summary("Saves an earlier version of a dashboard as a new one.")
            .changes_alerting()
            .audit(Always),
        route(Post, "/api/strobe/v1/dashboards/delete", Alerting, Refused, delete)
            .summary("Deletes a dashboard with all its versions.")
            .changes_alerting()
            .audit(Always),
    ]
}

fn list(
    call: &ServiceCall<'_, DashboardService>,
    QueryString(search): QueryString<DashboardSearch>,
) -> Result<Json<DashboardList>, ServiceError> {
    let heads = call.services.search(search.query.as_deref().unwrap_or_default())?;
    let dashboards = heads.into_iter().map(|head| DashboardSummary {
        uid: head.uid,
        title: head.title,
        folder: head.folder,
        tags: head.tags,
        version: head.stamp.version,
        updated_ms: head.stamp.updated_ms,
        updated_by: head.stamp.updated_by,
        is_provisioned: head.source.is_some(),
    });
    let errors = call.services.file_errors();
    Ok(Json(DashboardList { dashboards: dashboards.collect(), errors, can_edit: can_edit(call) }))
}

fn show(
    call: &ServiceCall<'_, DashboardService>,
    QueryString(choice): QueryString<DashboardChoice>,
) -> Result<ApiResponse, ServiceError> {
    let LoadedDashboard { head, stamp, json } = call.services.load(choice.uid, choice.version)?;
    let mut response = response::serialized(&StoredDashboard {
        uid: head.uid,
        folder: head.folder,
        version: stamp.version,
        updated_ms: stamp.updated_ms,
        updated_by: stamp.updated_by,
        is_provisioned: head.source.is_some(),
        can_edit: can_edit(call) && head.source.is_none(),
        dashboard: Value::Null,
    });

    // The stored text replaces the last field, so that it is not parsed and written anew.
    let envelope = response.body.strip_suffix(b"null}").expect("`dashboard` is the last field");
    response.body = [envelope, json.as_bytes(), b"}"].concat();
    Ok(response)
}

fn versions(
    call: &ServiceCall<'_, DashboardService>,
    QueryString(DashboardUid { uid }): QueryString<DashboardUid>,
) -> Result<Json<DashboardHistory>, ServiceError> {
    Ok(Json(DashboardHistory { versions: call.services.history(uid)? }))
}

fn save(call: &ServiceCall<'_, DashboardService>) -> Result<Json<SavedDashboard>, ServiceError> {
    let upload: DashboardUpload = decode_json(&call.request.body)?;
    let body = str::from_utf8(&call.request.body).map_err(ServiceError::invalid)?;
    let body = compact(body.trim_start_matches('\u{feff}'));
    let file = DashboardFile::parse(member(&body, "dashboard").unwrap_or("null"))
        .map_err(ServiceError::invalid)?;

    // Two new dashboards may have the same title.
    let mut seed = [0; 16];
    getrandom::fill(&mut seed).map_err(ServiceError::unavailable)?;

    let base = match upload.base_version {
        _ if upload.overwrite => EditBase::Anything,
        Some(version) => EditBase::Version(version),
        None => EditBase::Nothing,
    };
    let message = upload.message.unwrap_or_default();
    store(call, file.or_uid_from(&seed), upload.folder, base, message)
}

fn import(
    call: &ServiceCall<'_, DashboardService>,
    QueryString(options): QueryString<DashboardImportOptions>,
) -> Result<Json<SavedDashboard>, ServiceError> {
    let file = match decode_json(&call.request.body) {
        Ok(DashboardText { text }) => DashboardFile::parse(&text),
        Err(_) => DashboardFile::decode(&call.request.body),
    };
    let file = file.map_err(ServiceError::invalid)?;

    let folder = options.folder.or_else(|| file.folder.clone());
    let file = file.or_stable_uid(&parse_folder(folder.as_deref().unwrap_or_default())?);
    let base = if options.overwrite { EditBase::AnythingDifferent } else { EditBase::Nothing };
    store(call, file, folder, base, "Imported".to_owned())
}

fn restore(
    call: &ServiceCall<'_, DashboardService>,
    Json(DashboardRestore { uid, version, base_version }): Json<DashboardRestore>,
) -> Result<Json<SavedDashboard>, ServiceError> {
    let earlier = call.services.load(uid, Some(version))?;
    let file = DashboardFile::parse(&earlier.json).map_err(ServiceError::refused)?;
    store(call, file, None, EditBase::Version(base_version), format!("Restored version {version}"))
}

fn delete(
    call: &ServiceCall<'_, DashboardService>,
    Json(DashboardUid { uid }): Json<DashboardUid>,
) -> Result<Json<SavedDashboard>, ServiceError> {
    let head = call.services.delete(uid)?;
    call.note(AuditNote { before: Some(audited(&head)), ..AuditNote::default() });
    Ok(Json(SavedDashboard { uid: head.uid, version: head.stamp.version }))
}

fn store(
    call: &ServiceCall<'_, DashboardService>,
    file: DashboardFile,
    folder: Option<String>,
    base: EditBase,
    message: String,
) -> Result<Json<SavedDashboard>, ServiceError> {
    let EditOutcome { before, after } = call.services.save(DashboardEdit {
        dashboard: PackedDashboard::of(file),
        folder,
        base,
        author: call.requester.name().to_owned(),
        message,
        now_ms: wall_ms(),
    })?;

    let before = before.as_ref().map(audited);
    call.note(AuditNote { before, after: Some(audited(&after)), ..AuditNote::default() });
    Ok(Json(SavedDashboard { uid: after.uid, version: after.stamp.version }))
}

fn can_edit(call: &ServiceCall<'_, DashboardService>) -> bool {
    call.may_change_alerting && !call.scope().is_limited()
}

/// The history has the contents, which would fill the audit log.
fn audited(head: &DashboardHead) -> Value {
    json!({ "uid": head.uid, "title": head.title, "folder": head.folder, "version": head.stamp.version })
}
