//! Leaders are killed with SIGKILL while alerts begin and end.
//!
//! The rules depend on the clock alone, so every change that has to be told is known without asking the
//! system: each rule raises a new alert every [`CYCLE_MS`], which ends the one before. Each alert is a group
//! of its own. The webhook is slow to answer, so that many kills fall between sending and noting it.

use super::figures::{PROMETHEUS, STROBE, SystemFigures, side_by_side};
use super::programs::{AlertingFiles, get_json, items, now_ms, sleep_ms};
use super::receiver::{WebhookMessage, WebhookReceiver};
use crate::peers::free_port;
use crate::suite::{BenchPaths, Measurement};
use crate::wait::wait_until;
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use std::collections::HashMap;
use std::io::{self, Error};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::thread;

#[derive(Clone, Copy)]
pub(super) struct FailoverOptions {
    pub(super) kills: usize,
    pub(super) clusters: usize,
}

/// What became of the changes at one cluster.
#[derive(Default, PartialEq, Debug)]
struct ChangeCounts {
    kills: usize,
    changes: usize,
    missed: usize,
    /// Further messages that have the first one's id, and say that they may be a repeat.
    marked_repeats: usize,
    /// All other further messages.
    duplicates: usize,
    /// From each change to its first message. A negative one was told before it was true.
    delays_ms: Vec<f64>,
}

pub(super) fn measure(
    bench: &BenchPaths,
    options: FailoverOptions,
    with_peers: bool,
) -> io::Result<Measurement> {
    let scratch = &bench.scratch("failover").map_err(Error::other)?;

    // Relaxed: the count publishes nothing.
    let kills_left = &AtomicUsize::new(options.kills);
    let systems = thread::scope(|scope| {
        let start = |number: usize| {
            scope.spawn(move || {
                let counts = kill_leaders(bench, scratch.join(number.to_string()), kills_left);
                // An error spoils the whole measurement, so the other clusters stop too.
                counts.inspect_err(|_| kills_left.store(0, Relaxed))
            })
        };
        let clusters: Vec<_> = (0..options.clusters).map(start).collect();
        let peers = with_peers.then(|| kill_alertmanagers(scratch.join(PROMETHEUS), kills_left));

        let counts =
            clusters.into_iter().map(|it| it.join().expect("a cluster's thread does not panic"));
        let mut systems = vec![figures(STROBE, &counts.collect::<io::Result<Vec<_>>>()?)];
        systems.extend(peers.transpose()?.map(|counts| figures(PROMETHEUS, &[counts])));
        io::Result::Ok(systems)
    })?;
    Ok(side_by_side("alerts-failover", &systems, &["missed", "duplicates", "early"]))
}

fn kill_leaders(
    bench: &BenchPaths,
    dir: PathBuf,
    kills_left: &AtomicUsize,
) -> io::Result<ChangeCounts> {
    let receiver = WebhookReceiver::start(ANSWER_DELAY_MS)?;
    let files = AlertingFiles::new(dir, route(), &receiver.url())?;
    let mut site = files.strobe(bench, 3)?;

    // The rules come only now, or each broker would have told of them before it joined.
    files.write_rules(&[rule_group()])?;
    site.signal(0, Signal::SIGHUP).map_err(Error::other)?;
    let (began_ms, mut kills) = (wait_for_first_alerts(&receiver)?, 0);

    while kills_left.fetch_update(Relaxed, Relaxed, |left| left.checked_sub(1)).is_ok() {
        // Some leaders die while they still send what their predecessor has left.
        sleep_ms(i64::from(getrandom::u32().unwrap_or(0) % 1500));
        let mut leader = 0;
        wait_until("all brokers know their leader", || {
            leader = site.leader(0).unwrap_or(0);
            (0..3).all(|broker| site.leader(broker) == Some(leader))
        })?;
        site.kill(leader);
        kills += 1;

        let survivor = &site.brokers[(leader + 1) % 3];
        wait_until("another broker does the alerting", || {
            site.leader((leader + 1) % 3).is_some_and(|new| new != leader)
                && survivor.ask("/api/v2/silences", "").is_ok()
        })?;
        site.restart(leader).map_err(Error::other)?;
    }
    Ok(ChangeCounts { kills, ..settle_and_count(&receiver, began_ms) })
}

