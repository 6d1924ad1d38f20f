//! `strobe alerts check` and `strobe alerts route`, beside the real `amtool`.

use crate::alerts::support::{AlertingSetup, TestStrobe};
use std::process::Command;
use strobe_tests::{Folder, run};

#[test]
fn the_file_the_broker_and_amtool_name_the_same_receivers() {
    let strobe =
        TestStrobe::start("route", AlertingSetup { routing: ROUTES, ..AlertingSetup::default() });
    let file = format!("{}/alertmanager.yml", strobe.folder.text());
    for team in ["team=db", "team=db2", "team=\"web, shop\"", "other=1"] {
        for severity in ["severity=critical", "severity=p1", "severity=info"] {
            let amtool = Command::new("amtool")
                .args(["config", "routes", "test", "--config.file", &file, team, severity])
                .output()
                .unwrap();
            let text =
                strobe.command(&["alerts", "route", "--config", &file, team, severity]).unwrap();
            let receivers = Vec::from_iter(text.lines().filter(|line| !line.starts_with(' ')));

            assert_eq!(
                receivers.join(","),
                String::from_utf8_lossy(&amtool.stdout).trim(),
                "{team} {severity}"
            );
            assert_eq!(strobe.command(&["alerts", "route", team, severity]), Ok(text));
        }
    }
    assert!(
        strobe
            .command(&["alerts", "route", "team=~db"])
            .unwrap_err()
            .contains("expected name=value")
    );
}

#[test]
fn check_lists_the_routes_or_names_the_mistake() {
    let folder = Folder::new("alerts-check");
    let file = format!("{}/alertmanager.yml", folder.text());
    let check = |text: &str| {
        std::fs::write(&file, text).unwrap();
        run("strobe", &["alerts", "check", &file])
    };

    let (is_valid, printed, _) = check(&format!("{ROUTES}\ntracing: {{}}"));
    assert!(is_valid && printed.contains("-> pager, and continue"), "{printed}");
    assert!(printed.contains("`tracing` has no effect"), "{printed}");

    let (is_valid, _, error) = check(&ROUTES.replace("continue", "contine"));
    assert!(!is_valid && error.contains("alertmanager.yml:6:5: unknown key `contine`"), "{error}");
}

const ROUTES: &str = r#"route:
  receiver: rest
  routes:
  - matchers: ['severity =~ critical|p\d']
    receiver: pager
    continue: yes
  - match_re: {team: db|cache}
    receiver: db
    routes: [{match: {severity: info}, receiver: quiet}]
  - {matchers: ['{team="web, shop", severity!=p1}'], receiver: web}
  - {matchers: ['team=""', 'severity!~"c.*"'], receiver: quiet}
receivers: [{name: rest}, {name: pager}, {name: db}, {name: web}, {name: quiet}]"#;
