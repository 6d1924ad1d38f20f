//! Brokers share the targets, through a join, a failure and a drain.

use super::support::{ScrapeSite, await_series, job, mock, operator, page, query, respond};
use crate::access::client::{HttpClient, now_ms};
use crate::access::support::TestStrobe;
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use strobe_tests::wait;

/// The mock is their proxy, so that the targets need not be on loopback.
fn site(name: &str) -> ScrapeSite {
    let site = ScrapeSite::new(name);
    let hosts: Value = (0..30).map(|at| format!("h{at}.invalid")).collect();
    site.write_jobs(&[
        format!(
            "job_name: far, proxy_url: 'http://{}', static_configs: [{{targets: {hosts}}}]",
            page("m 1")
        ),
        job("local", &page("l 1"), ""),
    ]);
    site
}

fn await_scrapers(client: &HttpClient, pool: &str, count: u64, brokers: &[u64]) {
    client.wait_for(&format!("targets?pool={pool}"), |it| {
        let found: BTreeSet<_> = it["targets"]
            .as_array()
            .expect("a list")
            .iter()
            .filter_map(|it| it["broker"].as_u64())
            .collect();
        it["pools"][pool]["up"] == count && found.iter().eq(brokers)
    });
}

#[test]
fn targets_move_between_brokers_without_stale_markers_or_doubled_samples() {
    let site = site("shared");
    let mut all = TestStrobe::start_cluster("scrape-shared", &["--prometheus-config", &site.file]);
    let client = operator(&all[1]);
    await_scrapers(&client, "far", 30, &[1, 2, 3]);
    await_scrapers(&client, "local", 1, &[1]);
    let start_ms = now_ms();

    all[0].broker.kill();
    await_scrapers(&client, "far", 30, &[2, 3]);
    await_scrapers(&client, "local", 0, &[1]);
    all[0].restart();
    await_scrapers(&client, "far", 30, &[1, 2, 3]);
    wait("the drain", || all[1].command(&["cluster", "drain", "3"]).is_ok());
    await_scrapers(&client, "far", 30, &[1, 2]);

    // `up` outlasts a scrape that has timed out, but not a target that was taken for gone.
    await_series(
        &client,
        &format!("min_over_time(count(up)[{}ms:100ms]) == 31", now_ms() - start_ms),
        1,
    );
    let scraped = query(&client, "m[1h]");
    assert_eq!(scraped.len(), 30);
    for series in scraped {
        let times: Vec<f64> = series["values"]
            .as_array()
            .expect("samples")
            .iter()
            .filter_map(|it| it[0].as_f64())
            .collect();
        assert!(times.windows(2).all(|pair| pair[1] - pair[0] > 0.999), "{series}");
    }
}

/// No broker sees the series go, and the one that has their last samples returns only later.
#[test]
fn series_that_end_while_their_scraper_is_down_are_not_counted() {
    let mut cluster = EndingCluster::start("ending", "2");
    cluster.end_series_unseen();
    cluster.all[0].restart();
    await_scrapers(&cluster.client, "far", 30, &[1, 2, 3]);
    cluster.await_end_of("ending");
    await_series(&cluster.client, "m", 30);
}

/// The new scraper cannot tell what is left over until the earlier one is back, which does not take the targets back.
#[test]
fn series_that_end_while_a_scraper_without_a_copy_is_down_are_not_counted() {
    let mut cluster = EndingCluster::start("ending-uncopied", "1");
    cluster.end_series_unseen();
    assert!(query(&cluster.client, "last_over_time(ending[5m])").len() < 30, "no copy answers");

    // The others do not read the file again.
    cluster.site.write_jobs(&[job("other", &page("l 1"), "")]);
    cluster.all[0].restart();
    cluster.await_end_of("ending");
    await_series(&cluster.client, "m", 30);
}

/// No other broker has scraped them yet, so none knows their series.
#[test]
fn targets_that_are_removed_while_their_scraper_is_down_are_not_counted() {
    for copies in ["2", "1"] {
        let mut cluster = EndingCluster::start(&format!("removed-{copies}"), copies);
        cluster.all[0].broker.kill();
        cluster.site.write_jobs(&[job("other", &page("l 1"), "")]);
        cluster.all[1..].iter().for_each(|strobe| strobe.broker.signal(Signal::SIGHUP));

        cluster.client.wait_for("targets", |list| list["pools"]["far"].is_null());
        if copies == "1" {
            cluster.all[0].restart();
        }
        cluster.await_end_of("ending");
        cluster.await_end_of("up{job='far'}");
    }
}

