//! One message for each change, when a broker dies, loses its quorum, cannot write, or comes from a backup.

use crate::alerts::receiver::{ReceivedMessage, WebhookReceiver, WebhookReply};
use crate::alerts::reload::firing;
use crate::alerts::support::{AlertingSetup, TestStrobe, routing_to};
use crate::copies::site::are_settled;
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use strobe_tests::{pause, wait};
use strobe_wire::schema::Labels;

#[test]
fn a_successor_repeats_only_what_was_under_way_and_a_lost_quorum_is_told() {
    let hook = WebhookReceiver::start();
    let setup =
        AlertingSetup { rules: &firing("Steady"), routing: &routing_to(&hook.url()), args: &[] };
    let mut all = TestStrobe::start_cluster("failover", setup);
    hook.wait_for("/ops", |message| message.fires("Steady"));

    hook.reply("/ops", WebhookReply::Never);
    all[1].http.fire(&[json!({ "alertname": "UnderWay" })]);
    hook.wait_for("/ops", |message| message.fires("UnderWay"));
    let mut active = None;
    wait("a broker does the alerting", || {
        active = all.iter().position(|strobe| has_metric(strobe, "alerting_active 1"));
        active.is_some()
    });
    all.swap(0, active.unwrap());

    hook.reply("/ops", WebhookReply::Status(200));
    all[0].broker.kill();
    let repeat = hook.wait_for("/ops", |m| m.fires("UnderWay") && m.reply != WebhookReply::Never);
    assert!(is_marked(&repeat), "{repeat:?}");

    all[1].broker.kill();
    hook.wait_for("/ops", |message| message.fires("NoLeader"));
    all[0].restart();
    hook.wait_for("/ops", |message| message.resolves("NoLeader"));

    pass_a_message(&all[0], &hook, "Last");
    for name in ["Steady", "UnderWay"] {
        assert_told_once(&hook, name);
    }
}

/// `ALERTS_FOR_STATE` has only whole seconds, so equal times show that the timers were replicated.
#[test]
fn every_pending_alert_keeps_its_timer_when_the_leader_is_killed() {
    let hosts =
        (0..24).map(|host| format!("label_replace(vector(1), 'instance', 'h{host}', '', '')"));
    let expression = hosts.collect::<Vec<_>>().join(" or ");
    let rules = format!(
        "groups:\n- name: g\n  interval: 200ms\n  rules:\n  - {{alert: Slow, for: 1h, expr: \"{expression}\"}}\n"
    );
    let mut all = TestStrobe::start_cluster("timers", AlertingSetup::default());
    for strobe in &all {
        strobe.http.wait_for("/api/strobe/v1/cluster", |overview| are_settled(overview, 3));
    }
    let file = format!("{}/slow.yml", all[0].folder.text());
    std::fs::write(&file, rules).unwrap();
    all[0].command(&["rules", "apply", &file, "--yes"]).unwrap();

    let has_all = |answer: &Value| slow_timers(answer).len() == 24;
    let before = slow_timers(&all[0].http.wait_for("/api/v1/alerts", has_all));

    // An answer to a later change shows that the timers are replicated.
    all[0].http.fire(&[json!({ "alertname": "Later" })]);
    let leader = all.iter().position(|strobe| has_metric(strobe, "alerting_active 1")).unwrap();
    all[leader].broker.kill();

    // Until the alerts are restored, the list must be refused instead of empty.
    let successor = &all[(leader + 1) % 3];
    let first = successor.http.json("/api/v1/alerts");
    assert_eq!(slow_timers(&first), before);
}

/// The series are sent once, so those of the killed broker stay out of reach.
#[test]
fn what_is_recorded_without_a_broker_neither_resolves_nor_raises_an_alert() {
    let hook = WebhookReceiver::start();
    let setup = AlertingSetup { routing: &routing_to(&hook.url()), ..AlertingSetup::default() };
    let mut all = TestStrobe::start_cluster("partial-recording", setup);
    wait("copies are off", || all[0].command(&["cluster", "copies", "1"]).is_ok());
    for strobe in &all {
        strobe.http.wait_for("/api/strobe/v1/cluster", |overview| {
            let members = overview["members"].as_array().unwrap();
            members.iter().all(|member| member["shards"].as_u64() > Some(75))
        });
    }
    for host in 0..60 {
        let series = Labels::of(&[("__name__", "seldom"), ("instance", &format!("h{host}"))]);
        all[host % 3].http.write(&[series], 1.0);
    }

    let rules = "groups:\n- name: g\n  interval: 200ms\n  rules:\n  \
                 - {record: total, expr: 'sum(last_over_time(seldom[1h]))'}\n  \
                 - {alert: Whole, expr: total > 59}\n  \
                 - {alert: Short, expr: total < 60}\n  \
                 - {alert: Large, expr: max(seldom) / sum(seldom) > 1 / 59.5}\n";
    let file = format!("{}/total.yml", all[0].folder.text());
    std::fs::write(&file, rules).unwrap();
    all[0].command(&["rules", "apply", &file, "--yes"]).unwrap();
    hook.wait_for("/ops", |message| message.fires("Whole"));

    let leader = all.iter().position(|strobe| has_metric(strobe, "alerting_active 1")).unwrap();
    all[(leader + 1) % 3].broker.kill();
    all[leader]
        .http
        .wait_for("/api/v1/query?query=count_over_time((total%3C60)[10s:1s])%3E1", |answer| {
            answer["data"]["result"][0].is_object()
        });

    pass_a_message(&all[leader], &hook, "Last");
    assert_told_once(&hook, "Whole");
    let is_false = |message: &ReceivedMessage| message.fires("Short") || message.fires("Large");
    assert!(!hook.messages("/ops").iter().any(is_false));
}