/// Kills three alertmanagers in turn for as long as brokers are killed. Their prometheus is spared.
fn kill_alertmanagers(dir: PathBuf, kills_left: &AtomicUsize) -> io::Result<ChangeCounts> {
    let receiver = WebhookReceiver::start(ANSWER_DELAY_MS)?;
    let files = AlertingFiles::new(dir, route(), &receiver.url())?;
    files.write_rules(&[rule_group()])?;

    // By default the second in line would wait 15 s for the first, which is most of an alert's life. Here even
    // the third waits less than `group_interval`.
    let ports = [free_port()?, free_port()?, free_port()?];
    let mut managers = Vec::new();
    for port in ports {
        let mut flags = ["--cluster.peer-timeout=300ms", "--cluster.gossip-interval=20ms"]
            .map(String::from)
            .to_vec();
        flags.extend(
            ["listen", "advertise"].map(|it| format!("--cluster.{it}-address=127.0.0.1:{port}")),
        );
        flags.extend(ports.map(|peer| format!("--cluster.peer=127.0.0.1:{peer}")));
        managers.push(files.alertmanager(&flags)?);
    }
    let wait_until_settled = |port| {
        wait_until("an alertmanager has settled", || {
            let cluster = &get_json(port, "/api/v2/status").unwrap_or_default()["cluster"];
            cluster["status"] == "ready" && items(&cluster["peers"]).len() == 3
        })
    };
    managers.iter().try_for_each(|manager| wait_until_settled(manager.port))?;
    let _prometheus = files.prometheus(&managers, None)?;

    let (began_ms, mut kills) = (wait_for_first_alerts(&receiver)?, 0);
    while kills == 0 || 0 < kills_left.load(Relaxed) {
        let oldest = &mut managers[kills % 3];
        oldest.kill();
        kills += 1;
        sleep_ms(2000);
        oldest.restart()?;
        wait_until_settled(oldest.port)?;
    }
    Ok(ChangeCounts { kills, ..settle_and_count(&receiver, began_ms) })
}

fn route() -> Value {
    json!({ "group_by": ["..."], "group_wait": "0s", "group_interval": "1s" })
}

fn rule_group() -> Value {
    let rules = (0..RULES).map(|rule| {
        // `count_values` turns this number into a label, so each cycle is another alert.
        let cycle = format!("floor(vector((time() * 1000 - {}) / {CYCLE_MS}))", rule * CHANGE_EVERY_MS);
        json!({ "alert": format!("Cycle{rule}"), "expr": format!("count_values('cycle', {cycle})") })
    });
    json!({ "name": "cycles", "interval": "500ms", "rules": rules.collect::<Value>() })
}

/// Returns the time from which changes count.
fn wait_for_first_alerts(receiver: &WebhookReceiver) -> io::Result<i64> {
    wait_until("every rule has fired", || {
        let messages = receiver.messages();
        let all = || messages.iter().flat_map(|it| it.alerts("firing"));
        (0..RULES).all(|rule| all().any(|labels| labels["alertname"] == format!("Cycle{rule}")))
    })?;
    Ok(now_ms())
}

fn settle_and_count(receiver: &WebhookReceiver, began_ms: i64) -> ChangeCounts {
    let span_ms = began_ms..now_ms();
    let count = || count_changes(&receiver.messages(), span_ms.clone());

    // Leaders that live for a second leave a queue behind, and what is only late shows in the delays.
    while 0 < count().missed && now_ms() < span_ms.end + MISSED_AFTER_MS {
        sleep_ms(500);
    }
    // A duplicate may still arrive after every change has been told once.
    sleep_ms(REPEATS_WAIT_MS);
    count()
}

