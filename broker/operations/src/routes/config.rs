//! `strobe config …`: shows, compares, tries and applies versions of the fleet's configuration.

use super::config_types::{
    BrokerRollout, HostRollout, ListedVersion, PreviewOptions, PublishedVersion, RollbackOptions,
    RolloutOptions, RolloutStatus, RunningSetting, VersionChoice, VersionListQuery, VersionPair,
};
use crate::OperationServices;
use crate::config_diff::diff;
use crate::config_history::{version_before, version_on_trial, version_text};
use crate::config_service::ConfigDraft;
use crate::retention_wait::{AT_ONCE_MARK, has_same_retention};
use strobe_broker_base::cluster::ConfigVersions;
use strobe_broker_base::http::body::{Json, PlainText, QueryString};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::settings::desired::Canary;
use strobe_cluster::kinds::versions::{ConfigVersion, VersionStage};

pub(crate) fn show(
    call: &ServiceCall<'_, OperationServices>,
    QueryString(choice): QueryString<VersionChoice>,
) -> Result<PlainText, ServiceError> {
    let versions = call.services.config.versions()?;
    let number = choice.number.unwrap_or(versions.in_force.number);
    Ok(PlainText(version_text(&versions, number)?.to_owned()))
}

pub(crate) fn history(
    call: &ServiceCall<'_, OperationServices>,
    QueryString(query): QueryString<VersionListQuery>,
) -> Result<Json<Vec<ListedVersion>>, ServiceError> {
    // By default the local copy is read, which also works without a quorum.
    let versions = match query.agreed {
        true => call.services.config.confirmed_versions()?,
        false => call.services.config.versions()?,
    };
    let list = versions.all.iter().map(|version| describe_version(&versions, version));
    Ok(Json(list.collect()))
}

pub(crate) fn compare(
    call: &ServiceCall<'_, OperationServices>,
    QueryString(pair): QueryString<VersionPair>,
) -> Result<PlainText, ServiceError> {
    let versions = call.services.config.versions()?;
    let to = pair.b.unwrap_or(versions.in_force.number);
    let from = pair.a.unwrap_or_else(|| version_before(&versions, to));

    let text = diff(version_text(&versions, from)?, version_text(&versions, to)?);
    Ok(PlainText(if text.is_empty() { "No differences." } else { text.trim_end() }.to_owned()))
}

