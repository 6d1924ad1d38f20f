//! Healthy machines that look like a fault, each beside the real fault. `look_alikes.yml` describes them.

use super::group_of;
use super::player::CoursePlayer;
use super::states::PartState;
use crate::default_rules::{DEFAULT_RULES, DEFAULT_RULES_NAME};
use crate::rule_file::RuleFile;
use crate::yaml::{self, YamlNode};

#[test]
fn healthy_machines_stay_quiet_and_the_faults_that_they_resemble_do_not() {
    let rules = RuleFile::parse(DEFAULT_RULES_NAME, DEFAULT_RULES.as_bytes()).unwrap();
    let file = yaml::parse("look_alikes.yml", include_bytes!("look_alikes.yml")).unwrap();
    let mut failures = Vec::new();

    for machine in file.entries().unwrap() {
        let group =
            group_of(&rules, machine.value.required("rule").unwrap().text().unwrap()).unwrap();
        let read = |node: Option<&YamlNode>| PartState::read(node, &machine.value);

        for case in machine.value.required("cases").unwrap().entries().unwrap() {
            case.value.check_keys("a case", &["from", "steps", "times", "heard"]).unwrap();
            let start = read(machine.value.field("from")).with(&read(case.value.field("from")));
            let mut player = CoursePlayer::new(&group, &start);
            player.takes_large_steps = false;

            for _ in 0..case.value.optional("times", YamlNode::integer).unwrap().unwrap_or(1) {
                for step in case.value.list("steps").unwrap() {
                    let [length, changes] = step.items().unwrap() else {
                        panic!("{}", case.name())
                    };
                    player.play(&start.with(&read(Some(changes))), length.duration_ms().unwrap());
                }
            }

            let wanted = case.value.required("heard").unwrap().text().unwrap();
            if player.heard() != wanted {
                let heard = player.heard();
                failures.push(format!(
                    "{}, {}: {heard:?} for {wanted:?}",
                    machine.name(),
                    case.name()
                ));
            }
        }
    }
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}
