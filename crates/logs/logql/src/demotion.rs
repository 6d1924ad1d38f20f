//! Streams that lost a label because it had too many values.
//!
//! The broker stores such a label as structured metadata, and lists its name in the stream's `strobe_demoted`. To a
//! selector the label is then absent.

use strobe_promql::LabelScope;
use strobe_store::{CompiledMatcher, LabelMatcher, MatchOp};
use strobe_wire::logs::LogLabel;

/// Returns `matchers` together with what keeps them within the scope.
pub(crate) fn within_scope(matchers: &[LabelMatcher], scope: &LabelScope) -> Vec<LabelMatcher> {
    let mut narrowed = matchers.to_vec();
    narrowed.extend(scope.missing_from(matchers).cloned());

    // Otherwise a scope such as `env!="prod"` would allow the lines whose `env="prod"` is in their metadata.
    if scope.is_limited() {
        narrowed.push(none_demoted(scope.matchers()));
    }
    narrowed
}

/// Returns the matcher that keeps a deletion from taking a demoted label for an absent one, if it needs that.
pub(crate) fn deletion_guard(matchers: &[LabelMatcher]) -> Option<LabelMatcher> {
    let accepts_absence =
        |it: &&LabelMatcher| CompiledMatcher::new(it).is_ok_and(|it| it.matches(""));
    let unsure: Vec<_> = matchers.iter().filter(accepts_absence).cloned().collect();
    (!unsure.is_empty()).then(|| none_demoted(&unsure))
}

/// Returns `matchers` without those that exclude streams for their demoted labels.
pub(crate) fn without_guards(matchers: &[LabelMatcher]) -> Vec<LabelMatcher> {
    let is_guard = |it: &LabelMatcher| it.name == DEMOTED && it.op == MatchOp::NotRegex;
    matchers.iter().filter(|it| !is_guard(it)).cloned().collect()
}

/// Returns a matcher for the streams that have lost a label.
pub(crate) fn any_demoted() -> LabelMatcher {
    LabelMatcher { name: DEMOTED.to_owned(), op: MatchOp::NotEqual, value: String::new() }
}

/// Returns a label that `matchers` test and the stream has lost, provided that the rest of them match it.
pub(crate) fn lost_label(stream: &[LogLabel], matchers: &[CompiledMatcher]) -> Option<String> {
    let value = |name: &str| stream.iter().find(|it| it.name == name).map_or("", |it| &it.value);
    let is_lost = |name: &str| value(DEMOTED).split(',').any(|lost| lost == name);

    let name = &matchers.iter().find(|it| is_lost(&it.name))?.name;
    matchers.iter().all(|it| is_lost(&it.name) || it.matches(value(&it.name))).then(|| name.clone())
}

/// Returns a matcher for the streams that have lost none of the labels that `matchers` test.
fn none_demoted(matchers: &[LabelMatcher]) -> LabelMatcher {
    let names: Vec<_> = matchers.iter().map(|it| regex::escape(&it.name)).collect();
    let value = format!("(.*,)?({})(,.*)?", names.join("|"));
    LabelMatcher { name: DEMOTED.to_owned(), op: MatchOp::NotRegex, value }
}

const DEMOTED: &str = "strobe_demoted";
