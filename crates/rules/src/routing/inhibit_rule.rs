//! A rule by which one firing alert, the source, mutes others, its targets.

use super::matcher_keys::read_matchers;
use crate::matcher::MatcherSet;
use crate::yaml::{FileProblem, YamlNode};

#[derive(Clone, Debug)]
pub(crate) struct InhibitRule {
    pub(super) name: Option<String>,
    pub(crate) source: MatcherSet,
    pub(crate) target: MatcherSet,
    /// The labels in which source and target must agree. One that both lack counts as equal.
    pub(crate) equal: Vec<String>,
}

impl InhibitRule {
    pub(super) fn read_all(
        nodes: &[YamlNode],
        warnings: &mut Vec<FileProblem>,
    ) -> Result<Vec<Self>, FileProblem> {
        if let Some(node) = nodes.get(RULES_MAX) {
            return Err(node.problem(format!("there are more than {RULES_MAX} inhibition rules")));
        }
        nodes.iter().map(|node| Self::read(node, warnings)).collect()
    }

    fn read(node: &YamlNode, warnings: &mut Vec<FileProblem>) -> Result<Self, FileProblem> {
        node.check_keys("an inhibition rule", &KEYS)?;
        Ok(Self {
            name: node.optional("name", YamlNode::string)?,
            source: read_matchers(node, "source_", warnings)?,
            target: read_matchers(node, "target_", warnings)?,
            equal: node.optional("equal", YamlNode::texts)?.unwrap_or_default(),
        })
    }
}

const RULES_MAX: usize = 10_000;
const KEYS: [&str; 8] = [
    "name",
    "source_matchers",
    "source_match",
    "source_match_re",
    "target_matchers",
    "target_match",
    "target_match_re",
    "equal",
];
