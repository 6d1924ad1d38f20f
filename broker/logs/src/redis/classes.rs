//! The durability class of a log stream.
//!
//! It follows from the stream's labels, which include its host's. So it can be told for lines that were stored long
//! ago, which a refill of Redis needs.

use strobe_broker_base::settings::durability::DurabilityClasses;
use strobe_store::{LabelMatcher, MatchOp};
use strobe_wire::fleet_config::SectionScope;
use strobe_wire::ids::HostId;
use strobe_wire::logs::LogLabel;

/// Says which streams are copied to Redis. By default none is.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct StreamClasses {
    is_usually_copied: bool,
    /// The last one that matches wins.
    rules: Vec<StreamRule>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct StreamRule {
    label: LogLabel,
    is_copied: bool,
}

impl StreamClasses {
    pub(super) fn of(
        classes: &DurabilityClasses,
        instance_of: impl Fn(HostId) -> Option<String>,
    ) -> Self {
        let mut compiled = Self { is_usually_copied: classes.usual.is_copied(), rules: Vec::new() };
        for (scope, class) in &classes.some {
            let is_copied = class.is_copied();
            let label = match scope {
                SectionScope::Label(name, value) => LogLabel::new(name, value),
                SectionScope::Host(name) => {
                    let instance = name.parse().ok().and_then(&instance_of);
                    LogLabel::new("instance", instance.as_ref().unwrap_or(name))
                }
                SectionScope::Hosts => {
                    compiled = Self { is_usually_copied: is_copied, rules: Vec::new() };
                    continue;
                }
                SectionScope::Brokers => continue,
            };
            compiled.rules.push(StreamRule { label, is_copied });
        }
        compiled
    }

    pub(super) fn is_any_copied(&self) -> bool {
        self.is_usually_copied || self.rules.iter().any(|rule| rule.is_copied)
    }

    pub(super) fn is_copied(&self, labels: &[LogLabel]) -> bool {
        let rule = self.rules.iter().rev().find(|rule| labels.contains(&rule.label));
        rule.map_or(self.is_usually_copied, |rule| rule.is_copied)
    }

    /// Returns selectors that together find every copied stream, and few others.
    pub(super) fn selectors(&self) -> Vec<Vec<LabelMatcher>> {
        let mut selectors = Vec::new();
        let mut overridden = Vec::new();
        for StreamRule { label, is_copied } in self.rules.iter().rev() {
            let matcher =
                |op| LabelMatcher { name: label.name.clone(), op, value: label.value.clone() };
            match is_copied {
                true => selectors.push([&[matcher(MatchOp::Equal)], &overridden[..]].concat()),
                false => overridden.push(matcher(MatchOp::NotEqual)),
            }
        }
        selectors.extend(self.is_usually_copied.then_some(overridden));
        selectors
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_store::Durability::{Wal, WalRedis};

    #[test]
    fn the_last_rule_wins_and_the_selectors_agree() {
        let some = vec![
            (SectionScope::Label("class".into(), "gold".into()), WalRedis),
            (SectionScope::Host(HostId(7).to_string()), Wal),
        ];
        for usual in [Wal, WalRedis] {
            let rules = DurabilityClasses { usual, some: some.clone() };
            let classes = StreamClasses::of(&rules, |_| Some("b".to_owned()));
            let cases =
                [("a", "tin", usual == WalRedis), ("a", "gold", true), ("b", "gold", false)];
            for (instance, class, expected) in cases {
                let labels = [LogLabel::new("class", class), LogLabel::new("instance", instance)];
                assert_eq!(classes.is_copied(&labels), expected, "{labels:?}");

                let holds = |matcher: &LabelMatcher| {
                    labels.contains(&LogLabel::new(&matcher.name, &matcher.value))
                        == (matcher.op == MatchOp::Equal)
                };
                let is_selected = classes.selectors().iter().any(|all| all.iter().all(holds));
                assert_eq!(is_selected, expected, "{labels:?}");
            }
        }
    }
}
