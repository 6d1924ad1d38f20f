//! The keys that say when an alert begins and ends, beyond its condition: `for_share`, `defers_to` and `ends_when`.

use super::analysis::ExpressionFacts;
use super::expected_absence::{GRACE_KEY, NOT_ALWAYS_ON_KEY};
use super::shared_definitions::{DEFINITIONS_KEY, SharedDefinitions};
use crate::rule_kinds::{alerts_named, parse_expression};
use crate::yaml::{FileProblem, YamlNode};
use promql_parser::parser::Expr;

/// What has to be seen before a firing alert resolves.
#[derive(Clone, Debug)]
pub(crate) struct EndCondition {
    pub(crate) query: String,
    pub(crate) facts: ExpressionFacts,
    /// The alternatives of `query` that a brief gap in the data cannot make true.
    pub(crate) gap_proof_query: Option<String>,
    /// Why its series can never fit an alert of its rule.
    pub(super) misfit: Option<String>,
}

/// Other alerts, during which one of this rule does not begin.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct AlertDeferral {
    pub(super) alert: String,
    /// Selects them from `ALERTS`.
    pub(crate) query: String,
    /// The labels in which the two must agree. One that both lack counts as equal.
    pub(crate) equal: Vec<String>,
}

impl EndCondition {
    pub(super) fn read(
        rule: &YamlNode,
        definitions: &SharedDefinitions,
    ) -> Result<Option<Self>, FileProblem> {
        rule.optional(END_KEY, |node| {
            let query = definitions.expand(node.text()?.trim(), node)?;
            let expr = parse_expression(&query, node)?;
            if is_bool_comparison(&expr) {
                return Err(node.problem("with `bool`, the end would always hold; remove it"));
            }
            let facts = ExpressionFacts::of(&expr);
            let gap_proof_query = super::analysis::alternatives_without_short_range(&expr);
            strobe_promql::check_evaluable(expr)
                .map_err(|why| node.problem(format!("in the expression, {why}")))?;
            Ok(Self { query, facts, gap_proof_query, misfit: None })
        })
    }
}

impl AlertDeferral {
    /// Reads one deferral, or a list of them.
    pub(super) fn read_all(rule: &YamlNode, own_name: &str) -> Result<Vec<Self>, FileProblem> {
        let Some(node) = rule.field(DEFERRAL_KEY) else { return Ok(Vec::new()) };
        let items = if node.is_list() { node.items()? } else { std::slice::from_ref(node) };
        if items.len() > DEFERRALS_MAX {
            return Err(node.problem(format!("a rule can defer to {DEFERRALS_MAX} alerts")));
        }
        items.iter().map(|item| Self::read(item, own_name)).collect()
    }

    fn read(node: &YamlNode, own_name: &str) -> Result<Self, FileProblem> {
        node.check_keys("`defers_to`", &["alert", "where", "equal"])?;
        let name = node.required("alert")?;
        if name.text()? == own_name {
            return Err(name.problem("an alert that defers to itself would never fire"));
        }

        let equal = match node.field("equal") {
            Some(names) if names.is_list() => names.texts()?,
            Some(name) => vec![name.string()?],
            None => vec!["instance".to_owned()],
        };
        Ok(Self { alert: name.string()?, query: alerts_named(name.text()?, node)?, equal })
    }
}

fn is_bool_comparison(expr: &Expr) -> bool {
    match expr {
        Expr::Paren(inner) => is_bool_comparison(&inner.expr),
        Expr::Binary(comparison) => comparison.return_bool(),
        _ => false,
    }
}

/// Reads the key `for_share` of a rule or a group.
pub(super) fn read_share(node: &YamlNode) -> Result<Option<f64>, FileProblem> {
    node.optional(SHARE_KEY, |value| {
        let share = Some(value.number()?).filter(|share| (SHARE_MIN..=1.0).contains(share));
        share.ok_or_else(|| value.problem(format!("expected a number from {SHARE_MIN} to 1")))
    })
}

/// Returns whether a rule or its group has one of the keys of this module, or shared definitions.
pub(super) fn has_episode_keys(rule: &YamlNode, group: &YamlNode) -> bool {
    let group_keys = [SHARE_KEY, DEFINITIONS_KEY, "keep_firing_for"];
    EPISODE_KEYS.iter().any(|key| rule.field(key).is_some())
        || group_keys.iter().any(|key| group.field(key).is_some())
}

pub(super) const END_KEY: &str = "ends_when";
/// A series of `ends_when` with this label ends an alert although its fault was not seen to end, and says why.
pub(crate) const END_REASON_LABEL: &str = "strobe_resolution";
pub(super) const DEFERRAL_KEY: &str = "defers_to";
pub(super) const SHARE_KEY: &str = "for_share";
pub(super) const EPISODE_KEYS: [&str; 5] =
    [END_KEY, DEFERRAL_KEY, SHARE_KEY, GRACE_KEY, NOT_ALWAYS_ON_KEY];
const DEFERRALS_MAX: usize = 32;
/// An alert can be pending for `for` divided by its share.
const SHARE_MIN: f64 = 0.1;