/// Three brokers that have scraped `m` and `ending` of 30 targets.
struct EndingCluster {
    all: Vec<TestStrobe>,
    client: HttpClient,
    has_ending: Arc<AtomicBool>,
    site: ScrapeSite,
}

impl EndingCluster {
    fn start(name: &str, copies: &str) -> Self {
        let site = ScrapeSite::new(name);
        let has_ending = Arc::new(AtomicBool::new(false));
        let proxy = mock({
            let has_ending = Arc::clone(&has_ending);
            move |_, stream| {
                let body = if has_ending.load(Relaxed) { "m 1\nending 1\n" } else { "m 1\n" };
                respond(stream, "200 OK", body)
            }
        });
        let hosts: Value = (0..30).map(|at| format!("h{at}.invalid")).collect();
        site.write_jobs(&[format!(
            "job_name: far, proxy_url: 'http://{proxy}', static_configs: [{{targets: {hosts}}}]"
        )]);

        let name = format!("cluster-{name}");
        let all = Vec::from(TestStrobe::start_cluster(&name, &["--prometheus-config", &site.file]));
        wait("copies are set", || all[0].command(&["cluster", "copies", copies]).is_ok());
        let client = operator(&all[1]);
        await_scrapers(&client, "far", 30, &[1, 2, 3]);

        // Each broker scraped all targets while it was alone, and must not have the series from that time.
        await_series(&client, &format!("timestamp(m) > {}", now_ms() / 1000 + 2), 30);
        has_ending.store(true, Relaxed);
        await_series(&client, &format!("timestamp(ending) > {}", now_ms() / 1000 + 3), 30);
        Self { all, client, has_ending, site }
    }

    /// Kills the first broker, and waits until the others have scraped its targets without `ending` several times.
    fn end_series_unseen(&mut self) {
        self.all[0].broker.kill();
        self.has_ending.store(false, Relaxed);
        await_scrapers(&self.client, "far", 30, &[2, 3]);
        await_series(&self.client, &format!("timestamp(m) > {}", now_ms() / 1000 + 3), 30);
    }

    fn await_end_of(&self, selector: &str) {
        await_series(
            &self.client,
            &format!("last_over_time({selector}[5m]) unless {selector}"),
            30,
        );
    }
}

#[test]
fn a_broker_without_the_file_gets_no_targets_and_lists_all() {
    let site = site("alone");
    let all = TestStrobe::start("scrape-alone", &["--prometheus-config", &site.file])
        .into_cluster("scrape-alone");
    let client = operator(&all[2]);
    await_series(&client, &format!("timestamp(m) > {}", now_ms() / 1000 + 2), 30);
    await_scrapers(&client, "far", 30, &[1]);
}

/// Otherwise each broker would believe that it alone knows them.
#[test]
fn targets_from_kubernetes_are_shared_without_a_prometheus_yml() {
    let site = ScrapeSite::new("generated");
    let server = format!("http://{}", mock(|_, stream| respond(stream, "403 Forbidden", "")));
    let config = json!({
        "current-context": "c",
        "contexts": [{"name": "c", "context": {"cluster": "k", "user": "u"}}],
        "clusters": [{"name": "k", "cluster": {"server": server}}],
        "users": [{"name": "u", "user": {"token": "t"}}],
    });
    site.write("kubeconfig", &config.to_string());
    let kubeconfig = format!("broker.kubernetes.kubeconfig={}/kubeconfig", site.folder.text());
    let args = ["--set", &kubeconfig, "--set", "broker.kubernetes.pod_states=true"];
    let all = TestStrobe::start_cluster("scrape-generated", &args);
    let key = all[0].create_key("all", "operator", "");

    wait("all name the same scraper", || {
        let scrapers = all.iter().map(|strobe| strobe.with_key(&key).json("targets"));
        let scrapers = scrapers.map(|list| list["targets"][0]["broker"].as_u64());
        matches!(Vec::from_iter(BTreeSet::from_iter(scrapers))[..], [Some(_)])
    });
}
