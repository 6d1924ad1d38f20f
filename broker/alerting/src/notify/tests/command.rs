//! Commands, with real shell scripts.

use super::fixture::{SendFixture, alert, assert_has, assert_outcome};
use strobe_rules::notification::DeliveryOutcome;
use strobe_rules::notification::DeliveryStatus::{Deferred, Delivered, Unanswered};

fn run(fixture: &mut SendFixture, script: &str, more_keys: &str) -> DeliveryOutcome {
    fixture.write("script", format!("cd {:?}\n{script}", fixture.dir));
    let keys = format!("command: sh, args: [{:?}], {more_keys}", fixture.dir.join("script"));
    fixture.send("command", &keys)
}

#[test]
fn labels_reach_a_program_as_text() {
    let mut fixture = SendFixture::new();
    fixture.notification.alerts = vec![alert("$(touch made)'; touch made\0")];
    let keys = "env: {STATE: '{{ .Status }}', KEY: s3cret}";
    assert_eq!(
        run(&mut fixture, "env >env; cat >input; echo $KEY", keys).answer,
        "exit status: 0 ***"
    );

    let read = |name| std::fs::read_to_string(fixture.dir.join(name));
    let environment = read("env").unwrap();
    assert_has(&environment, "STROBE_ALERT_LABEL_host=$(touch made)'; touch made \n");
    assert_has(&environment, "STATE=firing\n");
    assert!(!environment.contains("CARGO"), "the broker's environment is not passed on");
    assert_has(&read("input").unwrap(), r#""version":"4""#);
    assert!(read("made").is_err());
}

#[test]
fn a_program_may_fail_hang_flood_or_ignore_its_input() {
    let mut fixture = SendFixture::new();
    fixture.notification.alerts = vec![alert("db-1"); 1000];
    assert_outcome(&run(&mut fixture, "echo no modem >&2; exit 3", ""), Deferred, "3 no modem");
    assert_outcome(&run(&mut fixture, "sleep 600", "timeout: 300ms"), Unanswered, "killed");
    assert_outcome(&run(&mut fixture, "seq 500000", ""), Delivered, "…");
    assert_outcome(&fixture.send("command", "command: ./absent"), Deferred, "cannot run ./absent");
}