/// The range is empty afterwards, and the sender has yet to repeat what it could not deliver.
#[test]
fn a_short_pause_of_the_broker_resolves_no_alert() {
    let hook = WebhookReceiver::start();
    let rules = "groups:\n- name: g\n  interval: 200ms\n  rules:\n  \
                 - {alert: Beating, expr: 'count_over_time(beat[5s]) > 0'}\n";
    let setup = AlertingSetup { rules, routing: &routing_to(&hook.url()), args: &[] };
    let strobe = TestStrobe::start("short-pause", setup);
    let beat = || strobe.http.write(&[Labels::of(&[("__name__", "beat")])], 1.0);
    wait("the alert fires", || {
        beat();
        hook.messages("/ops").iter().any(|message| message.fires("Beating"))
    });

    strobe.broker.signal(Signal::SIGSTOP);
    pause(6_000);
    strobe.broker.signal(Signal::SIGCONT);
    let is_waiting = |page: &Value| page.to_string().contains("samples may be late");
    strobe.http.wait_for("/api/strobe/v1/alerts", is_waiting);

    beat();
    pass_a_message(&strobe, &hook, "Last");
    assert_told_once(&hook, "Beating");
}

#[test]
fn a_disk_that_takes_nothing_holds_back_no_message() {
    let hook = WebhookReceiver::start();
    let setup = AlertingSetup { routing: &routing_to(&hook.url()), ..AlertingSetup::default() };
    let mut strobe = TestStrobe::start("unsaved", setup);

    // A clean stop leaves no log. With a folder in its place, every write to it fails.
    assert!(strobe.broker.terminate());
    strobe.restart();
    let log = strobe.folder.path().join("state/agreed.log");
    std::fs::create_dir(&log).unwrap();

    let alerts = json!([{ "labels": { "alertname": "Unsaved" } }]);
    assert_eq!(strobe.http.post_json("/api/v2/alerts", &alerts).status, 503);
    hook.wait_for("/ops", |message| message.fires("Unsaved"));
    assert!(has_metric(&strobe, "alerting_unsaved 1"));

    // These take effect, so a person must not be led to repeat them.
    strobe.command(&["silence", "add", "alertname=Other", "--comment", "work"]).unwrap();
    strobe.command(&["ack", "alertname=Unsaved"]).unwrap();
    let undone = strobe.http.post_form("/api/strobe/v1/alerts/unack", "filter=alertname%3DUnsaved");
    assert!(undone.json()["warning"].as_str().unwrap().contains("cannot be saved"));

    std::fs::remove_dir(&log).unwrap();
    pass_a_message(&strobe, &hook, "Saved");
    strobe.broker.kill();
    strobe.restart();
    assert!(strobe.http.json("/api/v2/alerts").to_string().contains("Unsaved"));
    pass_a_message(&strobe, &hook, "Last");
    assert_told_once(&hook, "Unsaved");
}

#[test]
fn a_restored_backup_tells_nobody_until_it_is_resumed() {
    for kind in ["standalone", "cluster"] {
        let hook = WebhookReceiver::start();
        let setup = AlertingSetup { routing: &routing_to(&hook.url()), ..AlertingSetup::default() };
        let mut strobe = TestStrobe::start(&format!("restored-{kind}"), setup);
        if kind == "cluster" {
            strobe.command(&["cluster", "init"]).unwrap();
        }
        pass_a_message(&strobe, &hook, "Before");

        let backup = format!("{}/backup", strobe.folder.text());
        strobe.command(&["backup", &backup]).unwrap();
        strobe.broker.kill();
        std::fs::remove_dir_all(strobe.folder.path().join("state")).unwrap();
        assert!(strobe.command(&["restore", &backup]).unwrap().contains("strobe alerts resume"));
        strobe.restart();

        strobe.http.fire(&[json!({ "alertname": "After" })]);
        let page = strobe.http.json("/api/strobe/v1/alerts").to_string();
        assert!(page.contains("Before") && page.contains("restored from a backup"), "{page}");
        assert!(has_metric(&strobe, "notifications_queued 0"));
        assert!(!hook.messages("/ops").iter().any(|message| message.fires("After")));
        assert_commands_explain(&strobe, "strobe alerts resume");

        let ended =
            json!([{ "labels": { "alertname": "Before" }, "endsAt": "2020-01-01T00:00:00Z" }]);
        assert_eq!(strobe.http.post_json("/api/v2/alerts", &ended).status, 200);
        wait("the resolution is queued", || has_metric(&strobe, "notifications_queued 1"));
        assert!(!hook.messages("/ops").iter().any(|message| message.resolves("Before")));

        strobe.command(&["alerts", "resume"]).unwrap();
        hook.wait_for("/ops", |message| message.fires("After"));
        hook.wait_for("/ops", |message| message.resolves("Before"));
        assert!(!strobe.command(&["alerts", "channels"]).unwrap().contains("Warning"));
    }
}

