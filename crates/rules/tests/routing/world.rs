//! A dispatcher with a clock, a store, and channels that answer as a test tells them to.

use std::collections::BTreeMap;
use std::sync::Arc;
use strobe_rules::alert::ReportedAlert;
use strobe_rules::dispatch::{
    AlertAck, AlertDispatcher, AlertSilence, RECORD_BYTES_MAX, StoredRecord,
};
use strobe_rules::duration::{format_ms, parse_ms};
use strobe_rules::labels::LabelSet;
use strobe_rules::matcher::MatcherSet;
use strobe_rules::notification::{
    DeliveryOutcome, DeliveryStatus, Notification, NotificationContext,
};
use strobe_rules::routing::RoutingConfig;

pub(crate) struct TestWorld {
    pub(crate) dispatcher: AlertDispatcher,
    /// By receiver; `None` never answers. The others deliver.
    pub(crate) answers: BTreeMap<&'static str, Option<DeliveryStatus>>,
    pub(crate) retry_after_ms: Option<i64>,
    pub(crate) attempts: Vec<Notification>,
    /// That of each attempt.
    pub(crate) contexts: Vec<NotificationContext>,
    /// One line for each delivery: time, receiver, `+firing`, `-resolved`, notices.
    pub(crate) transcript: Vec<String>,
    pub(crate) records: BTreeMap<(u8, String), Vec<u8>>,
    pub(crate) written_bytes: usize,
    pub(crate) turn_count: usize,
    /// By how much the wall clock is wrong.
    pub(crate) offset_ms: i64,
    pub(crate) elapsed_ms: i64,
    epoch: u64,
}

impl TestWorld {
    pub(crate) fn new(yaml: &str) -> Self {
        Self {
            dispatcher: AlertDispatcher::new(config(yaml), 0, START_MS),
            answers: BTreeMap::new(),
            retry_after_ms: None,
            attempts: Vec::new(),
            contexts: Vec::new(),
            transcript: Vec::new(),
            records: BTreeMap::new(),
            written_bytes: 0,
            turn_count: 0,
            offset_ms: 0,
            elapsed_ms: 0,
            epoch: 0,
        }
    }

    pub(crate) fn now_ms(&self) -> i64 {
        START_MS + self.elapsed_ms + self.offset_ms
    }

    pub(crate) fn alert(&self, text: &str) -> ReportedAlert {
        ReportedAlert { labels: labels(text), starts_ms: self.now_ms(), ..ReportedAlert::default() }
    }

    pub(crate) fn fire(&mut self, text: &str) -> &mut Self {
        self.dispatcher.report(self.alert(text), self.now_ms()).expect("a valid alert");
        self
    }

    pub(crate) fn post(&mut self, text: &str) -> &mut Self {
        self.dispatcher.post(self.alert(text), self.now_ms()).expect("a valid alert");
        self
    }

    pub(crate) fn end(&mut self, text: &str) -> &mut Self {
        let alert = ReportedAlert { ends_ms: Some(self.now_ms()), ..self.alert(text) };
        self.dispatcher.report(alert, self.now_ms()).expect("a valid alert");
        self
    }

    pub(crate) fn ack(&mut self, text: &str, ack: AlertAck) -> &mut Self {
        let ack = AlertAck { by: "admin".to_owned(), ..ack };
        self.dispatcher
            .acknowledge(labels(text).fingerprint(), ack, self.now_ms())
            .expect("it fires");
        self
    }

    pub(crate) fn silence(&mut self, matchers: &str, length: &str) -> String {
        let matchers = MatcherSet::parse(matchers).expect("valid matchers");
        let silence = AlertSilence {
            matchers,
            ends_ms: self.now_ms() + ms(length),
            ..AlertSilence::default()
        };
        self.dispatcher.set_silence(silence, self.now_ms()).expect("a valid silence")
    }

    pub(crate) fn answer(&mut self, receiver: &'static str, status: DeliveryStatus) -> &mut Self {
        self.answers.insert(receiver, Some(status));
        self
    }

    pub(crate) fn reload(&mut self, yaml: &str) -> &mut Self {
        self.dispatcher.set_config(config(yaml), self.now_ms());
        self
    }

    /// Replaces the dispatcher by one that knows only what was stored.
    pub(crate) fn restart(&mut self) -> &mut Self {
        self.epoch += 1;
        let records = self.records.iter().rev().map(|((table, key), value)| StoredRecord {
            table: *table,
            key,
            value,
        });
        self.dispatcher = AlertDispatcher::restore(
            self.dispatcher.config().clone(),
            self.epoch,
            records,
            self.now_ms(),
        );
        self
    }

