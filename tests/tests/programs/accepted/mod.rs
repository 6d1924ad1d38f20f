//! What was accepted is what is answered.
//!
//! Seeded rounds send ordinary data through the ways in, with low limits, and with restarts, seals and deletions in
//! between. After each round, every broker must return exactly what was acknowledged, under the labels that were sent.

#![expect(clippy::unwrap_used, reason = "a failed step should stop the test where it happens")]

mod unacknowledged;

use crate::access::client::{HttpAnswer, HttpClient, encode_form, now_ms, repeat, until_available};
use crate::access::support::{TestStrobe, reserve_address};
use crate::model::clock::{HOUR_MS, SteppedClock};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use strobe_store::RemoteSeries;
use strobe_test_support::{few_or_all, poll_until};
use strobe_wire::random::SeededRandom;
use strobe_wire::schema::Labels;

const LOW_LIMITS: [&str; 4] =
    ["--sign-in", "never", "--set=broker.retention=2h", "--set=broker.logs.label_values_max=5"];

struct Judge {
    brokers: Vec<TestStrobe>,
    /// Where each broker listens for Graphite.
    graphite: Vec<String>,
    random: SeededRandom,
    start_ms: i64,
    round: i64,
    /// The lines of each pod.
    lines: BTreeMap<String, i64>,
    /// What each query must return for `{}`.
    wanted: BTreeMap<String, i64>,
}

#[test]
fn strobe_up_answers_what_it_has_accepted() {
    for seed in few_or_all(1..2, 1..6) {
        let graphite = reserve_address();
        Judge::new(vec![start("accepted", &graphite)], vec![graphite], seed).run();
    }
}

#[test]
fn three_brokers_answer_what_they_have_accepted() {
    for seed in few_or_all(11..12, 11..14) {
        let graphite = [(); 3].map(|()| reserve_address());
        let brokers = [0, 1, 2].map(|at| start(&format!("accepted-three-{at}"), &graphite[at]));
        Judge::new(TestStrobe::form_cluster(brokers).into(), graphite.into(), seed).run();
    }
}

fn start(name: &str, graphite: &str) -> TestStrobe {
    TestStrobe::start(name, &[&LOW_LIMITS[..], &["--graphite", graphite]].concat())
}

impl Judge {
    fn new(brokers: Vec<TestStrobe>, graphite: Vec<String>, seed: u64) -> Self {
        let random = SeededRandom::new(seed);
        let [lines, wanted] = [(); 2].map(|()| BTreeMap::new());
        Self { brokers, graphite, random, start_ms: now_ms() - 3_000_000, round: 0, lines, wanted }
    }

    fn run(mut self) {
        for round in 0..3 {
            self.round = round;
            self.push_pods();
            self.push_events();
            self.push_documents();
            self.push_old_counter();
            self.check();
            self.push_replicas();
            self.replace_backfill();
            self.delete_a_pod();
            self.send_graphite();
            self.run_agent();
            self.check();

            let at = self.random.index(self.brokers.len());
            self.brokers[at].command(&["logs", "compact"]).unwrap();
            assert!(self.brokers[at].broker.terminate());
            self.brokers[at].restart();
            self.check();
        }
        self.check_rollups();
    }

    /// Some hours later, the old counters are left only in rollups.
    fn check_rollups(&mut self) {
        let mut clock = SteppedClock::new(self.brokers[0].folder.path());
        clock.advance(5 * HOUR_MS);
        self.brokers.iter_mut().for_each(|strobe| assert!(strobe.broker.terminate()));
        for strobe in &mut self.brokers {
            clock.show_to(&mut strobe.command_line);
            strobe.restart();
        }
        for strobe in &self.brokers {
            poll_until(|| strobe.command(&["store", "resume-expiry"]));
        }

        for (query, value) in self.wanted.iter().filter(|(query, _)| query.contains("[200d]")) {
            let path = format!("/api/v1/query?{}", encode_form(&[("query", query)]));
            for TestStrobe { http, .. } in &self.brokers {
                http.wait_for(&path, |answer| answer["infos"].to_string().contains("rollups"));
                await_answer(http, query, &[(json!({}), *value)]);
            }
        }
    }

