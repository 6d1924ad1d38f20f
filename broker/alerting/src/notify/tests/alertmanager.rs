//! One configuration, template file and alert through the real Alertmanager and through Strobe.

use super::fixture::{EXTERNAL_URL, NOW_MS, SendFixture, assert_outcome};
use super::mock_service::MockService;
use serde_json::Value;
use std::collections::BTreeMap;
use std::process::Command;
use strobe_broker_base::system::clock::wall_ms;
use strobe_rules::notification::DeliveryStatus::Delivered;
use strobe_rules::routing::RoutingConfig;
use strobe_test_support::{Process, poll_until};

#[test]
fn services_get_the_same_from_strobe_as_from_alertmanager() {
    let (theirs, ours) = (MockService::start(&[ANSWER]), MockService::start(&[ANSWER]));
    let mut fixture = SendFixture::new();
    fixture.write("alertmanager.yml", CONFIG.replace("MOCK", &theirs.url));
    fixture.write("compared.tmpl", TEMPLATES);
    let _process = start_alertmanager(&fixture);
    let forward_keys = format!("url: http://{}", listening_address(&fixture));

    let config =
        RoutingConfig::parse("alertmanager.yml", CONFIG.replace("MOCK", &ours.url).as_bytes());
    let mut channels = config.unwrap().channels;
    channels.add_template_file("compared.tmpl", TEMPLATES.as_bytes()).unwrap();
    assert_eq!(channels.template_warnings(), [""; 0]);

    fixture.notification.decided_ms = wall_ms();
    fixture.notification.alerts[0].labels.set("Zone", "first by name");
    fixture.notification.alerts[0].annotations.set("note", "a<b> & \"c\" + 'é'");

    // Opsgenie gets two more requests while the alert fires, and WeChat is asked for a token.
    for (ends_ms, request_count) in [(None, 12), (Some(NOW_MS + 3_600_000), 9)] {
        fixture.notification.alerts[0].ends_ms = ends_ms;

        // Alertmanager hears of the alert through Strobe's channel for that.
        assert_outcome(&fixture.send("alertmanager", &forward_keys), Delivered, "200");
        for channel in channels.channels() {
            fixture.notification.channel = channel.id.clone();
            assert_eq!(fixture.send_through(&channels).answer, "HTTP 200 OK", "{channel:?}");
        }

        let is_resolved = ends_ms.is_some();
        let sent = messages(&ours, request_count, is_resolved);
        for (target, expected) in messages(&theirs, request_count, is_resolved) {
            assert_eq!(sent.get(&target), Some(&expected), "{target}");
        }
    }
}

/// Collects the messages of one state by method and path, without the differences that are meant.
fn messages(service: &MockService, count: usize, is_resolved: bool) -> BTreeMap<String, Value> {
    let mut found = BTreeMap::new();
    while found.len() < count {
        // On a busy machine Alertmanager may repeat a message about the firing alert.
        let request = service.next();
        let is_firing = request.target().starts_with("PUT")
            || request.target().starts_with("GET")
            || ["FIRING", r#""status":"firing""#].iter().any(|word| request.body.contains(word));
        if is_resolved && is_firing {
            continue;
        }

        if request.body.is_empty() {
            found.insert(request.target().to_owned(), Value::Null);
            continue;
        }

        // Strobe adds one key to a webhook, and Alertmanager's Telegram library writes "true" for true.
        let mut message: Value =
            serde_json::from_str(&request.body.replace(r#""true""#, "true")).unwrap();
        message.as_object_mut().unwrap().remove("strobe");
        // These are new or have changed since the Alertmanager that runs here.
        let is_old = |key: &String, _: &mut Value| !NEWER_KEYS.contains(&key.as_str());
        message.as_object_mut().unwrap().retain(is_old);
        if let Some(Value::Object(details)) = message.pointer_mut("/payload/custom_details") {
            details.retain(is_old);
        }
        // Alertmanager also sends WeChat the kind of text that is not used, empty.
        message.as_object_mut().unwrap().retain(|_, value| value["content"] != "");
        found.insert(request.target().to_owned(), message);
    }
    found
}

fn listening_address(fixture: &SendFixture) -> String {
    poll_until(|| {
        let log = std::fs::read_to_string(fixture.dir.join("log")).unwrap();
        let line =
            log.split("\"Listening on\" address=").nth(1).and_then(|rest| rest.split_once('\n'));
        line.map(|(address, _)| address.to_owned()).ok_or(log)
    })
}

fn start_alertmanager(fixture: &SendFixture) -> Process {
    let mut command = Command::new("prometheus-alertmanager");
    command
        .args([
            "--config.file=alertmanager.yml",
            "--storage.path=data",
            "--cluster.listen-address=",
        ])
        .args(["--web.listen-address=127.0.0.1:0", "--web.external-url", EXTERNAL_URL])
        .current_dir(&fixture.dir)
        .stderr(std::fs::File::create(fixture.dir.join("log")).unwrap());
    Process::spawn(&mut command)
}

const NEWER_KEYS: [&str; 6] =
    ["notification_reason", "routeLabels", "firing", "resolved", "num_firing", "num_resolved"];
const CONFIG: &str = include_str!("compared.yml");
const TEMPLATES: &str = include_str!("compared.tmpl");
const ANSWER: &str = "200 OK\r\nContent-Type: application/json|\
     {\"errcode\":0,\"access_token\":\"t\",\"ok\":true,\"result\":{\"chat\":{\"id\":1}}}";
