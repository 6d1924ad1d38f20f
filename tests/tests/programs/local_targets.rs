//! Two hosts with the same inputs. Their series used to be mixed, without a warning.

use crate::access::client::HttpClient;
use crate::logs::harness::{Server, wait_for};
use strobe_tests::{Folder, escape};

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
    wait_for("the clash is reported", || {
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
        wait_for(&query, || server.metric(&query) == Some(2));
        assert!(ask(&query)["warnings"].is_null());
    }
}
