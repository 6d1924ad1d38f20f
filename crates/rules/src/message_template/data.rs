//! A notification as Alertmanager presents it: to templates, and as the JSON of a webhook.

use super::authored_markup::defuse_marked;
use super::authors::AnnotationAuthors;
use super::markup::MarkupKind;
use super::values::{list, record, text};
use crate::alert::ReportedAlert;
use crate::go_template::go_time::{GoTime, ZERO_TIME_MS};
use crate::labels::{ALERT_NAME, LabelSet};
use crate::notification::Notification;
use crate::rule_template::MarkedText;
use gotmpl::Value;
use jiff::tz::TimeZone;
use serde_json::{Value as Json, json};
use std::sync::Arc;

/// The signed links of a message, as whole URLs. An empty one is left out.
#[derive(Clone, Default)]
pub struct MessageLinks {
    pub acknowledge: String,
    pub silence: String,
}

/// All that a message is made from.
#[derive(Debug)]
pub struct MessageInput<'a> {
    pub notification: &'a Notification,
    /// Where readers reach the dashboard, without a final slash.
    pub external_url: &'a str,
    pub links: &'a MessageLinks,
    /// Where a mail finds its chart. Empty if it has none.
    pub chart_url: &'a str,
    /// The zone in which the default message gives times.
    pub zone: TimeZone,
    pub now_ms: i64,
}