    fn any(&mut self) -> HttpClient {
        self.brokers[self.random.index(self.brokers.len())].http.clone()
    }

    fn time_ms(&self) -> i64 {
        self.start_ms + self.round * 600_000
    }

    fn add(&mut self, query: &str, amount: i64) {
        *self.wanted.entry(query.to_owned()).or_default() += amount;
    }

    /// More pods than a label may have values, with logfmt whose values contain `=`.
    fn push_pods(&mut self) {
        let mut streams = Vec::new();
        for number in 0..40 {
            let pod = format!("pod-{number}");
            let count = 1 + self.random.below(4_i64);
            let line = |at: i64| {
                json!([format!("{}000000", self.time_ms() + at), format!("uri=/search?q={at} n=1")])
            };
            let values = Vec::from_iter((0..count).map(line));
            streams.push(json!({"stream": {"app": "shop", "pod": pod}, "values": values}));
            *self.lines.entry(pod).or_default() += count;
        }
        let (http, body) = (self.any(), json!({ "streams": streams }));
        assert_eq!(until_available(|| http.post_json("/loki/api/v1/push", &body)).status, 204);
    }

    fn delete_a_pod(&mut self) {
        let pod = format!("pod-{}", 20 + self.random.below(20));
        let query = format!(r#"{{pod="{pod}"}}"#);
        let start = (self.start_ms / 1000 - 1).to_string();
        let at = self.random.index(self.brokers.len());
        let params = [("query", &*query), ("start", &start)];
        let answer =
            until_available(|| self.brokers[at].owner("POST", "/loki/api/v1/delete", &params));
        assert!(answer.status < 300, "{}", answer.text);
        self.lines.remove(&pod);
    }

    /// Several events in each millisecond, in two requests of which one is repeated; a string; and corrections.
    fn push_events(&mut self) {
        let (http, time_ns) = (self.any(), self.time_ms() * 1_000_000);
        let write = |text: &str| until_answered(|| http.send("POST /write", &[], text.as_bytes()));

        let durations = Vec::from_iter((0..500).map(|_| self.random.below(2000_i64)));
        let event = |(at, ms)| format!("request count=1,ms={ms} {}\n", time_ns + at * 200_000);
        let events = Vec::from_iter((0_i64..).zip(&durations).map(event));
        let (first, second) = events.split_at(201 + self.random.index(4));
        for part in [first, second, second] {
            assert_accepted(&write(&part.concat()));
        }
        self.add("sum(sum_over_time(request_count[1h]))", 500);
        self.add("sum(sum_over_time(request_ms[1h]))", durations.iter().sum());

        // One millisecond through all brokers. After a restart, they may be out of each other's reach for a while.
        if self.round == 0 {
            for (offset_ns, TestStrobe { http, .. }) in (1000..).step_by(1000).zip(&self.brokers) {
                let text = format!("hit n=1 {}", time_ns + offset_ns);
                assert_accepted(&until_answered(|| http.send("POST /write", &[], text.as_bytes())));
            }
            self.add("sum(sum_over_time(hit_n[1h]))", self.brokers.len().try_into().unwrap());
        }

        assert_accepted(&write(&format!("day kwh=3 {time_ns}\nday kwh=17 {time_ns}")));
        // In later rounds, the first value has been sealed.
        for time_ns in [time_ns, self.start_ms * 1_000_000] {
            let HttpAnswer { status, text, .. } = write(&format!("day kwh=18 {time_ns}"));
            assert!(status == 400 && text.contains("dropped=1"), "{text}");
        }
        self.add("sum(sum_over_time(day_kwh[1h]))", 17);

        assert_accepted(&write(&format!("door,room=hall state=\"open\" {time_ns}")));
        self.add(r#"sum(count_over_time({service_name="door"} | logfmt | state="open" [1h]))"#, 1);
    }

    /// Elasticsearch's bulk API with an action that is not supported, and OpenTelemetry's logs.
    fn push_documents(&mut self) {
        let count = 1 + self.random.below(50_i64);
        let document = |at| {
            let document =
                json!({"@timestamp": self.time_ms() + at, "message": format!("order {at}")});
            format!("{}\n{document}\n", json!({"create": {"_index": "orders"}}))
        };
        let deletion = json!({"delete": {"_index": "orders", "_id": "1"}});
        let body = format!("{}{deletion}\n", String::from_iter((0..count).map(document)));
        let http = self.any();
        let answer = until_answered(|| http.send("POST /_bulk", &[], body.as_bytes())).json();
        let items = answer["items"].as_array().unwrap();
        let created = items.iter().filter(|item| item["create"]["status"] == 201).count();
        assert_eq!(i64::try_from(created), Ok(count), "{answer}");
        assert_eq!(answer["errors"], true, "{answer}");
        self.add(r#"sum(count_over_time({index="orders"} [1h]))"#, count);

        let record = |at| {
            let time = format!("{}000000", self.time_ms() + at);
            json!({"timeUnixNano": time, "body": {"stringValue": "paid"}})
        };
        let body = json!({"resourceLogs": [{
            "resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "till"}}]},
            "scopeLogs": [{"logRecords": Vec::from_iter((0..count).map(record))}],
        }]});
        assert_eq!(until_available(|| http.post_json("/v1/logs", &body)).status, 200);
        self.add(r#"sum(count_over_time({service_name="till"} [1h]))"#, count);
    }

    /// A counter that restarts every 10 minutes, so long ago that only hourly rollups keep it.
    fn push_old_counter(&mut self) {
        let name = format!("restarting{}_total", self.round);
        let first_ms = self.start_ms / HOUR_MS * HOUR_MS - 120 * 24 * HOUR_MS;
        let mut samples = Vec::new();
        let mut value = 0;
        let mut sum = 0;
        for at in 0..6 * 240 {
            value = if at % 40 == 0 { 0 } else { value + 1 + self.random.below(20_i32) };
            sum += i64::from(value);
            samples.push((first_ms + at * 15_000, f64::from(value)));
        }
        let series = [RemoteSeries { labels: Labels::of(&[("__name__", &name)]), samples }];
        let http = self.any();
        assert_accepted(&until_answered(|| http.write_series(&series)));
        self.add(&format!("sum(resets({name}[200d]))"), 35);
        self.add(&format!("sum(sum_over_time({name}[200d]))"), sum);
    }

    /// Two processes that say only their service's name, and one that restarts.
    fn push_replicas(&mut self) {
        let first_ms = now_ms() - 60_000;
        let [twins, reborn] = ["twins", "reborn"].map(|name| format!("{name}{}", self.round));
        for export in 0..3 {
            let at_ms = first_ms + export * 10_000;
            self.export(&twins, first_ms - 9000, at_ms, 1000);
            self.export(&twins, first_ms - 7000, at_ms + 5000, 10);
            self.export(&reborn, at_ms - 1000, at_ms, 5);
        }
        self.add(&format!(r#"sum(orders_total{{job="{twins}"}})"#), 1010);
        self.add(&format!(r#"sum(increase(orders_total{{job="{twins}"}}[1h]))"#), 0);
        self.add(&format!(r#"count(last_over_time(orders_total{{job="{reborn}"}}[1h]))"#), 1);
    }

    fn export(&mut self, service: &str, start_ms: i64, at_ms: i64, value: i64) {
        let [start, time] = [start_ms, at_ms].map(|ms| format!("{ms}000000"));
        let point = json!({"startTimeUnixNano": start, "timeUnixNano": time, "asDouble": value});
        let sum = json!({"aggregationTemporality": 2, "isMonotonic": true, "dataPoints": [point]});
        let attribute = json!({"key": "service.name", "value": {"stringValue": service}});
        let body = json!({"resourceMetrics": [{
            "resource": {"attributes": [attribute]},
            "scopeMetrics": [{"metrics": [{"name": "orders", "sum": sum}]}],
        }]});
        let http = self.any();
        assert_eq!(until_available(|| http.post_json("/v1/metrics", &body)).json(), json!({}));
    }

    /// A wrong backfill, its deletion, a resend of it, and the right one.
    fn replace_backfill(&mut self) {
        let name = format!("meter{}", self.round);
        let times = Vec::from_iter((0..240).map(|at| self.start_ms + at * 10_000));
        let write = |http: HttpClient, value: f64| {
            let labels = Labels::of(&[("__name__", &name), ("job", "meters")]);
            let series =
                [RemoteSeries { labels, samples: times.iter().map(|ms| (*ms, value)).collect() }];
            until_answered(|| http.write_series(&series))
        };
        assert_accepted(&write(self.any(), 1.0));

        let at = self.random.index(self.brokers.len());
        self.brokers[at].command(&["series", "delete", &name, "--yes"]).unwrap();
        assert_eq!(write(self.any(), 1.0).status, 400);
        assert_accepted(&write(self.any(), 2.0));
        self.add(&format!("sum(sum_over_time({name}[1h]))"), 480);
    }

    fn check(&self) {
        let all: i64 = self.lines.values().sum();
        let pod = self.lines.last_key_value().unwrap();
        let mut wanted = self.wanted.clone();
        for (selection, count) in [
            (r#"{pod=~".+"}"#, all),
            (r#"{app="shop"} | logfmt | uri=~"/search.q=.+""#, all),
            (&format!(r#"{{pod="{}"}}"#, pod.0), *pod.1),
            (&format!(r#"{{app="shop", pod!="{}"}}"#, pod.0), all - pod.1),
        ] {
            wanted.insert(format!("sum(count_over_time({selection} [1h]))"), count);
        }

        for TestStrobe { http, .. } in &self.brokers {
            for (query, value) in &wanted {
                await_answer(http, query, &[(json!({}), *value)]);
            }
            let labels = |pod| json!({"app": "shop", "pod": pod, "service_name": "shop"});
            let pods = Vec::from_iter(self.lines.iter().map(|(pod, count)| (labels(pod), *count)));
            let query = r#"sum without (detected_level) (count_over_time({app="shop"} [1h]))"#;
            await_answer(http, query, &pods);
            let listed = http.json("/loki/api/v1/label/pod/values?since=1h");
            assert_eq!(listed["data"], json!(Vec::from_iter(self.lines.keys())));
        }
    }
}

fn until_answered(request: impl Fn() -> HttpAnswer) -> HttpAnswer {
    repeat(request, |answer| !matches!(answer.status, 0 | 502..=504))
}

#[track_caller]
fn assert_accepted(answer: &HttpAnswer) {
    assert_eq!(answer.status, 204, "{}", answer.text);
}

fn route_of(query: &str) -> &'static str {
    if query.contains("count_over_time({") { "/loki/api/v1/query" } else { "/api/v1/query" }
}

/// Only an answer with a warning, as while a broker starts, may be wrong for a while.
fn await_answer(http: &HttpClient, query: &str, wanted: &[(Value, i64)]) {
    let path = format!("{}?{}", route_of(query), encode_form(&[("query", query)]));
    let wanted = BTreeMap::from_iter(wanted.iter().map(|it| (it.0.to_string(), it.1.to_string())));
    let mut silent_errors = 0;
    poll_until(|| {
        let answer = http.json(&path);
        let result = answer["data"]["result"].as_array().into_iter().flatten();
        let entry =
            |it: &Value| (it["metric"].to_string(), it["value"][1].as_str().unwrap().to_owned());
        let found = BTreeMap::from_iter(result.map(entry));
        if found == wanted {
            return Ok(());
        }

        // A deletion ends on each broker within half a second.
        silent_errors += u32::from(answer["warnings"].is_null());
        assert!(silent_errors < 100, "{query}: {answer}, and not {wanted:?}");
        Err(format!("{query}: {answer}"))
    });
}
