//! Two hosts with the same inputs. Their series must be kept apart, or the clash reported.

use crate::access::client::{HttpClient, now_ms};
use crate::logs::harness::Server;
use serde_json::json;
use strobe_store::RemoteSeries;
use strobe_tests::{Folder, escape, wait};
use strobe_wire::schema::Labels;

#[test]
fn local_targets_are_told_apart_and_other_clashes_are_reported() {
    let folder = Folder::new("local-targets");
    let server = Server::start(&folder, &[]);
    let file = format!("{}/series", folder.text());
    std::fs::write(&file, "jobs{instance=\"localhost:80\"} 1\nclash{instance=\"db\"} 1\n").unwrap();

    let scrape = format!("http://{}/metrics interval=1s", server.http);
    let named = format!("{scrape} instance=web");
    let command = format!("interval=1s /bin/cat {file}");
    let args = ["--scrape.plain", &scrape, "--scrape.named", &named, "--exec.file", &command];
    let _agents = ["a", "b"].map(|name| server.agent(&folder, name, &args));

    let ask = |query: &str| {
        HttpClient::new(&server.http).json(&format!("/api/v1/query?query={}", escape(query)))
    };
    wait("the clash is reported", || {
        ["count(clash)", "rate(clash[1m])"]
            .iter()
            .all(|it| ask(it)["warnings"].to_string().contains("two senders"))
    });
    for selector in [
        &format!("up{{instance={:?}", server.http),
        r#"up{instance="web""#,
        r#"jobs{instance="localhost:80""#,
    ] {
        let query = format!(r#"count({selector}, agent_host=~"a|b"}})"#);
        wait(&query, || server.metric(&query) == Some(2));
        assert!(ask(&query)["warnings"].is_null());
    }

    let advice = |filter: &str| {
        let mut fields = vec![("duration", "1h"), ("by", "me"), ("comment", "work")];
        fields.extend(filter.split(' ').map(|matcher| ("filter", matcher)));
        let saved = HttpClient::new(&server.http).post("silences", &fields).json();
        assert_eq!(saved["state"], "active", "{saved}");
        saved["exporter_matchers"].clone()
    };
    assert_eq!(advice("instance=a"), json!([r#"agent_host="a""#]));
    assert_eq!(advice("instance=~b|c"), json!([r#"agent_host=~"b|c""#]));
    assert_eq!(
        advice("alertname=Slow instance=a"),
        json!([r#"alertname="Slow""#, r#"agent_host="a""#])
    );
    for filter in ["instance=c", "instance=~.+", "instance!=a", "agent_host=a"] {
        assert!(advice(filter).is_null(), "{filter}");
    }
}

/// They must outlast the lookback of five minutes.
#[test]
fn the_targets_of_a_lost_agent_stay_listed() {
    let folder = Folder::new("lost-targets");
    let server = Server::start(&folder, &[]);
    let http = HttpClient::new(&server.http);

    let target = |host, job, minutes_ago: i64| RemoteSeries {
        labels: Labels::of(&[
            ("__name__", "strobe_scrape_target_info"),
            ("agent_host", host),
            ("instance", "127.0.0.1:9121"),
            ("job", job),
        ]),
        samples: vec![(now_ms() - minutes_ago * 60_000, 15.0)],
    };
    http.write_series(&[
        target("db.1", "redis", 20),
        target("db.1", "removed", 30),
        target("web", "removed", 20),
    ]);
    for (host, value) in [("db.1", 0.0), ("web", 1.0)] {
        http.write(&[Labels::of(&[("__name__", "up"), ("instance", host)])], value);
    }

    let list = http.json("targets");
    let [row] = &list["targets"].as_array().unwrap()[..] else { panic!("{list}") };
    assert_eq!([&row["agent"], &row["pool"], &row["state"]], ["db.1", "redis", "unknown"]);
}
