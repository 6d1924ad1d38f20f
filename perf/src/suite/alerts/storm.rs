//! Thousands of alerts begin in one round of a rule, and later end in one, while somebody watches the page.

use super::figures::{PROMETHEUS, STROBE, SystemFigures, side_by_side};
use super::programs::{AlertingFiles, get, now_ms, sleep_ms};
use super::receiver::WebhookReceiver;
use crate::http::HttpClient;
use crate::peers::PeerProcess;
use crate::run;
use crate::suite::live::VizProcess;
use crate::suite::{BenchPaths, Measurement};
use crate::wait::wait_until;
use serde_json::{Value, json};
use std::collections::HashSet;
use std::io::{self, Error};
use std::path::PathBuf;
use strobe_broker::remote_write::encode;
use strobe_store::RemoteSeries;
use strobe_wire::schema::Labels;

/// A system under the storm.
struct StormTarget {
    alerts: usize,
    receiver: WebhookReceiver,
    write_port: u16,
    page_port: u16,
    /// What its page of alerts asks for.
    page_path: &'static str,
}

pub(super) fn measure(
    bench: &BenchPaths,
    alerts: usize,
    with_peers: bool,
) -> io::Result<Measurement> {
    let scratch = bench.scratch("storm").map_err(Error::other)?;
    let receiver = WebhookReceiver::start(0)?;
    let site = files(scratch.join(STROBE), &receiver)?.strobe(bench, 1)?;
    let viz = bench
        .program("strobe-viz")
        .and_then(|it| VizProcess::start(&it, &site.brokers[0], &scratch));
    let viz = viz.map_err(Error::other)?;

    let (port, page_path) = (viz.address.port(), "/api/strobe/v1/alerts");
    let target = StormTarget { alerts, receiver, write_port: port, page_port: port, page_path };
    let mut systems = vec![target.run(STROBE)?];
    // Strobe is stopped first, so that it takes no CPU from the peers.
    drop((viz, site));

    if with_peers {
        let receiver = WebhookReceiver::start(0)?;
        let files = files(scratch.join(PROMETHEUS), &receiver)?;
        let alertmanagers = [files.alertmanager(&[])?];
        let prometheus = files.prometheus(&alertmanagers, None)?;

        let (write_port, page_port) = (prometheus.port, alertmanagers[0].port);
        let page_path = "/api/v2/alerts/groups";
        systems.push(
            StormTarget { alerts, receiver, write_port, page_port, page_path }.run(PROMETHEUS)?,
        );
    }
    let faults = ["firing_lost", "firing_extra", "resolved_lost", "resolved_extra"];
    Ok(side_by_side("alerts-storm", &systems, &faults))
}

fn files(dir: PathBuf, receiver: &WebhookReceiver) -> io::Result<AlertingFiles> {
    let wait = format!("{GROUP_WAIT_MS}ms");
    let route = json!({ "group_by": ["rack"], "group_wait": wait, "group_interval": wait });
    let files = AlertingFiles::new(dir, route, &receiver.url())?;

    let rule = json!({
        "alert": "ServiceFailed",
        "expr": "service_failed > 0",
        "labels": { "severity": "critical" },
        "annotations": { "summary": "{{ $labels.service }} has failed on {{ $labels.instance }}" },
    });
    files.write_rules(&[json!({ "name": "storm", "interval": "2s", "rules": [rule] })])?;
    Ok(files)
}

impl StormTarget {
    fn run(&self, system: &'static str) -> io::Result<SystemFigures> {
        wait_until("the page answers", || get(self.page_port, self.page_path).is_ok())?;
        let groups = self.alerts.div_ceil(GROUP_ALERTS);
        let mut figures = SystemFigures::new(system);
        figures.count("alerts", "alerts", self.alerts);
        figures.count("groups", "groups", groups);

        let mut page_ms = Vec::new();
        for (status, value) in [("firing", 1.0), ("resolved", 0.0)] {
            let (earlier, changed_ms) = (self.receiver.messages().len(), self.write(value)?);
            page_ms.push(self.watch_page(status)?);

            let messages = self.receiver.messages().split_off(earlier);
            let told: HashSet<&Value> = messages.iter().flat_map(|it| it.alerts(status)).collect();
            let last_ms = messages.last().map_or(f64::NAN, |it| (it.at_ms - changed_ms) as f64);
            let mut add = |key: &str, what: &str, value| {
                figures.add(&format!("{status}_{key}"), format!("{status}: {what}"), value);
            };
            add("messages", "messages", messages.len() as f64);
            add(
                "extra",
                "messages beyond one a group",
                messages.len().saturating_sub(groups) as f64,
            );
            add("lost", "alerts in no message", self.alerts.saturating_sub(told.len()) as f64);
            add("last_ms", "until the last message, waits included, ms", last_ms);
        }

        figures.spread(
            "page_ms",
            "the page's request while they begin and fire, ms",
            page_ms.swap_remove(0),
        );
        Ok(figures)
    }

    /// Gives all series a new value, and returns when that has taken effect.
    fn write(&self, value: f64) -> io::Result<i64> {
        // The samples are a little ahead, so that no round sees only some of them.
        let at_ms = now_ms() + 2000;
        let series = (0..self.alerts).map(|alert| {
            let [instance, rack, service] = [alert / 10, alert / GROUP_ALERTS, alert % 10];
            let labels = Labels::of(&[
                ("__name__", "service_failed"),
                ("instance", &format!("host-{instance}")),
                ("job", "services"),
                ("rack", &format!("rack-{rack}")),
                ("service", &format!("service-{service}")),
            ]);
            RemoteSeries { labels, samples: vec![(at_ms, value)] }
        });

        let mut http = HttpClient::connect(self.write_port)?;
        for batch in series.collect::<Vec<_>>().chunks(2000) {
            http.must(&PeerProcess::write(&encode(batch)))?;
        }
        sleep_ms(at_ms - now_ms());
        Ok(at_ms)
    }

    /// Times the page until all alerts are told, and for one more interval, in which nothing should come.
    fn watch_page(&self, status: &str) -> io::Result<Vec<f64>> {
        let (mut times_ms, mut until_ms) = (Vec::new(), now_ms() + TOLD_WITHIN_MS);
        while now_ms() < until_ms {
            let asked = run::now();
            get(self.page_port, self.page_path)?;
            let taken = run::now() - asked;
            times_ms.push(taken.as_secs_f64() * 1000.0);

            // A slow page is asked less often, or the watching would hold up the messages.
            run::sleep_until(run::now() + taken);
            sleep_ms(50);
            let told: usize =
                self.receiver.messages().iter().map(|it| it.alerts(status).count()).sum();
            if self.alerts <= told {
                until_ms = until_ms.min(now_ms() + GROUP_WAIT_MS + 500);
            }
        }
        Ok(times_ms)
    }
}

const GROUP_ALERTS: usize = 100;
/// Both `group_wait` and `group_interval`.
const GROUP_WAIT_MS: i64 = 4000;
const TOLD_WITHIN_MS: i64 = 60_000;
