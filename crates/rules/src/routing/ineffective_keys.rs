//! Warns about keys of a channel that are valid, but have no effect beside its other keys, and about retired services.

use crate::yaml::{FileProblem, YamlNode};

/// Keys of one kind of channel that another of its keys puts out of use.
struct KeyConflict {
    kind: &'static str,
    /// Separated by spaces.
    keys: &'static str,
    overridden_by: &'static str,
}

/// Returns the warnings for all channels of a file whose receivers are known to be valid.
pub(super) fn channel_warnings(root: &YamlNode) -> Result<Vec<FileProblem>, FileProblem> {
    let mut warnings = Vec::new();
    warnings.extend(root.field("global").into_iter().flat_map(http_warnings));
    for receiver in root.list("receivers")? {
        for entry in receiver.entries()? {
            let Some(kind) = entry.name().strip_suffix("_configs") else { continue };
            for channel in entry.value.items()? {
                warnings.extend(connector_warning(kind, channel));
                warnings.extend(conflict_warnings(kind, channel));
                warnings.extend(dependency_warnings(kind, channel));
                warnings.extend(http_warnings(channel));
            }
        }
    }
    Ok(warnings)
}

fn connector_warning(kind: &str, channel: &YamlNode) -> Option<FileProblem> {
    let url = channel.field("webhook_url").or_else(|| channel.field("url"));
    let url = url.and_then(|url| url.text().ok()).unwrap_or_default().to_ascii_lowercase();
    let host = url.split(['/', ':', '?']).nth(3).unwrap_or_default();
    let is_connector = host.ends_with(".webhook.office.com")
        || matches!(host, "outlook.office.com" | "outlook.office365.com");

    (is_connector || kind == "msteams").then(|| {
        channel.problem(
            "Microsoft has retired the Office 365 connectors of Teams; \
             create a workflow in Teams, and put its URL under `msteamsv2_configs`",
        )
    })
}

fn conflict_warnings(kind: &str, channel: &YamlNode) -> Vec<FileProblem> {
    let mut warnings = Vec::new();
    for conflict in CONFLICTS.iter().filter(|conflict| conflict.kind == kind) {
        if given(channel, conflict.overridden_by).is_some() {
            let reason = format!(" together with `{}`", conflict.overridden_by);
            warnings
                .extend(conflict.keys.split(' ').filter_map(|key| warning(channel, key, &reason)));
        }
    }
    warnings
}

fn dependency_warnings(kind: &str, channel: &YamlNode) -> Vec<FileProblem> {
    let mut warnings = Vec::new();
    if KINDS_WITHOUT_MARKUP.split(' ').any(|known| known == kind) {
        warnings.extend(warning(
            channel,
            "allow_markup",
            ": this channel type receives labels unchanged",
        ));
    }
    // A channel with a webhook of its own does not use the app of `global`.
    if given(channel, "api_url").is_some() && given(channel, "app_token").is_none() {
        warnings.extend(warning(channel, "app_url", " without `app_token`"));
    }
    if let Some(threading) = channel.field("threading").filter(|it| !is_on(it, "enabled")) {
        warnings.extend(warning(threading, "thread_by_date", " without `enabled: true`"));
    }
    warnings
}

fn http_warnings(parent: &YamlNode) -> Vec<FileProblem> {
    let http = parent.field("http_config");
    let mut warnings = Vec::new();
    warnings.extend(http.and_then(|it| warning(it, "enable_http2", ": requests use HTTP/1.1")));

    for section in http.into_iter().chain(http.and_then(|http| http.field("oauth2"))) {
        let (keys, reason) =
            match (given(section, "proxy_url").is_some(), is_on(section, "proxy_from_environment"))
            {
                (false, false) => ("no_proxy proxy_connect_header", " without a proxy"),
                (false, true) => ("no_proxy", " with `proxy_from_environment`; set NO_PROXY"),
                (true, true) => ("proxy_from_environment", " together with `proxy_url`"),
                (true, false) => continue,
            };
        warnings.extend(keys.split(' ').filter_map(|key| warning(section, key, reason)));
    }

    if let Some(oauth2) = http.and_then(|http| http.field("oauth2")) {
        let grant = given(oauth2, "grant_type").and_then(|grant| grant.text().ok());
        let keys = match grant {
            Some("urn:ietf:params:oauth:grant-type:jwt-bearer") => "client_secret",
            _ => {
                "client_certificate_key client_certificate_key_id signature_algorithm iss audience claims"
            }
        };
        let reason = " with this `grant_type`";
        warnings.extend(keys.split(' ').filter_map(|key| warning(oauth2, key, reason)));
    }
    warnings
}

fn warning(section: &YamlNode, key: &str, reason: &str) -> Option<FileProblem> {
    Some(given(section, key)?.problem(format!("`{key}` has no effect{reason}")))
}

/// Returns the value of `key` or of `key_file`. Generated files write "" for what is not set.
fn given<'a>(section: &'a YamlNode, key: &str) -> Option<&'a YamlNode> {
    let values = [section.field(key), section.field(&format!("{key}_file"))];
    values.into_iter().flatten().find(|value| value.text() != Ok(""))
}

fn is_on(section: &YamlNode, key: &str) -> bool {
    section.field(key).is_some_and(|value| value.boolean() == Ok(true))
}

const CONFLICTS: [KeyConflict; 2] = [
    // Version 1 of PagerDuty's Events API has none of these.
    KeyConflict {
        kind: "pagerduty",
        keys: "routing_key severity source class component group images links",
        overridden_by: "service_key",
    },
    KeyConflict { kind: "slack", keys: "api_url", overridden_by: "app_token" },
];
const KINDS_WITHOUT_MARKUP: &str =
    "email webhook pagerduty pushover victorops incidentio ntfy sms http command alertmanager";