    /// Runs until `time` after the start, waking the dispatcher only when it has asked for it.
    pub(crate) fn until(&mut self, time: &str) -> &mut Self {
        let end_ms = ms(time);
        self.turn();
        while let Some(wait_ms) =
            self.dispatcher.next_timeout_ms().map(|at_ms| (at_ms - self.now_ms()).max(0))
            && self.elapsed_ms + wait_ms <= end_ms
        {
            self.elapsed_ms += wait_ms;
            self.turn();
        }
        self.elapsed_ms = end_ms;
        self
    }

    #[track_caller]
    pub(crate) fn assert_told(&self, lines: &[&str]) {
        assert_eq!(self.transcript, lines);
    }

    fn turn(&mut self) {
        self.turn_count += 1;
        assert!(self.turn_count < 100_000, "the dispatcher does not come to rest");
        self.dispatcher.on_timeout(self.now_ms());
        for notification in self.store() {
            self.contexts.push(self.dispatcher.notification_context(&notification.id));
            let answer = self.answers.get(notification.channel.receiver.as_str()).copied();
            if let Some(status) = answer.unwrap_or(Some(DeliveryStatus::Delivered)) {
                let outcome = DeliveryOutcome {
                    status,
                    answer: format!("{status:?}"),
                    retry_after_ms: self.retry_after_ms.take(),
                };
                self.dispatcher.on_outcome(&notification.id, outcome, self.now_ms());
                if status == DeliveryStatus::Delivered {
                    self.transcript.push(format!(
                        "{} {}",
                        format_ms(self.elapsed_ms),
                        describe(&notification)
                    ));
                }
            }
            self.attempts.push(notification);
        }
        assert_eq!(self.store(), []);
    }

    fn store(&mut self) -> Vec<Notification> {
        let mut step = self.dispatcher.take_step();
        for change in step.changes {
            if let Some(value) = change.value {
                assert!(value.len() <= RECORD_BYTES_MAX);
                self.written_bytes += value.len();
                self.records.insert((change.table, change.key), value);
            } else {
                assert!(self.records.remove(&(change.table, change.key)).is_some());
            }
        }
        step.notifications.sort_by_cached_key(describe);
        step.notifications
    }
}

fn describe(notification: &Notification) -> String {
    let mut words = vec![notification.channel.receiver.clone()];
    for alert in &notification.alerts {
        let sign = if alert.is_resolved(notification.decided_ms) { '-' } else { '+' };
        words.push(format!("{sign}{}", alert.labels.value("alertname")));
    }
    words.extend(notification.may_be_repeat.then(|| "(again?)".to_owned()));
    [words, notification.notices.clone()].concat().join(" ")
}

pub(crate) fn config(yaml: &str) -> Arc<RoutingConfig> {
    Arc::new(
        RoutingConfig::parse("a.yml", format!("{yaml}\n{RECEIVERS}").as_bytes())
            .expect("a valid file"),
    )
}

/// Reads `NAME label=value …`.
pub(crate) fn labels(text: &str) -> LabelSet {
    text.split(' ').map(|word| word.split_once('=').unwrap_or(("alertname", word))).collect()
}

pub(crate) fn ms(duration: &str) -> i64 {
    parse_ms(duration).expect("a duration")
}

/// Monday, 2027-01-04 00:00 UTC.
pub(crate) const START_MS: i64 = 1_799_020_800_000;
/// One group with Alertmanager's default timers: 30s, 5m and 4h.
pub(crate) const ONE_GROUP: &str = "route: {receiver: a}";
pub(crate) const RECEIVERS: &str = "receivers:
- {name: none}
- {name: a, webhook_configs: [&hook {url: 'http://127.0.0.1/secret'}]}
- {name: b, webhook_configs: [*hook]}
- {name: c, webhook_configs: [*hook]}
- {name: terse, webhook_configs: [{<<: *hook, send_resolved: false}]}
- {name: limited, webhook_configs: [{<<: *hook, rate_limit: {messages: 2, per: 1h}}]}
- {name: pager, pagerduty_configs: [{<<: *hook, routing_key: k, rate_limit: {messages: 1, per: 1h}}]}
- {name: main, webhook_configs: [{<<: *hook, fallback_receiver: spare}]}
- {name: spare, webhook_configs: [{<<: *hook, fallback_receiver: main}]}
- {name: chat, slack_configs: [{api_url: 'http://127.0.0.1/secret', send_resolved: true}]}
- {name: script, command_configs: [{command: repair}]}
- {name: tolerant, webhook_configs: [{<<: *hook, fallback_receiver: b, failing_after: 10m}]}
- {name: peer, alertmanager_configs: [*hook]}
";
