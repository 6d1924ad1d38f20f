//! What the default message says, in no markup yet: what, where, since when, what to do.
//!
//! Its reader has just been woken and holds a phone. The worst and newest alerts come first, and what all of
//! them share is said once.

use super::authors::AnnotationAuthors;
use super::data::MessageInput;
use super::markup::{NamedLink, TextLimit};
use super::subject::{
    PLACE_LABELS, TITLE_LIMIT, first_of, one_line, place_of, recovery_of, subject_of,
};
use crate::alert::ReportedAlert;
use crate::go_template::go_time::GoTime;
use crate::labels::ALERT_NAME;
use crate::log_rules::{LINES_ANNOTATION, LINK_ANNOTATION, LOG_LINES_MAX};
use crate::notification::{AlertCause, Notification, NotificationContext};
use crate::rule_template::{MarkedText, TextPiece};
use std::cmp::Reverse;
use std::collections::BTreeSet;

pub(super) struct MessageSummary {
    /// One line that is enough on a locked screen.
    pub title: MarkedText,
    /// The title as Alertmanager writes it.
    pub label_title: String,
    /// What and where: `DiskFull on db-1`.
    pub subject: String,
    /// That of the worst firing alert.
    pub severity: String,
    pub firing_count: usize,
    pub resolved_count: usize,
    pub entries: Vec<SummaryEntry>,
    /// The description and the action that all entries share.
    pub description: MarkedText,
    pub action: MarkedText,
    pub links: Vec<NamedLink>,
}

/// One alert. Its description, action and runbook are empty if the message has them once for all.
pub(super) struct SummaryEntry {
    pub is_firing: bool,
    pub headline: MarkedText,
    /// Whether the headline says no more than the title.
    pub repeats_title: bool,
    /// Since when, and the value.
    pub facts: String,
    /// What stood out when it began.
    pub findings: Vec<String>,
    pub description: MarkedText,
    pub action: MarkedText,
    pub runbook: Option<NamedLink>,
    /// The log lines behind the alert, or the output of its job, oldest first.
    pub log_lines: Vec<String>,
    /// The page with all of them, unless the message has that link once for all.
    pub logs: Option<NamedLink>,
    /// The labels and annotations that nothing else shows.
    pub details: MarkedText,
}

impl MessageSummary {
    pub(super) fn new(
        input: &MessageInput<'_>,
        authors: &AnnotationAuthors,
        context: &NotificationContext,
    ) -> Self {
        let cause_of = |alert: &ReportedAlert| context.causes.get(&alert.labels.fingerprint());
        let (resolved, firing): (Vec<_>, Vec<_>) = reading_order(input.notification)
            .into_iter()
            .partition(|alert| input.is_resolved(alert));

        // While anything fires, the title begins with that.
        let leading = if firing.is_empty() { &resolved } else { &firing };
        let subject = subject_of(leading);
        let recovery = if firing.is_empty() { String::new() } else { recovery_of(&resolved) };
        let shared = |names| shared_annotation(&firing, names, authors);
        let summary = shared(SUMMARY_NAMES).to_one_line();
        let separator = if summary.as_str().is_empty() { "" } else { ": " };
        let mut title = summary.after(&format!("{} {subject}{separator}", input.status_tag()));
        title.push(TextPiece::inserted(&recovery));

        let mut message = Self {
            title: TITLE_LIMIT.cut_marked(&title),
            label_title: input.label_title(),
            subject,
            severity: one_line(firing.first().map_or("", |alert| alert.labels.value("severity"))),
            firing_count: firing.len(),
            resolved_count: resolved.len(),
            entries: Vec::new(),
            description: PARAGRAPH_LIMIT.cut_marked(&shared(DESCRIPTION_NAMES)),
            action: PARAGRAPH_LIMIT.cut_marked(&shared(ACTION_NAMES)),
            links: links_of(input, &firing, firing.iter().find_map(|alert| cause_of(alert))),
        };
        let shown = firing.iter().take(ENTRIES_MAX).chain(resolved.iter().take(ENTRIES_MAX));
        message.entries = shown
            .map(|alert| message.entry(input, alert, authors).with_cause(cause_of(alert)))
            .collect();
        message
    }

    /// Returns the sentence that counts the alerts after the first `shown_count`. Empty if there are none.
    pub(super) fn rest_after(&self, shown_count: usize) -> String {
        let firing = self.entries.iter().take(shown_count).filter(|entry| entry.is_firing).count();
        match (self.firing_count - firing, self.resolved_count - (shown_count - firing)) {
            (0, 0) => String::new(),
            (firing, 0) => format!("Not shown: {firing} firing."),
            (0, resolved) => format!("Not shown: {resolved} resolved."),
            (firing, resolved) => format!("Not shown: {firing} firing, {resolved} resolved."),
        }
    }

