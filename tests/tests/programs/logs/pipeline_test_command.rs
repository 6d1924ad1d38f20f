//! `strobe logs test`, which needs no broker.

use crate::logs::harness::program_path;
use serde_json::{Value, json};
use std::process::{Command, Output};
use strobe_tests::Folder;

#[test]
fn it_shows_what_each_step_does() {
    let output = run(PIPELINES, LOG, &["--label", "service_name=shop"]);
    let expected = r#"line 1: level=info user=ann@example.org
  shop/1/parse: + level="info" user="ann@example.org"
  shop/2/drop: passed
  shop/3/redact: redacted; ~ user="[email]"
      text: level=info user=[email]
  shop/4/counter: measured 1
  stored (info): level=info user=[email]
      fields: level="info" user="[email]"

line 2: level=debug
  shop/1/parse: + level="debug"
  shop/2/drop: dropped
  not stored

line 3: plain
  shop/1/parse: failed; + strobe_parse_error="shop/1/parse"
  shop/2/drop: passed
  shop/3/redact: passed
  shop/4/counter: measured 1
  stored (unknown): plain
      fields: strobe_parse_error="shop/1/parse"

3 entries: 2 stored, 1 dropped, 1 with a failed step
"#;
    let printed = stdout(&output);
    assert!(printed.starts_with(expected), "{printed}");
    assert!(printed.ends_with("shop_lines_total{pipeline=\"shop\",service_name=\"shop\"} 2\n"));
}

#[test]
fn files_as_windows_saves_them_give_the_same_result() {
    let saved = |text: &str| format!("\u{feff}{}", text.trim_end().replace('\n', "\r\n"));
    let options = ["--pipeline", "shop"];
    let plain = run(PIPELINES, LOG, &options);
    assert_eq!(stdout(&run(&saved(PIPELINES), &saved(LOG), &options)), stdout(&plain));
}

#[test]
fn programs_can_read_json_or_the_stored_text() {
    let raw = run(PIPELINES, LOG, &["-p", "shop", "--raw"]);
    assert_eq!(stdout(&raw), "level=info user=[email]\nplain\n");

    let printed = stdout(&run(PIPELINES, LOG, &["-p", "shop", "--json"]));
    let objects: Vec<Value> = printed.lines().map(|it| serde_json::from_str(it).unwrap()).collect();
    assert_eq!(objects[0]["stored"]["fields"], json!({"level": "info", "user": "[email]"}));
    assert_eq!(objects[1]["steps"][1]["outcome"], "dropped");
    assert_eq!(objects[3]["dropped"], 1);
}

#[test]
fn a_line_cannot_act_on_the_terminal() {
    let printed = stdout(&run(PIPELINES, "level=info a=\u{1b}[2J\n", &["-p", "shop"]));
    assert!(!printed.contains('\u{1b}'), "{printed:?}");
}

#[test]
fn mistakes_are_named() {
    let fails_with = |output: Output, expected: &str| {
        let message = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success());
        assert!(message.contains(expected), "{message}");
    };
    let invalid = PIPELINES.replace(r#"parse = "logfmt""#, "regex = '(?<a>x'");
    let place =
        r#"fleet.toml: line 8: pipeline "shop", step 1, regex: invalid pattern at character 1"#;
    fails_with(run(&invalid, LOG, &[]), place);
    fails_with(run("[agent]\n", LOG, &[]), "no [[pipeline]] table");
    fails_with(run(PIPELINES, LOG, &["-l", "service_name=x"]), "(shop, rest) matches these labels");
    fails_with(run(PIPELINES, LOG, &["-p", "x"]), "has no pipeline \"x\"; it has shop, rest");
}

fn run(pipelines: &str, log: &str, options: &[&str]) -> Output {
    let folder = Folder::new("logs-test");
    std::fs::write(folder.path().join("fleet.toml"), pipelines).unwrap();
    std::fs::write(folder.path().join("app.log"), log).unwrap();
    let mut command = Command::new(program_path("strobe"));
    command.args(["logs", "test"]).arg(folder.path().join("fleet.toml"));
    command.arg(folder.path().join("app.log")).args(options).output().unwrap()
}

fn stdout(output: &Output) -> String {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout.clone()).unwrap()
}

const LOG: &str = "level=info user=ann@example.org\nlevel=debug\nplain\n";
const PIPELINES: &str = r#"[agent]
interval = "1s"

[[pipeline]]
name = "shop"
match = '{service_name="shop"}'
steps = [
  { parse = "logfmt" },
  { drop = "level < info" },
  { redact = ["emails"] },
  { counter = "shop_lines_total" },
]

[[pipeline]]
name = "rest"
match = '{service_name="rest"}'
steps = [{ sample = 0 }]
"#;
