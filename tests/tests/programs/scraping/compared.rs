//! The same file in Prometheus and in Strobe.

use super::support::{ScrapeSite, await_series, mock, page, query, respond};
use crate::access::client::{HttpClient, now_ms};
use serde_json::Value;
use std::collections::BTreeSet;
use strobe_tests::{pause, run};

const PAGE: &str = r#"# HELP plain A "text" \\n with\nescapes.
# TYPE plain untyped
plain 1
clash{job="fixed_own",exported_job="taken",instance=""} -Inf
spaced{ a = "x\"\\\n}" , } 1e3
bucket{le="1"} NaN
twins{twin="a"} 1
twins{twin="b"} 2
"#;

fn without(items: &Value, keys: &[&str]) -> BTreeSet<String> {
    let strip = |item: &Value| {
        Value::from_iter(
            item.as_object()
                .expect("a map")
                .clone()
                .into_iter()
                .filter(|it| !keys.contains(&&*it.0)),
        )
        .to_string()
    };
    items.as_array().expect("a list").iter().map(strip).collect()
}

fn everything(client: &HttpClient) -> BTreeSet<String> {
    let mut targets = client.json("/api/v1/targets")["data"].take();
    // Prometheus 2.42 overwrites these while it relabels.
    for target in targets["activeTargets"].as_array_mut().expect("a list") {
        if target["scrapePool"] == "fixed_relabeled" {
            target["discoveredLabels"].take();
        }
    }

    let parts = [
        without(&query(client, r#"{job!=""}"#).into(), &["value"]),
        query(client, r#"{job=~"fixed.*|batch",__name__!~"scrape_(duration_seconds|series_added)"}"#).iter().map(|it| format!("{} {}", it["metric"], it["value"][1])).collect(),
        without(&query(client, "dated[1h]").into(), &[]),
        without(&targets["activeTargets"], &["lastScrape", "lastScrapeDuration", "lastError", "globalUrl"]),
        without(&targets["droppedTargets"], &["scrapePool"]),
        without(&client.json("/api/v1/targets/metadata?match_target=%7Bjob=~%22hosts|fixed_open|fixed_proxy%22%7D")["data"], &[]),
        ["/api/v1/metadata?metric=plain", "/api/v1/scrape_pools"].map(|path| client.json(path).to_string()).into(),
    ];
    parts.into_iter().flatten().collect()
}

#[test]
fn series_targets_and_metadata_equal_those_of_prometheus() {
    let mut site = ScrapeSite::new("compared");
    site.write("blackbox.yml", "modules: {web: {prober: http}}");
    let node = site.serve("prometheus-node-exporter --collector.disable-defaults --collector.cpu --collector.meminfo --collector.netdev --collector.uname");
    let blackbox = site.serve("prometheus-blackbox-exporter --config.file=blackbox.yml");
    let gateway = site.serve("prometheus-pushgateway --persistence.file=");
    assert_eq!(gateway.send("PUT /metrics/job/batch", &[], b"pushed 7\n").status, 200);
    let body = format!(
        "# TYPE t_seconds counter\n# UNIT t_seconds seconds\nt_seconds_total 1 # {{id=\"a\"}} 1\nt_seconds_created 2\ndated 3 {}.25\n",
        now_ms() / 1000
    );
    let open = mock(move |head, stream| {
        respond(
            stream,
            "200 OK\r\nContent-Type: application/openmetrics-text; version=1.0.0",
            &(body.clone() + if head.contains("/cut") { "" } else { "# EOF\n" }),
        )
    });
    let page = page(PAGE);
    site.write("found.json", &format!(r#"[{{"targets": ["{page}"]}}]"#));
    let names = [
        ("NODE", node.address),
        ("BLACKBOX", blackbox.address),
        ("GATEWAY", gateway.address),
        ("PAGE", page),
        ("OPEN", open),
    ];
    site.write(
        "prometheus.yml",
        &names.iter().fold(include_str!("compared.yml").to_owned(), |text, (name, address)| {
            text.replace(name, address)
        }),
    );

    let prometheus =
        site.serve(&format!("prometheus --config.file={} --storage.tsdb.path=data", site.file));
    let (_strobe, client) = site.strobe("scrape-compared");
    await_series(&prometheus, "up", 16);
    await_series(&client, "up == 1", 8);

    // On a busy machine a scrape may time out in one of them.
    let mut differences = Vec::new();
    for _ in 0..8 {
        let [ours, theirs] = [&client, &prometheus].map(everything);
        differences = ours
            .symmetric_difference(&theirs)
            .map(|it| format!("{}: {it}", if ours.contains(it) { "Strobe" } else { "Prometheus" }))
            .collect();
        if differences.is_empty() && ours.len() > 400 {
            return;
        }
        pause(2000);
    }
    panic!("{}", differences.join("\n"));
}

#[test]
fn a_file_is_refused_exactly_if_promtool_refuses_it() {
    let site = ScrapeSite::new("checked");
    let rules = [
        "action: hashmod, target_label: a",
        "regex: '('",
        "action: nope",
        "target_label: 1a",
        "target_label: '${1}a'",
        "action: labeldrop, source_labels: [a]",
        "action: lowercase, target_label: a, replacement: b",
        "action: keepequal, target_label: a, regex: b",
        "action: labelmap, replacement: a-b",
        "action: drop, source_labels: a",
        "action: drop, regex: ",
    ];
    let others = [
        "scrape_timeout: 2s",
        "scrape_interval: 15",
        "scrape_intervall: 1s",
        "body_size_limit: 10",
        "body_size_limit: 1.5MiB",
        "sample_limit: -1",
        "static_configs: [{targets: ['http://a']}]",
        "static_configs: [{targets: , labels: {a: 1}}]",
        "static_configs: [{labels: {a-b: c}}]",
        "bearer_token: a, basic_auth: {username: b}",
        "params: {a: b}",
        "dns_sd_configs: [{names: [a], type: A}]",
        "file_sd_configs: [{files: [a.txt]}]",
        "http_sd_configs: [{url: a}]",
        "honor_labels: yes",
    ];
    for options in rules
        .map(|rule| format!("relabel_configs: [{{{rule}}}]"))
        .iter()
        .map(String::as_str)
        .chain(others)
    {
        site.write_jobs(&[format!("job_name: j, {options}")]);
        let theirs = site
            .command("promtool check config --syntax-only prometheus.yml")
            .output()
            .expect("promtool runs");
        let (is_valid, said, why) = run("strobe", &["config", "check", &site.file]);
        let needs_third = format!("{said}{why}").contains("valid only with --prometheus-version 3");
        assert_eq!(is_valid && !needs_third, theirs.status.success(), "{options}: {why}");
        assert!(is_valid || why.contains("prometheus.yml:3:"), "{why}");
    }
}
