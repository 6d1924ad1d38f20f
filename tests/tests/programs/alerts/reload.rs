//! Every way to change the rule files and the routing of a running broker.

use crate::alerts::receiver::WebhookReceiver;
use crate::alerts::support::{AlertingSetup, TestStrobe, routing_to};
use nix::sys::signal::Signal;
use serde_json::json;
use strobe_tests::{Folder, run};

#[test]
fn files_are_read_again_and_a_wrong_one_changes_nothing() {
    let hook = WebhookReceiver::start();
    let setup =
        AlertingSetup { rules: &firing("First"), routing: &routing_to(&hook.url()), args: &[] };
    let strobe = TestStrobe::start("reload", setup);
    let first = hook.wait_for("/ops", |message| message.fires("First"));
    assert_eq!(first.json["externalURL"], strobe.http.url());

    write(&strobe.folder, "rules.yml", firing("BySignal"));
    strobe.broker.signal(Signal::SIGHUP);
    hook.wait_for("/ops", |message| message.fires("BySignal"));
    hook.wait_for("/ops", |message| message.resolves("First"));

    // As Windows saves it.
    let text = format!("\u{feff}{}", firing("ByRoute").replace('\n', "\r\n"));
    write(
        &strobe.folder,
        "rules.yml",
        text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>(),
    );
    assert_eq!(strobe.http.post_form("/-/reload", "").status, 200);
    hook.wait_for("/ops", |message| message.fires("ByRoute"));

    write(&strobe.folder, "rules.yml", firing("Wrong").replace("expr", "exrp"));
    write(&strobe.folder, "alertmanager.yml", routing_to(&format!("{}/new", hook.url())));
    let why = strobe.command(&["alerts", "reload"]).unwrap_err();
    assert!(why.contains("rules.yml:5:"), "{why}");
    assert!(strobe.http.get("/metrics").text.contains("alerting_reload_failed 1\n"));
    strobe.http.fire(&[json!({ "alertname": "OldRouting" })]);
    hook.wait_for("/ops", |message| message.fires("OldRouting"));

    write(&strobe.folder, "rules.yml", firing("ByCommand"));
    strobe.command(&["alerts", "reload"]).unwrap();
    hook.wait_for("/new/ops", |message| message.fires("ByCommand"));
    assert!(strobe.http.get("/metrics").text.contains("alerting_reload_failed 0\n"));
}

#[test]
fn applied_routing_outlasts_a_restart_with_unchanged_files() {
    let hook = WebhookReceiver::start();
    let setup = AlertingSetup { routing: &routing_to(&hook.url()), ..AlertingSetup::default() };
    let mut strobe = TestStrobe::start("apply", setup);

    // The template is larger than one command, and no longer on the disk when it is used.
    let template =
        format!("{{{{ define \"own\" }}}}from a template{{{{ end }}}}{}", "\n".repeat(150_000));
    let template = write(&strobe.folder, "own.tmpl", template);
    let routing = format!(
        "templates: ['*.tmpl']\nroute: {{receiver: chat, group_wait: 0s}}\nreceivers:\n- name: chat\n  \
         slack_configs: [{{api_url: '{}/chat', text: '{{{{ template \"own\" . }}}}'}}]\n",
        hook.url()
    );
    strobe.command(&["alerts", "apply", &write(&strobe.folder, "other.yml", routing)]).unwrap();
    std::fs::remove_file(template).unwrap();

    strobe.broker.kill();
    strobe.restart();
    strobe.http.fire(&[json!({ "alertname": "Applied" })]);
    hook.wait_for("/chat", |message| message.json.to_string().contains("from a template"));
}

#[test]
fn the_fleets_configuration_changes_rules_and_routing_and_is_rolled_back() {
    let hook = WebhookReceiver::start();
    let setup = AlertingSetup { routing: &routing_to(&hook.url()), ..AlertingSetup::default() };
    let strobe = TestStrobe::start("fleet", setup);
    let apply = |keys: &str| {
        let file = write(&strobe.folder, "fleet.toml", format!("[broker.alerts]\n{keys}\n"));
        strobe.command(&["config", "apply", &file, "--now", "--reason", "a test"])
    };

    assert!(apply("rules_text = 'groups: 5'").unwrap_err().contains("rules_text:1:"));
    let unsupported =
        "rules_text = 'groups: [{name: g, rules: [{alert: A, expr: start_timestamp(a)}]}]'";
    assert!(apply(unsupported).unwrap_err().contains("start_timestamp() is not supported"));
    let missing = format!("rules = '{}/missing.yml'", strobe.folder.text());
    assert!(apply(&missing).unwrap_err().contains("missing.yml"));

    let routing = routing_to(&format!("{}/fleet", hook.url())).replace("ops,", "fleet,");
    let routing = write(&strobe.folder, "other.yml", routing.replace("name: ops", "name: fleet"));
    let rules = firing("OfFleet");
    apply(&format!(
        "alertmanager_config = '{routing}'\nexternal_labels.site = 'a'\nrules_text = '''{rules}'''"
    ))
    .unwrap();
    let message = hook.wait_for("/fleet/ops", |message| message.fires("OfFleet"));
    assert_eq!(message.json["commonLabels"]["site"], "a");

    strobe.command(&["config", "rollback", "--reason", "a test"]).unwrap();
    strobe.http.wait_for("/api/v2/alerts", |alerts| *alerts == json!([]));
    strobe.http.fire(&[json!({ "alertname": "Back" })]);
    hook.wait_for("/ops", |message| message.fires("Back"));
}

#[test]
fn a_wrong_file_or_key_stops_the_start() {
    let folder = Folder::new("alerts-wrong-start");
    let (dir, missing) =
        (format!("{}/state", folder.text()), format!("{}/missing.yml", folder.text()));
    let cases = [
        ["--rules", &missing, "missing.yml: No such file"],
        ["--rules", &write(&folder, "rules.yml", "groups: 5"), "rules.yml:1:"],
        ["--alertmanager-config", folder.text(), "not a regular file"],
        ["--external-url", "localhost", "expected a URL"],
        ["--disabled-rules", "HostLots", "did you mean `HostLost`"],
    ];

    for [flag, value, expected] in cases {
        let args = ["--dir", &dir, "--broker-listen", "127.0.0.1:0", flag, value];
        let (has_run, _, why) = run("strobe-broker", &args);
        assert!(!has_run && why.contains(expected), "{flag} {value}: {why}");
    }
}

/// Returns a rule file with one alert that always fires.
pub(crate) fn firing(name: &str) -> String {
    format!(
        "groups:\n- name: g\n  interval: 200ms\n  rules:\n  - {{alert: {name}, expr: vector(1)}}\n"
    )
}

/// Returns the file's path.
fn write(folder: &Folder, name: &str, bytes: impl AsRef<[u8]>) -> String {
    let path = format!("{}/{name}", folder.text());
    std::fs::write(&path, bytes).expect("the folder is writable");
    path
}