#[test]
fn a_member_that_is_restored_alone_tells_nobody_until_it_is_resumed() {
    let hook = WebhookReceiver::start();
    let setup = AlertingSetup { routing: &routing_to(&hook.url()), ..AlertingSetup::default() };
    let mut strobe = TestStrobe::start("restored-alone", setup);
    strobe.command(&["cluster", "init"]).unwrap();
    pass_a_message(&strobe, &hook, "Before");

    let backup = format!("{}/backup", strobe.folder.text());
    strobe.command(&["backup", &backup]).unwrap();
    strobe.broker.kill();
    std::fs::remove_dir_all(strobe.folder.path().join("state")).unwrap();
    strobe.command(&["restore", &backup, "--alone"]).unwrap();
    strobe.restart();

    strobe.http.fire(&[json!({ "alertname": "After" })]);
    assert_commands_explain(&strobe, "strobe alerts resume");
    assert!(!hook.messages("/ops").iter().any(|message| message.fires("After")));

    strobe.command(&["alerts", "resume"]).unwrap();
    hook.wait_for("/ops", |message| message.fires("After"));
}

#[test]
fn channels_are_listed_while_sending_is_off() {
    let hook = WebhookReceiver::start();
    let setup = AlertingSetup {
        routing: &routing_to(&hook.url()),
        args: &["--set", "broker.alerts.send=false"],
        ..AlertingSetup::default()
    };
    let strobe = TestStrobe::start("sending-off", setup);
    strobe.wait_until_alerting();

    assert_commands_explain(&strobe, "broker.alerts.send is false");
    assert!(hook.messages("/ops").is_empty());
}

#[test]
fn a_follower_that_would_not_send_is_a_problem() {
    let [first, mut second, _third] =
        TestStrobe::start_cluster("one-off", AlertingSetup::default());
    second.broker.kill();
    second.command_line.extend(["--set", "broker.alerts.send=false"].map(str::to_owned));
    second.restart();

    wait("the status names the broker", || {
        first
            .command(&["status"])
            .is_err_and(|text| text.contains("broker 2 has broker.alerts.send=false"))
    });
}

/// Checks that the commands say why nothing is sent, and do not deny that the channel `ops` exists.
fn assert_commands_explain(strobe: &TestStrobe, reason: &str) {
    let channels = strobe.command(&["alerts", "channels"]).expect("the list");
    assert!(channels.contains("ops/webhook/0") && channels.contains(reason), "{channels}");

    // `status` fails for any problem of this machine, and prints the same line either way.
    for command in ["alerts", "status"] {
        let (Ok(text) | Err(text)) = strobe.command(&[command]);
        assert!(
            text.contains(reason) && !text.contains("No routes") && !text.contains("are set up"),
            "{text}"
        );
    }

    let refusal = strobe.command(&["alerts", "test", "ops"]).expect_err("no test is sent");
    assert!(refusal.contains(reason), "{refusal}");
    strobe.command(&["alerts", "log", "ops"]).expect("the channel is known");
}

/// Fires an alert and waits for its message, by when any message that was due earlier has been begun.
fn pass_a_message(strobe: &TestStrobe, hook: &WebhookReceiver, name: &str) {
    strobe.http.fire(&[json!({ "alertname": name })]);
    hook.wait_for("/ops", |message| message.fires(name));
}

/// Any election may cause a repeat, which must have the same id and say that it may be one.
fn assert_told_once(hook: &WebhookReceiver, name: &str) {
    let mut messages = hook.messages("/ops");
    messages.retain(|message| message.fires(name) || message.resolves(name));
    let ids: BTreeSet<_> =
        messages.iter().map(|message| &message.headers["idempotency-key"]).collect();
    assert_eq!(ids.len(), 1, "{messages:?}");
    assert!(messages.iter().filter(|message| !is_marked(message)).count() <= 1, "{messages:?}");
}

fn is_marked(message: &ReceivedMessage) -> bool {
    message.json["strobe"]["mayBeRepeat"] == true
}

/// Returns the labels and start of each alert `Slow`.
fn slow_timers(answer: &Value) -> BTreeSet<String> {
    let alerts = answer["data"]["alerts"].as_array().into_iter().flatten();
    let slow = alerts.filter(|alert| alert["labels"]["alertname"] == "Slow");
    slow.map(|alert| {
        format!("{} {}", alert["labels"], alert["activeAt"].as_str().expect("an alert has a start"))
    })
    .collect()
}

fn has_metric(strobe: &TestStrobe, line: &str) -> bool {
    strobe.http.get("/metrics").text.contains(&format!("\nstrobe_broker_{line}\n"))
}
