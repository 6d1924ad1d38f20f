//! Brokers share the targets, through a join, a failure and a drain.

use super::support::{ScrapeSite, await_series, job, mock, operator, page, query, respond};
use crate::access::client::{HttpClient, now_ms};
use crate::access::support::TestStrobe;
use serde_json::Value;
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
    check_series_that_end_unseen("2");
}

/// The new scraper cannot tell what is left over until the earlier one is back.
#[test]
fn series_that_end_while_a_scraper_without_a_copy_is_down_are_not_counted() {
    check_series_that_end_unseen("1");
}

fn check_series_that_end_unseen(copies: &str) {
    let name = format!("scrape-ending-{copies}");
    let site = ScrapeSite::new(&name);
    let has_ended = Arc::new(AtomicBool::new(false));
    let proxy = mock({
        let has_ended = Arc::clone(&has_ended);
        move |_, stream| {
            let body = if has_ended.load(Relaxed) { "m 1\n" } else { "m 1\nending 1\n" };
            respond(stream, "200 OK", body)
        }
    });
    let hosts: Value = (0..30).map(|at| format!("h{at}.invalid")).collect();
    site.write_jobs(&[format!(
        "job_name: far, proxy_url: 'http://{proxy}', static_configs: [{{targets: {hosts}}}]"
    )]);
    let mut all = TestStrobe::start_cluster(&name, &["--prometheus-config", &site.file]);
    wait("copies are set", || all[0].command(&["cluster", "copies", copies]).is_ok());
    let client = operator(&all[1]);
    await_scrapers(&client, "far", 30, &[1, 2, 3]);
    await_series(&client, &format!("timestamp(ending) > {}", now_ms() / 1000 + 2), 30);

    all[0].broker.kill();
    has_ended.store(true, Relaxed);
    await_scrapers(&client, "far", 30, &[2, 3]);
    await_series(&client, &format!("timestamp(m) > {}", now_ms() / 1000 + 3), 30);
    all[0].restart();
    await_scrapers(&client, "far", 30, &[1, 2, 3]);
    await_series(&client, "last_over_time(ending[5m]) unless ending", 30);
    await_series(&client, "m", 30);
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