pub(crate) fn status(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<Json<RolloutStatus>, ServiceError> {
    let OperationServices { config, hosts, running_versions, .. } = call.services;
    let versions = config.versions()?;
    let fleet = hosts.fleet();
    let running = running_versions.of_fleet(&fleet);

    let trial = version_on_trial(&versions).map(|version| {
        // The agreed state names a host only by its id.
        let name = version.canary.parse().map(|canary| config.canary_name(canary));
        PublishedVersion {
            number: version.number,
            canary: Some(name.unwrap_or_else(|_| version.canary.clone())),
        }
    });
    let broker_rows = running.brokers.iter().map(|(id, broker)| BrokerRollout {
        id: *id,
        version: broker.version,
        refused: broker.refused,
        why: broker.why.clone(),
        locked: broker.locked.clone(),
    });
    let host_rows = fleet.iter().map(|host| HostRollout {
        id: host.id().to_string(),
        instance: host.instance().to_owned(),
        connected: host.info.connected,
        configuration: running_versions.describe_host(&running, host),
    });

    Ok(Json(RolloutStatus {
        in_force: versions.in_force.number,
        trial,
        last: versions.all.last().map(|last| describe_version(&versions, last)),
        brokers: broker_rows.collect(),
        hosts: host_rows.collect(),
    }))
}

pub(crate) fn running(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<Json<Vec<RunningSetting>>, ServiceError> {
    let settings = call.services.config.running_settings();
    // Under `strobe up`, the settings also hold the keys of the agent and the dashboard.
    let keys = settings.names().filter(|key| key.starts_with("broker."));
    let rows = keys.map(|key| RunningSetting {
        key: key.into(),
        value: settings.shown(key),
        from: settings.origin(key),
    });
    Ok(Json(rows.collect()))
}

pub(crate) fn preview(
    call: &ServiceCall<'_, OperationServices>,
    QueryString(options): QueryString<PreviewOptions>,
) -> Result<PlainText, ServiceError> {
    let (draft, wait_until_ms) =
        (draft_of_body(call)?, call.services.health.expiry.wait_until_ms());
    Ok(PlainText(call.services.config_preview.describe(&draft, options.now, wait_until_ms)))
}

pub(crate) fn apply(
    call: &ServiceCall<'_, OperationServices>,
    QueryString(options): QueryString<RolloutOptions>,
) -> Result<Json<PublishedVersion>, ServiceError> {
    let draft = draft_of_body(call)?;
    let reason = options
        .reason
        .as_deref()
        .ok_or_else(|| ServiceError::invalid("expected a reason: --reason"))?;

    // The same text again is the way to end the waits that earlier versions have begun, on all brokers.
    let in_force = &draft.versions.in_force;
    let ends_wait = options.now
        && draft.is_unchanged()
        && options.base.is_none_or(|base| base == in_force.number)
        && call.services.health.expiry.wait_until_ms().is_some();
    if !ends_wait {
        draft.check_is_successor(options.base)?;
    }
    let skips_wait = ends_wait || options.now && !has_same_retention(&in_force.text, &draft.text);
    let reason = &format!("{reason}{}", if skips_wait { AT_ONCE_MARK } else { "" });

    let canary = match options.now {
        true => None,
        false => call.services.config.choose_canary(&draft, options.canary.as_deref())?,
    };
    publish(call, &draft, canary, reason)
}

pub(crate) fn roll_back(
    call: &ServiceCall<'_, OperationServices>,
    QueryString(options): QueryString<RollbackOptions>,
) -> Result<Json<PublishedVersion>, ServiceError> {
    let versions = call.services.config.confirmed_versions()?;
    let previous = version_before(&versions, versions.in_force.number);
    let to = options.number.unwrap_or(previous);

    // The history only grows: the old text is checked again and becomes a new version, without a trial.
    let draft = call.services.config.draft(version_text(&versions, to)?)?;
    let reason = options.reason.as_deref().map_or(String::new(), |why| format!(": {why}"));
    publish(call, &draft, None, &format!("back to version {to}{reason}"))
}

fn draft_of_body(call: &ServiceCall<'_, OperationServices>) -> Result<ConfigDraft, ServiceError> {
    let text = str::from_utf8(&call.request.body)
        .map_err(|_| ServiceError::invalid("the configuration is not UTF-8"))?;
    call.services.config.draft(text)
}

fn publish(
    call: &ServiceCall<'_, OperationServices>,
    draft: &ConfigDraft,
    canary: Option<Canary>,
    reason: &str,
) -> Result<Json<PublishedVersion>, ServiceError> {
    let config = &call.services.config;
    let number = config.publish(draft, call.requester.name(), canary, reason)?;
    let canary = canary.map(|canary| config.canary_name(canary));
    Ok(Json(PublishedVersion { number, canary }))
}

fn describe_version(versions: &ConfigVersions, version: &ConfigVersion) -> ListedVersion {
    let previous =
        version_text(versions, version_before(versions, version.number)).unwrap_or_default();
    let lines = diff(previous, &version.text);
    let count = |sign| lines.lines().filter(|line| line.starts_with(sign)).count();

    // A version keeps the stage `InForce` after a later one has replaced it.
    let stage = match version.stage() {
        VersionStage::InForce if version.number == versions.in_force.number => "in force",
        VersionStage::InForce => "replaced",
        VersionStage::OnTrial => "on trial",
        VersionStage::TakenBack => "taken back",
    };

    ListedVersion {
        number: version.number,
        at_ms: version.at_ms,
        author: version.author.clone(),
        reason: version.reason.clone(),
        stage: stage.into(),
        canary: version.canary.clone(),
        told: version.told.clone(),
        added: count('+'),
        removed: count('-'),
        diff: lines,
    }
}