impl MessageInput<'_> {
    /// Returns whether any alert of the message fires.
    #[must_use]
    pub fn is_firing(&self) -> bool {
        self.status_of(&self.notification.alerts) == "firing"
    }

    /// Returns the labels that all alerts have, with the same value.
    #[must_use]
    pub fn common_labels(&self) -> LabelSet {
        common(&self.notification.alerts, |alert| &alert.labels)
    }

    /// Returns the annotations that all alerts have, with the same value.
    #[must_use]
    pub fn common_annotations(&self) -> LabelSet {
        common(&self.notification.alerts, |alert| &alert.annotations)
    }

    pub(super) fn is_resolved(&self, alert: &ReportedAlert) -> bool {
        alert.is_resolved(self.notification.decided_ms)
    }

    pub(super) fn firing_count(&self) -> usize {
        self.notification.alerts.iter().filter(|alert| !self.is_resolved(alert)).count()
    }

    pub(super) fn alerts_url(&self) -> String {
        format!("{}/#/alerts?receiver={}", self.external_url, gotmpl::url_encode(&self.receiver()))
    }

    /// Returns how a title begins. People's mail filters look for Alertmanager's form of it.
    pub(super) fn status_tag(&self) -> String {
        match self.firing_count() {
            0 => "[RESOLVED]".to_owned(),
            count => format!("[FIRING:{count}]"),
        }
    }

    /// Returns Alertmanager's title: the values of the group's labels, then those of the other common ones.
    pub(super) fn label_title(&self) -> String {
        let values = |labels: &LabelSet| {
            let mut pairs: Vec<_> = labels.0.iter().collect();
            pairs.sort_by_key(|(name, _)| *name != ALERT_NAME);
            pairs.iter().map(|(_, value)| value.as_str()).collect::<Vec<_>>().join(" ")
        };
        let group = &self.notification.group_labels;
        let mut others = self.common_labels();
        others.0.retain(|name, _| !group.0.contains_key(name));

        let title = format!("{} {} ", self.status_tag(), values(group));
        if others.0.is_empty() { title } else { format!("{title}({})", values(&others)) }
    }

    /// Returns the dot of a template whose output is read as `markup`, with an unknown reason and no route labels.
    pub(super) fn template_data(&self, markup: MarkupKind, authors: &AnnotationAuthors) -> Value {
        // A template has to find a label such as `__name__` by that name.
        let key = |name: &str| match name.chars().all(|next| next.is_alphanumeric() || next == '_')
        {
            true => name.to_owned(),
            false => markup.defuse(name),
        };
        let labels = |labels: &LabelSet| {
            let pairs = labels.0.iter();
            let pairs = pairs.map(|(name, value)| (key(name).into(), text(markup.defuse(value))));
            Value::Map(Arc::new(pairs.collect()))
        };
        let annotations = |set: &LabelSet, mark: &dyn Fn(&str) -> MarkedText| {
            if !markup.is_chat() {
                return labels(set);
            }
            let pair = |name: &String| (key(name).into(), text(defuse_marked(markup, &mark(name))));
            Value::Map(Arc::new(set.0.keys().map(pair).collect()))
        };
        let alert_value = |alert: &ReportedAlert| {
            // Whoever posts an alert chooses this URL too, so it must not be able to end its link.
            let source = match markup {
                MarkupKind::Slack => alert.generator_url.replace('<', "%3C").replace('>', "%3E"),
                _ => markup.defuse(&alert.generator_url),
            };
            let values = [
                text(self.status_of(std::slice::from_ref(alert))),
                labels(&alert.labels),
                annotations(&alert.annotations, &|name| authors.mark(alert, name)),
                GoTime::from_ms(alert.starts_ms).to_value(),
                self.end_of(alert).to_value(),
                text(source),
                text(alert.labels.fingerprint().to_string()),
            ];
            record("Status Labels Annotations StartsAt EndsAt GeneratorURL Fingerprint", values)
        };

        let alerts = Vec::from_iter(&self.notification.alerts);
        let mark_common = |name: &str| authors.mark_shared(&alerts, |_| name.to_owned());
        let values = [
            text(self.receiver()),
            text(self.status_of(&self.notification.alerts)),
            list(self.notification.alerts.iter().map(alert_value)),
            text("unknown"),
            labels(&self.notification.group_labels),
            labels(&self.common_labels()),
            annotations(&self.common_annotations(), &mark_common),
            labels(&LabelSet::default()),
            text(self.external_url),
        ];
        record(
            "Receiver Status Alerts NotificationReason GroupLabels CommonLabels CommonAnnotations \
             RouteLabels ExternalURL",
            values,
        )
    }

    /// Returns version 4 of Alertmanager's webhook, with at most `alerts_max` alerts.
    pub(super) fn webhook_json(&self, alerts_max: usize) -> Json {
        let all = &self.notification.alerts;
        let alerts = all.get(..alerts_max).unwrap_or(all);
        let alert_json = |alert: &ReportedAlert| {
            json!({
                "status": self.status_of(std::slice::from_ref(alert)),
                "labels": alert.labels,
                "annotations": alert.annotations,
                "startsAt": GoTime::from_ms(alert.starts_ms).rfc3339(),
                "endsAt": self.end_of(alert).rfc3339(),
                "generatorURL": alert.generator_url,
                "fingerprint": alert.labels.fingerprint().to_string(),
            })
        };

        // The status is that of the whole group: cutting off the firing alerts must not resolve it.
        let mut message = json!({
            "version": "4",
            "receiver": self.receiver(),
            "status": self.status_of(all),
            "groupKey": self.notification.group_key,
            "groupLabels": self.notification.group_labels,
            "commonLabels": common(alerts, |alert| &alert.labels),
            "commonAnnotations": common(alerts, |alert| &alert.annotations),
            "externalURL": self.external_url,
            "truncatedAlerts": all.len() - alerts.len(),
        });
        message["alerts"] = alerts.iter().map(alert_json).collect();
        message
    }

    fn status_of(&self, alerts: &[ReportedAlert]) -> &'static str {
        if alerts.iter().all(|alert| self.is_resolved(alert)) { "resolved" } else { "firing" }
    }

    fn end_of(&self, alert: &ReportedAlert) -> GoTime {
        GoTime::from_ms(alert.ends_ms.filter(|_| self.is_resolved(alert)).unwrap_or(ZERO_TIME_MS))
    }

    fn receiver(&self) -> String {
        // Alertmanager quotes the name for use as a regular expression, and receivers have come to expect that.
        let quote =
            |next| r"\.+*?()|[]{}^$".contains(next).then_some('\\').into_iter().chain([next]);
        self.notification.channel.receiver.chars().flat_map(quote).collect()
    }
}

impl std::fmt::Debug for MessageLinks {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Whoever has a link can use it.
        out.debug_struct("MessageLinks").finish_non_exhaustive()
    }
}

fn common(alerts: &[ReportedAlert], read: fn(&ReportedAlert) -> &LabelSet) -> LabelSet {
    let mut sets = alerts.iter().map(read);
    let mut shared = sets.next().cloned().unwrap_or_default();
    for set in sets {
        shared.0.retain(|name, value| set.value(name) == value);
    }
    shared
}
