//! The same rules, routes and samples go through Prometheus with Alertmanager, and through Strobe in each set-up.
//! The webhooks must get the same messages. `docs/alerts/overview.md` explains the fields that [`comparable`] leaves out.
//!
//! A step changes one series and waits for its effect, so the messages do not depend on the machine's speed.
//! `--nocapture` shows how long each step took to arrive.

use crate::alerts::receiver::{ReceivedMessage, WebhookReceiver};
use crate::alerts::reference::ReferenceServer;
use crate::alerts::support::{AlertingSetup, HttpClient, TestStrobe, now_ms, until_available};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::LazyLock;
use strobe_broker::api::moment_ms;
use strobe_tests::wait;
use strobe_wire::schema::Labels;

/// One run of the story in [`Self::play`].
struct ProofRun<'a> {
    name: &'a str,
    samples_to: &'a HttpClient,
    alertmanager: &'a HttpClient,
    hook: &'a WebhookReceiver,
}

/// What Prometheus and Alertmanager send.
static EXPECTED: LazyLock<Vec<Value>> = LazyLock::new(|| {
    let hook = &WebhookReceiver::start();
    let alertmanager = ReferenceServer::alertmanager("proof", &routing(hook));
    let prometheus = ReferenceServer::prometheus("proof", RULES, &alertmanager.http);
    ProofRun {
        name: "Alertmanager",
        samples_to: &prometheus.http,
        alertmanager: &alertmanager.http,
        hook,
    }
    .play()
});

#[test]
fn strobe_up_tells_what_prometheus_and_alertmanager_tell() {
    let hook = &WebhookReceiver::start();
    let strobe = TestStrobe::start(
        "proof-up",
        AlertingSetup { rules: RULES, routing: &routing(hook), args: &[] },
    );
    ProofRun { name: "strobe up", samples_to: &strobe.http, alertmanager: &strobe.http, hook }
        .compare();
}

#[test]
fn broker_and_dashboard_apart_tell_the_same() {
    let hook = &WebhookReceiver::start();
    let strobe = TestStrobe::start_apart(
        "proof-apart",
        AlertingSetup { rules: RULES, routing: &routing(hook), args: &[] },
    );
    ProofRun { name: "apart", samples_to: &strobe.http, alertmanager: &strobe.http, hook }
        .compare();
}

/// The first broker has the files, the second the samples, and the third is asked.
#[test]
fn a_cluster_tells_the_same() {
    let hook = &WebhookReceiver::start();
    let brokers = TestStrobe::start_cluster(
        "proof",
        AlertingSetup { rules: RULES, routing: &routing(hook), args: &[] },
    );
    ProofRun {
        name: "cluster",
        samples_to: &brokers[1].http,
        alertmanager: &brokers[2].http,
        hook,
    }
    .compare();
}

#[test]
fn strobe_as_the_alertmanager_of_a_prometheus_tells_the_same() {
    let hook = &WebhookReceiver::start();
    let strobe = TestStrobe::start(
        "proof-posted",
        AlertingSetup { routing: &routing(hook), ..AlertingSetup::default() },
    );
    let prometheus = ReferenceServer::prometheus("proof-posted", RULES, &strobe.http);
    ProofRun { name: "posted", samples_to: &prometheus.http, alertmanager: &strobe.http, hook }
        .compare();
}