    fn entry(
        &self,
        input: &MessageInput<'_>,
        alert: &ReportedAlert,
        authors: &AnnotationAuthors,
    ) -> SummaryEntry {
        let is_firing = !input.is_resolved(alert);
        let place = place_of(alert);
        let summary = shared_annotation(&[alert], SUMMARY_NAMES, authors);
        let headline = match summary.as_str() {
            "" => subject_of(&[alert]).into(),
            text if text.contains(place) => summary.to_one_line(),
            _ => summary.after(&format!("{place}: ")).to_one_line(),
        };
        // A long URL takes no room on the screen.
        let has_link = headline.pieces().any(|it| it.is_authored && it.text.contains("://"));
        let headline = if has_link { PARAGRAPH_LIMIT } else { TITLE_LIMIT }.cut_marked(&headline);

        // Nothing is left to do about a resolved alert.
        let unless_shared =
            |names, shared: &MarkedText| match is_firing && shared.as_str().is_empty() {
                true => PARAGRAPH_LIMIT.cut_marked(&shared_annotation(&[alert], names, authors)),
                false => MarkedText::default(),
            };
        let runbook = runbook_link(input, runbook_of(alert));
        let log_lines = alert.annotations.value(LINES_ANNOTATION).lines().take(LOG_LINES_MAX + 1);
        let logs = NamedLink::new("Logs", logs_url_of(alert));
        SummaryEntry {
            is_firing,
            repeats_title: summary.as_str().is_empty()
                && self.firing_count + self.resolved_count == 1,
            log_lines: log_lines.map(|line| PARAGRAPH_LIMIT.cut(line)).collect(),
            logs: logs.filter(|link| !self.links.contains(link)),
            headline: if is_firing { headline } else { headline.after("Resolved: ") },
            facts: facts_of(input, alert),
            findings: Vec::new(),
            description: unless_shared(DESCRIPTION_NAMES, &self.description),
            action: unless_shared(ACTION_NAMES, &self.action),
            details: self.details_of(alert, runbook.is_some(), authors),
            runbook: runbook.filter(|link| is_firing && !self.links.contains(link)),
        }
    }

    fn details_of(
        &self,
        alert: &ReportedAlert,
        has_runbook: bool,
        authors: &AnnotationAuthors,
    ) -> MarkedText {
        let labels = alert.labels.0.iter().filter(|(name, value)| match name.as_str() {
            ALERT_NAME => self.subject.split(" on ").next() != Some(value),
            name => !(PLACE_LABELS.contains(&name) && *value == place_of(alert)),
        });

        // A runbook that is no web address may still be the instructions themselves.
        let runbook = if has_runbook { runbook_of(alert) } else { "" };
        let said = ["", description_of(alert), action_of(alert), runbook];
        let annotations = alert.annotations.0.iter();
        let is_shown = |name: &str| ["summary", LINES_ANNOTATION, LINK_ANNOTATION].contains(&name);
        let annotations =
            annotations.filter(|(name, value)| !is_shown(name) && !said.contains(&value.trim()));

        let labels = labels.map(|(name, value)| (name, MarkedText::from(value.clone())));
        let annotations = annotations.map(|(name, _)| (name, authors.mark(alert, name)));
        let mut details = MarkedText::default();
        for (name, value) in labels.chain(annotations) {
            let separator = if details.as_str().is_empty() { "" } else { ", " };
            details.push(TextPiece::inserted(&format!("{separator}{name}=")));
            value.pieces().for_each(|piece| details.push(piece));
        }
        PARAGRAPH_LIMIT.cut_marked(&details)
    }
}

impl SummaryEntry {
    fn with_cause(mut self, cause: Option<&AlertCause>) -> Self {
        if let Some(cause) = cause {
            self.findings.clone_from(&cause.findings);
            self.log_lines.extend_from_slice(&cause.job_output);
        }
        self
    }
}

/// Returns the alerts as the default message lists them: firing before resolved, the worst and newest first.
#[must_use]
pub fn reading_order(notification: &Notification) -> Vec<&ReportedAlert> {
    let mut alerts: Vec<_> = notification.alerts.iter().collect();
    alerts.sort_by_cached_key(|alert| {
        (alert.is_resolved(notification.decided_ms), severity_rank(alert), Reverse(alert.starts_ms))
    });
    alerts
}

fn links_of(
    input: &MessageInput<'_>,
    firing: &[&ReportedAlert],
    cause: Option<&AlertCause>,
) -> Vec<NamedLink> {
    let page = match firing {
        [] => format!("{}/#/alerts/history", input.external_url),
        [alert] => format!("{}/#/alerts?alert={}", input.external_url, alert.labels.fingerprint()),
        // A fallback or an escalation tells a receiver that the alerts are not routed to.
        _ if !input.notification.notices.is_empty() => format!("{}/#/alerts", input.external_url),
        _ => input.alerts_url(),
    };

    // A text that is too long loses its links from the end.
    let links = [
        NamedLink::new("Acknowledge", &input.links.acknowledge),
        NamedLink::new("Logs", shared(firing, logs_url_of)),
        cause.and_then(|cause| NamedLink::new("Job", &cause.job_url)),
        cause.and_then(|cause| NamedLink::new("What changed?", &cause.changes_url)),
        runbook_link(input, shared(firing, runbook_of)),
        NamedLink::new("Silence", &input.links.silence),
        NamedLink::new("Open", &page),
    ];
    links.into_iter().flatten().collect()
}

