//! Passwords from the environment and from systemd credentials reach their servers, and nothing else.

use crate::access::client::repeat;
use crate::access::support::{StrobeSetup, TestStrobe, reserve_address, until_available};
use serde_json::json;
use std::io::{BufRead, BufReader};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use strobe_tests::{Folder, Process, wait};

#[test]
fn redis_and_its_sentinel_get_passwords_that_are_stored_nowhere() {
    let folder = Folder::new("access-secrets-servers");
    let start = |address: &str, config: String, args: &[&str]| {
        let (file, port) = (folder.path().join(address), address.rsplit(':').next().unwrap());
        std::fs::write(&file, format!("bind 127.0.0.1\nport {port}\n{config}")).unwrap();
        let mut command = Command::new("redis-server");
        command.arg(file).args(args).current_dir(folder.path());
        let server = Process::start_logged(&mut command, &folder.path().join("redis.log"));
        wait("it listens", || TcpStream::connect(address).is_ok());
        server
    };
    let (redis, sentinel) = (reserve_address(), reserve_address());
    let _redis = start(&redis, format!("requirepass '{MARKER} @/#%'"), &[]);
    let watch = format!(
        "requirepass {MARKER}\nsentinel monitor main {} 1\nsentinel auth-pass main '{MARKER} @/#%'",
        redis.replace(':', " ")
    );
    let _sentinel = start(&sentinel, watch, &["--sentinel"]);

    let env = [("CREDENTIALS_DIRECTORY", folder.text()), ("SENTINEL", MARKER)];
    let strobe = TestStrobe::start_with(
        "secrets-redis",
        &StrobeSetup { env: &env, ..StrobeSetup::default() },
    );
    strobe.command(&["cluster", "init", "--address", &strobe.quic]).unwrap();
    let url = format!(
        "redis+sentinel://{sentinel}/main?password_file=credential:redis&sentinel_password_file=env:SENTINEL"
    );
    let share = || strobe.command(&["cluster", "share", &url]);
    let wait_for_refusal = |text| wait(text, || share().unwrap_err().contains(text));

    wait_for_refusal("LoadCredential=redis:PATH");
    std::fs::write(folder.path().join("redis"), "wrong").unwrap();
    wait_for_refusal("rejected the credentials");
    std::fs::write(folder.path().join("redis"), format!("\u{feff}{MARKER} @/#%\r\n")).unwrap();
    wait("Redis is attached", || {
        share().is_ok() || strobe.output().contains("now writes to Redis")
    });
    strobe.wait_for_line("now writes to Redis");
    assert_not_kept(&strobe);
}

#[test]
fn a_webhook_gets_its_url_and_its_token() {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/{MARKER}", server.local_addr().unwrap());
    let request = std::thread::spawn(move || {
        let lines = BufReader::new(server.accept().unwrap().0).lines().map_while(Result::ok);
        lines.take_while(|line| !line.is_empty()).collect::<Vec<_>>()
    });

    let folder = Folder::new("access-secrets-credentials");
    let webhook =
        json!({"url_file": "env:HOOK", "http_config": {"bearer_token_file": "credential:token"}});
    let routing = json!({
        "route": {"receiver": "hook", "group_wait": "0s"},
        "receivers": [{"name": "hook", "webhook_configs": [webhook]}],
    });
    let file = format!("{}/alertmanager.yml", folder.text());
    std::fs::write(&file, routing.to_string()).unwrap();
    std::fs::write(folder.path().join("token"), format!("{MARKER}\n")).unwrap();
    let setup = StrobeSetup {
        args: &["--alertmanager-config", &file],
        env: &[("CREDENTIALS_DIRECTORY", folder.text()), ("HOOK", &url)],
        ..StrobeSetup::default()
    };
    let strobe = TestStrobe::start_with("secrets-webhook", &setup);
    let operator = strobe.with_key(&strobe.create_key("operator", "operator", ""));

    repeat(|| operator.get("/api/v2/receivers"), |answer| answer.text.contains("hook"));
    until_available(|| {
        operator.post_json("/api/v2/alerts", &json!([{"labels": {"alertname": "A"}}]))
    });
    wait("the webhook is called", || request.is_finished());
    let request = request.join().unwrap();
    assert_eq!(request[0], format!("POST /{MARKER} HTTP/1.1"));
    assert!(request.contains(&format!("authorization: Bearer {MARKER}")), "{request:?}");
    assert_not_kept(&strobe);
}

/// Searches the configuration, the state directory and the log.
fn assert_not_kept(strobe: &TestStrobe) {
    let search = |text| {
        let found = Command::new("grep").args(["-rlF", text, strobe.folder.text()]).output();
        String::from_utf8_lossy(&found.expect("grep runs").stdout).into_owned()
    };
    assert_ne!(search("credential:"), "", "the name of a source is kept");
    assert_eq!(search(MARKER), "");
}

const MARKER: &str = "planted-secret";