fn count_changes(messages: &[Arc<WebhookMessage>], span_ms: Range<i64>) -> ChangeCounts {
    let mut told: HashMap<String, Vec<&WebhookMessage>> = HashMap::new();
    for (message, status) in messages.iter().flat_map(|it| [(it, "firing"), (it, "resolved")]) {
        for labels in message.alerts(status) {
            let [name, cycle] = ["alertname", "cycle"].map(|it| labels[it].as_str().unwrap_or(""));
            told.entry(format!("{name} {cycle} {status}")).or_default().push(message);
        }
    }

    let mut counts = ChangeCounts::default();
    for step in span_ms.start / CHANGE_EVERY_MS + 1..=span_ms.end / CHANGE_EVERY_MS {
        let (rule, cycle) = (step % RULES, step / RULES);
        for change in
            [format!("Cycle{rule} {cycle} firing"), format!("Cycle{rule} {} resolved", cycle - 1)]
        {
            counts.changes += 1;
            let Some([first, further @ ..]) = told.get(&change).map(Vec::as_slice) else {
                counts.missed += 1;
                continue;
            };
            counts.delays_ms.push((first.at_ms - step * CHANGE_EVERY_MS) as f64);

            let marks = further.iter().map(|message| &message.body["strobe"]);
            let marked = marks
                .filter(|it| it["mayBeRepeat"] == true && it["id"] == first.body["strobe"]["id"])
                .count();
            counts.marked_repeats += marked;
            counts.duplicates += further.len() - marked;
        }
    }
    counts
}

fn figures(system: &'static str, clusters: &[ChangeCounts]) -> SystemFigures {
    let sum = |count: fn(&ChangeCounts) -> usize| clusters.iter().map(count).sum();
    let delays_ms: Vec<f64> = clusters.iter().flat_map(|it| it.delays_ms.clone()).collect();

    let mut figures = SystemFigures::new(system);
    figures.count("kills", "kills", sum(|it| it.kills));
    figures.count("changes", "changes", sum(|it| it.changes));
    figures.count("missed", "missed notifications", sum(|it| it.missed));
    figures.count("duplicates", "sent again, unmarked or with another id", sum(|it| it.duplicates));
    figures.count(
        "marked_repeats",
        "sent again, marked and with the same id",
        sum(|it| it.marked_repeats),
    );
    figures.count("early", "sent too early", delays_ms.iter().filter(|ms| **ms < 0.0).count());
    figures.spread("delay_ms", "change → webhook, ms", delays_ms);
    figures
}

const RULES: i64 = 40;
const CHANGE_EVERY_MS: i64 = 500;
/// Far longer than a failover, so that some broker evaluates the rule while each alert holds.
const CYCLE_MS: i64 = RULES * CHANGE_EVERY_MS;
const ANSWER_DELAY_MS: i64 = 100;
/// How long messages are waited for after the last kill.
const MISSED_AFTER_MS: i64 = 40_000;
const REPEATS_WAIT_MS: i64 = 5000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_marked_message_with_the_same_id_is_no_duplicate() {
        let messages = [("a", false), ("a", true), ("a", false), ("b", true)].map(|(id, is_marked)| {
            let alert = json!({ "status": "firing", "labels": { "alertname": "Cycle1", "cycle": "1" } });
            let body = json!({ "alerts": [alert], "strobe": { "id": id, "mayBeRepeat": is_marked } });
            Arc::new(WebhookMessage { at_ms: 20_530, body })
        });

        let wanted = ChangeCounts {
            kills: 0,
            changes: 2,
            missed: 1,
            marked_repeats: 1,
            duplicates: 2,
            delays_ms: vec![30.0],
        };
        assert_eq!(count_changes(&messages, 20_100..20_600), wanted);
    }
}