fn runbook_link(input: &MessageInput<'_>, address: &str) -> Option<NamedLink> {
    // A bare path is of no use outside the dashboard, so it gets the dashboard's address.
    let base = if address.starts_with('/') { input.external_url } else { "" };
    NamedLink::new("Runbook", &format!("{base}{address}"))
}

fn facts_of(input: &MessageInput<'_>, alert: &ReportedAlert) -> String {
    let time = |at_ms| GoTime::from_ms(at_ms).in_zone(&input.zone).format("15:04 MST, 2 Jan");
    let began_ms = fault_start_ms(alert);
    let age = |until_ms: i64| rough_duration(until_ms.saturating_sub(began_ms));
    if let Some(ends_ms) = alert.ends_ms.filter(|_| input.is_resolved(alert)) {
        return format!("Resolved {}, after {}.", time(ends_ms), age(ends_ms));
    }

    let since = format!("Since {} ({}).", time(began_ms), age(input.now_ms));
    let Some(origin) = &alert.origin else { return since };
    match (&origin.unknown_reason, origin.value.parse(), origin.threshold) {
        (Some(reason), ..) => format!("{since} Its state is now unknown: {}", one_line(reason)),
        // Without a threshold the value is mostly the 0 or 1 of a condition, which tells the reader nothing.
        (None, Ok(value), Some(threshold)) if threshold.total_cmp(&value).is_ne() => {
            format!("{since} Value {}, threshold {}.", rough_number(value), rough_number(threshold))
        }
        _ => since,
    }
}

/// Returns when the condition first held, which is `for` before the alert fired.
fn fault_start_ms(alert: &ReportedAlert) -> i64 {
    match &alert.origin {
        Some(origin) if origin.active_ms > 0 => origin.active_ms.min(alert.starts_ms),
        _ => alert.starts_ms,
    }
}

fn rough_duration(span_ms: i64) -> String {
    match span_ms.max(0) / 1000 {
        seconds @ ..60 => format!("{seconds} s"),
        seconds @ ..3600 => format!("{} min", seconds / 60),
        seconds @ ..172_800 => format!("{} h {} min", seconds / 3600, seconds / 60 % 60),
        seconds => format!("{} days", seconds / 86_400),
    }
}

/// Rounds to four digits, with a suffix for millions and more.
fn rough_number(value: f64) -> String {
    let units = [(1e12, "T"), (1e9, "G"), (1e6, "M")];
    let unit = units.into_iter().find(|(unit, _)| value.is_finite() && *unit <= value.abs());
    let (unit, suffix) = unit.unwrap_or((1.0, ""));
    let rounded: f64 = format!("{:.3e}", value / unit).parse().unwrap_or(value);
    format!("{}{suffix}", format!("{rounded:?}").trim_end_matches(".0"))
}

fn shared<'a>(alerts: &[&'a ReportedAlert], read: fn(&ReportedAlert) -> &str) -> &'a str {
    let first = alerts.first().map_or("", |alert| read(alert));
    if alerts.iter().all(|alert| read(alert) == first) { first } else { "" }
}

/// Returns the first of the named annotations that an alert has, if it is the same in all alerts.
fn shared_annotation(
    alerts: &[&ReportedAlert],
    names: &[&str],
    authors: &AnnotationAuthors,
) -> MarkedText {
    let texts: BTreeSet<_> = alerts.iter().map(|it| first_of(&it.annotations, names)).collect();
    if texts.len() != 1 {
        return MarkedText::default();
    }
    let name_of = |alert: &ReportedAlert| {
        let name = names.iter().find(|name| !alert.annotations.value(name).trim().is_empty());
        name.or_else(|| names.first()).copied().unwrap_or_default().to_owned()
    };
    authors.mark_shared(alerts, name_of).trim()
}

fn description_of(alert: &ReportedAlert) -> &str {
    first_of(&alert.annotations, DESCRIPTION_NAMES)
}

fn action_of(alert: &ReportedAlert) -> &str {
    first_of(&alert.annotations, ACTION_NAMES)
}

fn runbook_of(alert: &ReportedAlert) -> &str {
    first_of(&alert.annotations, &["runbook_url", "runbook"])
}

fn logs_url_of(alert: &ReportedAlert) -> &str {
    alert.annotations.value(LINK_ANNOTATION)
}

fn severity_rank(alert: &ReportedAlert) -> u8 {
    match alert.labels.value("severity") {
        "critical" | "page" => 0,
        "warning" => 2,
        "info" | "none" => 3,
        _ => 1,
    }
}

pub(super) const CAUSE_HEADING: &str = "Likely cause:";
const SUMMARY_NAMES: &[&str] = &["summary"];
const DESCRIPTION_NAMES: &[&str] = &["description", "message"];
const ACTION_NAMES: &[&str] = &["action"];
/// Of firing and of resolved alerts each. The rest is counted, and is on the page.
const ENTRIES_MAX: usize = 25;
const PARAGRAPH_LIMIT: TextLimit = TextLimit::Chars(2000);