impl ProofRun<'_> {
    fn compare(&self) {
        let found = self.play();
        for (found, expected) in found.iter().zip(&*EXPECTED) {
            assert!(found == expected, "Strobe sent\n{found}\nand Alertmanager\n{expected}");
        }
        assert_eq!([found.len(), EXPECTED.len()], [12, 12]);
    }

    fn play(&self) -> Vec<Value> {
        let disk = |host| {
            Labels::of(&[
                ("__name__", "disk_used_bytes"),
                ("instance", host),
                ("mount", "/é \"<x>\""),
            ])
        };
        let power = Labels::of(&[("__name__", "power_ok"), ("instance", "c")]);

        // A group begins and grows, and a critical alert takes two routes.
        self.step(disk("a"), 951.0, 1);
        self.step(disk("b"), 1500.0, 2);
        self.step(power.clone(), 0.0, 4);

        // One alert is inhibited and one silenced, so the group's next message has neither.
        self.silence("d");
        self.samples_to.write(&[disk("c"), disk("d")], 990.0);
        self.alertmanager.wait_for("/api/v2/alerts?active=false", |muted| muted[1].is_object());
        self.step(disk("a"), 100.0, 5);

        // Each is told as soon as it is no longer muted. The pager is not told of ends.
        self.step(power, 1.0, 7);
        self.end_silences();
        self.wait_for_messages(8);

        // The group shrinks, ends, and begins again.
        self.step(disk("b"), 100.0, 9);
        self.step(disk("c"), 100.0, 10);
        self.step(disk("d"), 100.0, 11);
        self.step(disk("e"), 901.0, 12);

        // Only within a group is the order of messages defined.
        let mut messages: Vec<Value> = self.messages().iter().map(comparable).collect();
        messages.sort_by_key(|message| message["groupKey"].to_string());
        messages
    }

    /// Writes a sample, and waits until `total` messages have come since the start.
    #[expect(clippy::print_stdout, reason = "`--nocapture` shows each system's delays")]
    fn step(&self, series: Labels, value: f64, total: usize) {
        let written_ms = now_ms();
        self.samples_to.write(&[series], value);
        self.wait_for_messages(total);

        let last_ms = self.messages().iter().map(|message| message.at_ms).max().unwrap_or_default();
        assert!(written_ms <= last_ms, "{}: message {total} came before its cause", self.name);
        println!("{}: message {total} after {} ms", self.name, last_ms - written_ms);
    }

    fn wait_for_messages(&self, total: usize) {
        wait(&format!("{}: message {total}", self.name), || total <= self.messages().len());
    }

    /// After an election, a message may come again. It is dropped only if it has a known id and says so.
    fn messages(&self) -> Vec<ReceivedMessage> {
        let (mut messages, mut ids) =
            ([self.hook.messages("/ops"), self.hook.messages("/pager")].concat(), BTreeSet::new());
        messages.retain(|message| {
            ids.insert(message.json["strobe"]["id"].to_string())
                || message.json["strobe"]["mayBeRepeat"] != true
        });
        messages
    }

    fn silence(&self, host: &str) {
        let silence = json!({
            "matchers": [{ "name": "instance", "value": host, "isRegex": false }],
            "startsAt": "2020-01-01T00:00:00Z", "endsAt": "2100-01-01T00:00:00Z",
            "createdBy": "test", "comment": "maintenance",
        });
        until_available(|| self.alertmanager.post_json("/api/v2/silences", &silence));
    }

    /// A request that was repeated during an election may have made two.
    fn end_silences(&self) {
        for silence in self.alertmanager.json("/api/v2/silences").as_array().expect("a list") {
            let request =
                format!("DELETE /api/v2/silence/{}", silence["id"].as_str().expect("an id"));
            until_available(|| self.alertmanager.send(&request, &[], b""));
        }
    }
}

/// Removes Strobe's own fields, and blanks addresses and times after checking that they make sense.
fn comparable(message: &ReceivedMessage) -> Value {
    let is_url = |url: Value| url.as_str().is_some_and(|url| url.starts_with("http://"));
    let time_ms = |time: Value| time.as_str().and_then(moment_ms).expect("a time");

    let mut json = message.json.clone();
    // The other two are newer than the Alertmanager that runs here.
    for key in ["strobe", "notification_reason", "routeLabels"] {
        json.as_object_mut().expect("an object").remove(key);
    }
    assert!(is_url(json["externalURL"].take()), "{message:?}");

    for alert in json["alerts"].as_array_mut().expect("a list") {
        let starts_ms = time_ms(alert["startsAt"].take());
        let ends_ms =
            if alert["status"] == "resolved" { time_ms(alert["endsAt"].take()) } else { starts_ms };
        assert!(
            [message.at_ms - 3_600_000, starts_ms, ends_ms, message.at_ms].is_sorted(),
            "{message:?}"
        );
        assert!(is_url(alert["generatorURL"].take()), "{message:?}");
    }
    json
}

fn routing(hook: &WebhookReceiver) -> String {
    ROUTING.replace("HOOK", &hook.url())
}

const RULES: &str = r#"
groups:
- name: proof
  interval: 250ms
  rules:
  - record: disk:used:ratio
    expr: disk_used_bytes / 1000
  - alert: DiskFull
    expr: disk:used:ratio > 0.9
    labels: {severity: warning, team: storage, ticket: 'disk-{{ $labels.instance | toUpper }}'}
    annotations:
      summary: '{{ $labels.mount }} is {{ $value | humanizePercentage }} full{{ if gt $value 1.0 }}, over quota{{ end }}'
      description: '{{ printf "%.2f" $value }} {{ $labels }}'
      used: '{{ with printf "disk_used_bytes{instance=%q}" $labels.instance | query }}{{ . | first | label "mount" }}{{ end }}'
  - alert: PowerLost
    expr: power_ok == 0
    for: 500ms
    keep_firing_for: 500ms
    labels: {severity: critical, team: facility}
    annotations:
      summary: 'The battery lasts {{ query "vector(5400)" | first | value | humanizeDuration }}'
"#;

/// The root has no channel, so what Strobe says about a slow test machine goes nowhere.
const ROUTING: &str = r#"
route:
  receiver: nobody
  group_by: [alertname]
  group_wait: 100ms
  group_interval: 250ms
  routes:
  - {receiver: pager, match: {severity: critical, team: facility}, group_by: ['...'], continue: true}
  - {receiver: ops, matchers: ['team =~ "storage|facility"']}
inhibit_rules:
- {source_matchers: [alertname=PowerLost], target_matchers: [severity=warning], equal: [instance]}
receivers:
- name: nobody
- name: ops
  webhook_configs: [{url: 'HOOK/ops'}]
- name: pager
  webhook_configs: [{url: 'HOOK/pager', send_resolved: false}]
"#;
