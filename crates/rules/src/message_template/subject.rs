//! What and where, for a title: `DiskFull on db-1`.

use super::markup::TextLimit;
use crate::alert::ReportedAlert;
use crate::labels::{ALERT_NAME, LabelSet};
use std::collections::{BTreeSet, HashSet};

/// Names the alerts and their places. Where there are too many to name, it adds labels that all of them share.
pub(super) fn subject_of(alerts: &[&ReportedAlert]) -> String {
    let names = name_some(&distinct(alerts.iter().map(|alert| alert.labels.value(ALERT_NAME))));
    let names = if names.is_empty() { "Alert" } else { &names };

    let places = places_of(alerts);
    let shared = if places.len() > NAMES_MAX { shared_labels(alerts) } else { None };
    one_line(&match (name_some(&places), shared) {
        (places, _) if places.is_empty() => names.to_owned(),
        (places, Some(label)) => format!("{names} on {places} ({label})"),
        (places, None) => format!("{names} on {places}"),
    })
}

/// Returns the end of a title that says what has recovered, while other alerts still fire.
pub(super) fn recovery_of(resolved: &[&ReportedAlert]) -> String {
    if resolved.is_empty() {
        String::new()
    } else {
        format!("; resolved: {}", subject_of(resolved))
    }
}

pub(super) fn place_of(alert: &ReportedAlert) -> &str {
    first_of(&alert.labels, &PLACE_LABELS)
}

/// Returns the places without repetition. A host stands for the targets on it, in the position of the first of them.
fn places_of<'a>(alerts: &[&'a ReportedAlert]) -> Vec<&'a str> {
    let all: HashSet<&str> = alerts.iter().map(|alert| place_of(alert)).collect();
    let host_or_target = |place: &'a str| match place.rsplit_once(':') {
        Some((host, port)) if all.contains(host) && port.parse::<u16>().is_ok() => host,
        _ => place,
    };
    distinct(alerts.iter().map(|alert| host_or_target(place_of(alert))))
}

/// Returns up to [`SHARED_LABELS_MAX`] labels that all alerts have, as `site=fra`. Those that tell of a location come first.
fn shared_labels(alerts: &[&ReportedAlert]) -> Option<String> {
    let is_shared = |name: &str, value: &str| {
        !GENERIC_LABELS.contains(&name)
            && !value.is_empty()
            && alerts.iter().all(|alert| alert.labels.value(name) == value)
    };
    let labels = alerts.first()?.labels.0.iter();
    let mut shared: Vec<_> = labels.filter(|(name, value)| is_shared(name, value)).collect();
    shared.sort_by_key(|(name, _)| {
        LOCATION_LABELS.iter().position(|known| known == name).unwrap_or(usize::MAX)
    });

    let texts =
        shared.iter().take(SHARED_LABELS_MAX).map(|(name, value)| format!("{name}={value:.40}"));
    (!shared.is_empty()).then(|| texts.collect::<Vec<_>>().join(", "))
}

/// Keeps the first of equal names, and leaves out the empty one.
fn distinct<'a>(names: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut seen = BTreeSet::from([""]);
    names.filter(|name| seen.insert(name)).collect()
}

/// Returns `a, b and 7 more`.
fn name_some(names: &[&str]) -> String {
    match names {
        [first, second, rest @ ..] if names.len() > NAMES_MAX => {
            format!("{first}, {second} and {} more", rest.len())
        }
        all => all.join(", "),
    }
}

pub(super) fn first_of<'a>(labels: &'a LabelSet, names: &[&str]) -> &'a str {
    names.iter().map(|name| labels.value(name).trim()).find(|value| !value.is_empty()).unwrap_or("")
}

pub(super) fn one_line(text: &str) -> String {
    let words = text.split(|next: char| next.is_whitespace() || next.is_control());
    TITLE_LIMIT.cut(&words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" "))
}

pub(super) const PLACE_LABELS: [&str; 6] =
    ["host", "pod", "node", "agent_host", "instance", "broker"];
/// Nearly all alerts of one rule share these, so they point to no cause.
const GENERIC_LABELS: [&str; 4] = [ALERT_NAME, "severity", "job", "fstype"];
/// From the smallest to the largest.
const LOCATION_LABELS: [&str; 9] =
    ["rack", "room", "zone", "site", "dc", "datacenter", "location", "region", "cluster"];
const NAMES_MAX: usize = 3;
const SHARED_LABELS_MAX: usize = 2;
pub(super) const TITLE_LIMIT: TextLimit = TextLimit::Chars(240);
