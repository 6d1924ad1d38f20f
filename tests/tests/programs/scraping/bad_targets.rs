//! Targets that misbehave are reported, and cost the others nothing.

use super::support::{ScrapeSite, await_series, await_text, job, mock, operator, page, query};
use crate::access::support::TestStrobe;
use serde_json::{Value, json};
use std::io::Write;
use strobe_tests::pause;

#[test]
fn endless_slow_and_compressed_responses_end_at_their_limits() {
    let site = ScrapeSite::new("endless");
    site.write("bomb", &"\n".repeat(1 << 20));
    let bomb = site.command("gzip -c bomb").output().expect("gzip runs").stdout;
    let repeating = |header: &'static str, piece: Vec<u8>, pause_ms| {
        mock(move |_, mut stream| {
            write!(stream, "HTTP/1.1 200 OK\r\n{header}\r\n")?;
            loop {
                stream.write_all(&piece)?;
                pause(pause_ms);
            }
        })
    };
    let cases = [
        [
            "endless",
            &repeating("", b"m 1\n".repeat(10_000), 0),
            "body_size_limit: 1MB",
            "body size limit",
        ],
        [
            "bomb",
            &repeating("Content-Encoding: gzip\r\n", bomb, 1),
            "body_size_limit: 2MB",
            "body size limit",
        ],
        ["slow", &repeating("", b"m 1\n".into(), 50), "", "timed out"],
        ["html", &page("m 1\n<html>"), "", "<html>"],
        [
            "merged",
            &page("n{a=\"1\"} 1\nn{a=\"2\"} 2"),
            "metric_relabel_configs: [{action: labeldrop, regex: a}]",
            "occurs twice",
        ],
        ["dated", &page("m 1 1000"), "", "too old"],
    ];
    site.write_jobs(&cases.map(|[name, address, options, _]| job(name, address, options)));
    let (_strobe, client) = site.strobe("scrape-endless");
    for [name, _, _, text] in cases {
        await_text(&client, &format!("targets?pool={name}"), text);
    }
    await_series(&client, "up == 0 or n == 1", 5);
    assert!(query(&client, "m[1h]").is_empty());
}

#[test]
fn a_thousand_hanging_targets_leave_a_live_one_its_scrapes() {
    let site = ScrapeSite::new("hanging");
    let silent = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let groups: Value = (0..1000).map(|at| json!({ "targets": [silent.local_addr().expect("an address")], "labels": { "n": at } })).collect();
    site.write_jobs(&[
        format!("job_name: dead, scrape_interval: 4s, static_configs: {groups}"),
        job("live", &page("m 1"), ""),
    ]);
    let (_strobe, client) = site.strobe("scrape-hanging");
    await_series(&client, "count(up{job='dead'} == 0) == 1000", 1);
    await_series(&client, "count_over_time(m[4s]) >= 4", 1);
}

/// One target may use up the series limit. Without `up`, no alert could fire for those after it.
#[test]
fn every_target_has_up_whichever_series_limit_is_reached() {
    let site = ScrapeSite::new("limited");
    site.write_jobs(&[
        job("good", &page("a 1\nb 1\nc 1"), ""),
        job("bad", &page("<"), ""),
        job("own", &page("up 7"), ""),
    ]);
    for limit in ["broker.series_max=2", "broker.series_per_hour=2"] {
        let strobe = TestStrobe::start(
            "scrape-limited",
            &["--prometheus-config", &site.file, "--set", limit],
        );
        let client = operator(&strobe);
        await_series(&client, "count(up) == 3 and sum(up) == 8", 1);
        await_text(&client, "targets?pool=good", "over the limit");
    }
}
