//! Labels that are stored in each entry's metadata, because they had too many values.
//!
//! Such a *demoted* label is named in its stream's [`DEMOTED_LABEL`], and is the first field of that name in the
//! metadata. This is only a layout: selectors test it entry by entry, and readers get it back from a `LabelRestorer`.

use strobe_store::{LabelMatcher, MatchOp};
use strobe_wire::logs::LogLabel;

/// Returns the names of a stream's demoted labels. A label that it has itself is never among them.
pub fn demoted_names(labels: &[LogLabel]) -> impl Iterator<Item = &str> {
    let listed = labels.iter().filter(|label| label.name == DEMOTED_LABEL);
    let names = listed.flat_map(|label| label.value.split(','));
    names.filter(|name| labels.iter().all(|label| label.name != *name))
}

#[inline]
pub(crate) fn has_demoted(labels: &[LogLabel]) -> bool {
    labels.iter().any(|label| label.name == DEMOTED_LABEL)
}

/// Returns a matcher for the streams that list one of these names, or any if there are none.
#[must_use]
pub fn with_demoted(names: &[&str]) -> LabelMatcher {
    let name = DEMOTED_LABEL.to_owned();
    if names.is_empty() {
        return LabelMatcher { name, op: MatchOp::NotEqual, value: String::new() };
    }
    let names: Vec<_> = names.iter().copied().map(regex::escape).collect();
    LabelMatcher { name, op: MatchOp::Regex, value: format!("(.*,)?({})(,.*)?", names.join("|")) }
}

/// Returns a matcher that only version 0.1.3 heeds. That takes a demoted label for an absent one, so during a rolling
/// upgrade a deletion of `env!="prod"` has to spare its streams that have lost `env`.
#[must_use]
pub fn guard_for_last_release(names: &[&str]) -> LabelMatcher {
    let LabelMatcher { name, value, .. } = with_demoted(names);
    LabelMatcher { name, op: MatchOp::NotRegex, value: format!("{GUARD_MARK}{value}") }
}

pub(crate) fn is_guard_for_last_release(matcher: &LabelMatcher) -> bool {
    matcher.name == DEMOTED_LABEL && matcher.value.starts_with(GUARD_MARK)
}

/// Names, comma-separated, the labels that a stream's entries have as metadata instead.
pub const DEMOTED_LABEL: &str = "strobe_demoted";
/// An alternative that matches nothing, since no label's name begins with a digit.
const GUARD_MARK: &str = "013|";
