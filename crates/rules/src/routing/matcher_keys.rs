//! Reads the three keys in which routes and inhibition rules have their matchers.

use crate::matcher::{LabelMatcher, MatchOperator, MatcherSet};
use crate::yaml::{FileProblem, YamlNode};

/// Joins `match`, `match_re` and `matchers`, each with `prefix` in front.
pub(super) fn read_matchers(
    node: &YamlNode,
    prefix: &str,
    warnings: &mut Vec<FileProblem>,
) -> Result<MatcherSet, FileProblem> {
    let mut set = MatcherSet::default();
    for (key, operator) in [("match", MatchOperator::Equal), ("match_re", MatchOperator::Regex)] {
        for entry in
            node.optional(&format!("{prefix}{key}"), YamlNode::entries)?.unwrap_or_default()
        {
            // The anchors show in Alertmanager's group keys, by which paging services know an incident.
            let value = match operator {
                MatchOperator::Regex => format!("^(?:{})$", entry.value.text()?),
                _ => entry.value.string()?,
            };
            set.0.push(
                LabelMatcher::new(entry.name(), operator, &value)
                    .map_err(|why| entry.value.problem(why))?,
            );
        }
    }

    for item in node.list(&format!("{prefix}matchers"))? {
        let text = item.text().map_err(|_| {
            item.problem("write a matcher as a single string, such as severity=\"critical\"")
        })?;
        for matcher in MatcherSet::parse(text).map_err(|why| item.problem(why))?.0 {
            // `a='b'` and `a==b` are valid, and never match what was meant.
            if let Some(first @ ('\'' | '=' | '“')) = matcher.value().chars().next() {
                warnings.push(item.problem(format!(
                    "this is parsed as {matcher}, with {first} as part of the value"
                )));
            }
            set.0.push(matcher);
        }
    }

    // Matchers are a part of group keys, which must not depend on their order in the file.
    set.sort();
    Ok(set)
}
