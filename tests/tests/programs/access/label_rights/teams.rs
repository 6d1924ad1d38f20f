//! Fills a Strobe with the hosts, series, rules, alerts and silences of the team `shop`, and of a hidden one.

use crate::access::client::HttpClient;
use crate::access::support::{TestStrobe, until_available};
use serde_json::{Value, json};
use strobe_tests::{Process, wait};
use strobe_wire::schema::Labels;

/// A host with a running agent.
pub(super) struct TeamHost {
    pub(super) id: String,
    _agent: Process,
}

/// Starts the agents of `till`, which is the shop's, and of a hidden host. `all` has no limit.
pub(super) fn start_hosts(strobe: &TestStrobe, all: &HttpClient) -> [TeamHost; 2] {
    [["till", "team=shop"], ["zqx-vault", "team=zqx-bank"]].map(|[name, labels]| {
        let mut token = String::new();
        wait("a token", || strobe.command(&["token", "create"]).map(|it| token = it).is_ok());
        let dir = format!("{}/{name}", strobe.folder.text());
        let link = ["--broker", &strobe.quic, "--token", &token, "--dir", &dir];
        let agent = Process::start(
            "strobe-agent",
            &[&link[..], &["--instance", name, "--labels", labels]].concat(),
        );

        wait_for_text(all, "/api/v1/query?query=node_load1", name);
        let find = |hosts: &Value| {
            let host = hosts.as_array()?.iter().find(|host| host["instance"] == name)?;
            host["id"].as_str().map(str::to_owned)
        };
        let id = find(&all.wait_for("hosts", |hosts| find(hosts).is_some())).expect("it is listed");
        TeamHost { id, _agent: agent }
    })
}

/// Writes series and rules, and waits for their alerts. `Shaky` fires for the shop, and then fails with an error
/// that quotes hidden series.
pub(super) fn plant_series_and_rules(all: &HttpClient) {
    let write =
        |name, instance, team| until_available(|| all.write(&[series(name, instance, team)], 1.0));
    for name in ["orders", "strobe_burst_before_seconds"] {
        write(name, "till", "shop");
        write(name, "zqx-vault", "zqx-bank");
    }
    write("zqx_metric", "till", "zqx_label");
    write("factor", "zqx-1", "zqx-bank");

    for (name, yaml) in [("common.yml", COMMON_RULES), ("zqx.yml", HIDDEN_RULES)] {
        until_available(|| all.post_json("rules/save", &json!({ "name": name, "yaml": yaml })));
    }
    all.wait_for("alerts", |page| page["total"] == 4);
    write("factor", "zqx-2", "zqx-bank");
    wait_for_text(all, "alerts?filter=alertname%3DShaky", "zqx-2");
}

/// Returns the labels of a series. One of them is named after its team.
pub(super) fn series(name: &str, instance: &str, team: &str) -> Labels {
    Labels::of(&[("__name__", name), ("instance", instance), ("team", team), (team, "yes")])
}

/// Creates a silence, and returns it.
pub(super) fn silence(client: &HttpClient, filter: &str, comment: &str) -> Value {
    let form = [("filter", filter), ("comment", comment), ("duration", "1h"), ("by", "typed")];
    until_available(|| client.post("silences", &form)).json()
}

pub(super) fn wait_for_text(client: &HttpClient, path: &str, text: &str) {
    client.wait_for(path, |answer| answer.to_string().contains(text));
}

/// Returns the request for a chart with a line for each host.
pub(super) fn history_request() -> Value {
    let term = json!({ "metric": "node_load1", "how": "value", "agg": "max", "by": "instance" });
    json!({ "range_ms": 600_000, "pixels": 300, "terms": [term] })
}

/// It is in no word, id or hexadecimal number.
pub(super) const MARKER: &str = "zqx";
pub(super) const SHOP: &str = r#"team="shop""#;

pub(super) const COMMON_RULES: &str = "groups:
- name: common
  interval: 500ms
  rules:
  - {alert: Busy, expr: 'last_over_time(orders[1h]) > 0'}
  - {alert: Shaky, expr: 'orders{team=\"shop\"} * on () group_left () factor'}
  - {alert: Quiet, expr: orders < 0, labels: {team: shop}}
";
const HIDDEN_RULES: &str = "groups:
- name: zqx-group
  interval: 500ms
  rules:
  - {alert: zqx_alert, expr: zqx_metric}
  - {record: 'zqx:sum', expr: sum(zqx_metric)}
";
