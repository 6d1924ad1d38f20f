//! Turns the `spec` of a PrometheusRule into a rule file.
//!
//! A *confined* file reads only the series of its namespace, and all that it records or raises has that namespace. The
//! file's text itself says so, and therefore it is confined on any broker, in any version, and in a rehearsal.

use super::RuleFile;
use crate::duration::parse_ms;
use crate::rule_template::RuleTemplate;
use promql_parser::label::{MatchOp, Matcher};
use promql_parser::parser::{
    BinModifier, Expr, LabelModifier, VectorMatchCardinality, VectorSelector,
};
use serde_json::{Map, Value, json};
use strobe_formats::regex_budget::PatternCosts;
use strobe_promql::query_patterns;

/// The limits of an object outside a trusted namespace.
#[derive(Clone, Copy, Debug)]
pub struct RuleConfinement<'a> {
    pub namespace: &'a str,
    pub interval_ms_min: i64,
}

/// Why an object gives no rule file.
#[derive(Debug, thiserror::Error)]
pub enum ResourceError {
    #[error("`{0:.100}` is not supported")]
    Unsupported(String),
    #[error("{0} needs a trusted namespace")]
    NeedsTrust(&'static str),
    #[error("{0}")]
    Invalid(String),
    #[error("rule {name:.100?}: {source}")]
    InRule { name: String, source: Box<Self> },
}

/// Returns the text of a valid rule file.
///
/// # Errors
/// The object has a fault, or needs more than its confinement allows.
pub fn rule_file_of_resource(
    spec: &Value,
    confinement: Option<RuleConfinement<'_>>,
) -> Result<String, ResourceError> {
    let groups = items(&spec["groups"]).map(|group| translate_group(group, confinement));
    let text = format!("{:#}\n", json!({"groups": groups.collect::<Result<Vec<_>, _>>()?}));

    // Its lines are not those of the object, so only the reason is of use.
    let file = RuleFile::parse("", text.as_bytes()).map_err(|why| {
        ResourceError::Invalid(
            why.problems.first().map_or_else(String::new, |first| first.message.clone()),
        )
    })?;
    if file.is_about_logs() {
        return Err(ResourceError::Invalid("an expression is LogQL, and not PromQL".to_owned()));
    }
    Ok(text)
}

/// Returns the regular expressions in an object's expressions. Unlike its translation, this compiles none.
#[must_use]
pub fn resource_pattern_costs(spec: &Value) -> PatternCosts {
    let rules = items(&spec["groups"]).flat_map(|group| items(&group["rules"]));
    let mut costs = PatternCosts::default();
    for pattern in rules.filter_map(|rule| rule["expr"].as_str()).flat_map(query_patterns) {
        costs.add(&pattern);
    }
    costs
}

fn translate_group(
    group: &Value,
    confinement: Option<RuleConfinement<'_>>,
) -> Result<Value, ResourceError> {
    let mut fields = known_fields(group, &GROUP_FIELDS)?;

    // Only Thanos reads this.
    fields.remove("partial_response_strategy");
    if let Some(confinement) = confinement {
        let interval_ms = group["interval"].as_str().and_then(|text| parse_ms(text).ok());
        if interval_ms.is_some_and(|ms| (1..confinement.interval_ms_min).contains(&ms)) {
            return Err(ResourceError::NeedsTrust("so short an interval"));
        }
        check_templates(&group["labels"])?;
        check_no_name(&group["labels"])?;
    }

    let translate = |rule: &Value| {
        translate_rule(rule, confinement).map_err(|why| {
            let name =
                rule["alert"].as_str().or_else(|| rule["record"].as_str()).unwrap_or_default();
            ResourceError::InRule { name: name.to_owned(), source: why.into() }
        })
    };
    let rules: Result<Vec<_>, _> = items(&group["rules"]).map(translate).collect();
    fields.insert("rules".to_owned(), rules?.into());
    Ok(fields.into())
}

fn translate_rule(
    rule: &Value,
    confinement: Option<RuleConfinement<'_>>,
) -> Result<Value, ResourceError> {
    let mut fields = known_fields(rule, &RULE_FIELDS)?;
    let text = rule["expr"].as_str().map_or_else(|| rule["expr"].to_string(), str::to_owned);
    let mut expr =
        strobe_promql::parse(&text).map_err(|why| ResourceError::Invalid(why.to_string()))?;
    let Some(RuleConfinement { namespace, .. }) = confinement else { return Ok(fields.into()) };

    if rule["record"].as_str().is_some_and(is_reserved_metric) {
        return Err(ResourceError::NeedsTrust("recording a metric that Strobe writes itself"));
    }

    // The printed text is what runs, so it has to mean exactly the confined tree.
    confine(&mut expr, &Matcher::new(MatchOp::Equal, "namespace", namespace))?;
    let confined = expr.to_string();
    if strobe_promql::parse(&confined).ok() != Some(expr) {
        return Err(ResourceError::NeedsTrust("this form of expression"));
    }
    fields.insert("expr".to_owned(), confined.into());

    check_templates(&rule["labels"])?;
    check_templates(&rule["annotations"])?;
    check_no_name(&rule["labels"])?;
    let mut labels = rule["labels"].as_object().cloned().unwrap_or_default();
    labels.insert("namespace".to_owned(), namespace.into());
    fields.insert("labels".to_owned(), labels.into());
    Ok(fields.into())
}

fn check_no_name(labels: &Value) -> Result<(), ResourceError> {
    match labels.get(strobe_promql::NAME) {
        Some(_) => Err(ResourceError::NeedsTrust("the label __name__")),
        None => Ok(()),
    }
}

/// Pages and default rules believe these, whatever their namespace. Strobe writes no name with a colon.
fn is_reserved_metric(name: &str) -> bool {
    (name.starts_with("strobe_") || name.starts_with("probe_")) && !name.contains(':')
}

/// Adds `matcher` to every selector.
fn confine(expr: &mut Expr, matcher: &Matcher) -> Result<(), ResourceError> {
    match expr {
        Expr::VectorSelector(selector) => confine_selector(selector, matcher),
        Expr::MatrixSelector(matrix) => confine_selector(&mut matrix.vs, matcher),
        Expr::Subquery(subquery) => confine(&mut subquery.expr, matcher),
        Expr::Paren(paren) => confine(&mut paren.expr, matcher),
        Expr::Unary(unary) => confine(&mut unary.expr, matcher),
        Expr::Aggregate(aggregate) => {
            // `by ()` means the same as no modifier, and is not printed.
            aggregate.modifier.take_if(
                |modifier| matches!(modifier, LabelModifier::Include(names) if names.is_empty()),
            );
            aggregate.param.iter_mut().try_for_each(|param| confine(param, matcher))?;
            confine(&mut aggregate.expr, matcher)
        }
        Expr::Binary(binary) => {
            binary.modifier.iter_mut().for_each(drop_empty_ignoring);
            binary.modifier.take_if(|modifier| *modifier == BinModifier::default());
            confine(&mut binary.lhs, matcher)?;
            confine(&mut binary.rhs, matcher)
        }
        // It selects `target_info` by itself.
        Expr::Call(call) if call.func.name == "info" => Err(ResourceError::NeedsTrust("info()")),
        Expr::Call(call) => {
            call.args.args.iter_mut().try_for_each(|argument| confine(argument, matcher))
        }
        Expr::NumberLiteral(_) | Expr::StringLiteral(_) => Ok(()),
        Expr::Extension(_) => Err(ResourceError::NeedsTrust("this form of expression")),
    }
}

/// `ignoring ()` is not printed. It means the same as no list of labels, and as ignoring the metric's name.
fn drop_empty_ignoring(modifier: &mut BinModifier) {
    use VectorMatchCardinality::{ManyToMany, OneToOne};
    if matches!(&modifier.matching, Some(LabelModifier::Exclude(names)) if names.is_empty()) {
        let is_grouped = !matches!(modifier.card, OneToOne | ManyToMany);
        modifier.matching = is_grouped.then(|| LabelModifier::exclude(vec![strobe_promql::NAME]));
    }
}

fn confine_selector(selector: &mut VectorSelector, matcher: &Matcher) -> Result<(), ResourceError> {
    if !selector.matchers.or_matchers.is_empty() {
        return Err(ResourceError::NeedsTrust("`or` within a selector"));
    }
    let matchers = &mut selector.matchers.matchers;
    if !matchers.contains(matcher) {
        matchers.push(matcher.clone());
    }

    // They are printed in this order.
    matchers.sort_by_key(Matcher::to_string);
    Ok(())
}

/// Refuses a template that calls `query`, which could read anything.
fn check_templates(texts: &Value) -> Result<(), ResourceError> {
    for text in texts.as_object().into_iter().flatten().filter_map(|(_, text)| text.as_str()) {
        // The parser refuses an unknown function. As prose or as a variable's name, the other word does no harm.
        let is_valid = |text: &str| RuleTemplate::parse(text).is_ok();
        if is_valid(text) && !is_valid(&text.replace("query", "other")) {
            return Err(ResourceError::NeedsTrust("`query` in a template"));
        }
    }
    Ok(())
}

/// Strobe's own keys are refused, since they read logs or metrics without an expression.
fn known_fields(object: &Value, known: &[&str]) -> Result<Map<String, Value>, ResourceError> {
    let fields = object.as_object().cloned().unwrap_or_default();
    match fields.keys().find(|name| !known.contains(&name.as_str())) {
        Some(name) => Err(ResourceError::Unsupported(name.clone())),
        None => Ok(fields),
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

const GROUP_FIELDS: [&str; 7] =
    ["name", "interval", "limit", "query_offset", "labels", "rules", "partial_response_strategy"];
const RULE_FIELDS: [&str; 7] =
    ["alert", "record", "expr", "for", "keep_firing_for", "labels", "annotations"];

#[cfg(test)]
mod tests {
    use super::*;

    const SHOP: RuleConfinement<'_> = RuleConfinement { namespace: "shop", interval_ms_min: 5_000 };

    fn translate(
        rule: &Value,
        confinement: Option<RuleConfinement<'_>>,
    ) -> Result<Value, ResourceError> {
        let text = rule_file_of_resource(
            &json!({"groups": [{"name": "g", "rules": [rule]}]}),
            confinement,
        )?;
        Ok(serde_json::from_str::<Value>(&text).unwrap()["groups"][0]["rules"][0].take())
    }

    #[test]
    fn only_a_trusted_object_records_what_strobe_writes() {
        let confinement = RuleConfinement { namespace: "shop", interval_ms_min: 5000 };
        for (rule, is_allowed) in [
            (json!({"record": "strobe_check_down", "expr": "1"}), false),
            (json!({"record": "probe_success", "expr": "1"}), false),
            (json!({"record": "x", "expr": "1", "labels": {"__name__": "strobe_finding"}}), false),
            (json!({"record": "probe_success:avg", "expr": "1"}), true),
        ] {
            let spec = json!({"groups": [{"name": "g", "rules": [rule]}]});
            assert_eq!(
                rule_file_of_resource(&spec, Some(confinement)).is_ok(),
                is_allowed,
                "{rule}"
            );
        }
    }

    #[test]
    fn every_selector_gets_the_namespace() {
        for (expr, selectors) in [
            ("1", 0),
            ("sum(x) by ()", 1),
            ("sum without () (x) / on () count by () (y)", 2),
            ("x / ignoring () y > bool ignoring () z unless ignoring () w", 4),
            ("x * on () group_left () y * ignoring () group_right () z", 3),
            ("x offset -5m + x offset 90s + +x + rate(x[1h30m] @ start()) - 0x10 * Inf", 4),
            (r#"up{namespace="other", z="1", a=~"x\\.y|\""} == 0"#, 1),
            (
                "topk(scalar(a), -rate(b[5m] offset 1h)) / on (x) group_left (y) max_over_time((c > 0)[1h:1m])",
                3,
            ),
            (
                r#"label_replace({__name__=~".+"}, "namespace", "other", "", "") or absent(d @ 5)"#,
                2,
            ),
            ("histogram_quantile(0.99, sum without (pod) (rate(e_bucket[90s]))) > bool 1e-3", 1),
        ] {
            let rule = json!({"alert": "A", "expr": expr, "labels": {"namespace": "other"}});
            let confined = translate(&rule, Some(SHOP)).expect(expr);
            assert_eq!(
                confined["expr"].as_str().unwrap().matches(r#"namespace="shop""#).count(),
                selectors,
                "{expr}"
            );
            assert_eq!(confined["labels"]["namespace"], "shop");
            assert_eq!(translate(&rule, None).unwrap(), rule);
        }
    }

    #[test]
    fn only_a_trusted_template_may_query() {
        for (summary, is_allowed) in [
            ("slow query on {{ $labels.query }}", true),
            (r#"{{ with query "secret" }}{{ . | first | value }}{{ end }}"#, false),
            (
                r#"{{ define "a" }}{{ print "}}" ("secret" | query) }}{{ end }}{{ template "a" }}"#,
                false,
            ),
        ] {
            let rule = json!({"alert": "A", "expr": "up", "annotations": {"summary": summary}});
            assert_eq!(translate(&rule, Some(SHOP)).is_ok(), is_allowed, "{summary}");
            assert!(translate(&rule, None).is_ok(), "{summary}");
        }
    }

    #[test]
    fn a_fault_names_its_rule_and_logs_are_out_of_reach() {
        for rule in [
            json!({"alert": "A", "expr": "up{"}),
            json!({"alert": "A", "expr": r#"rate({job="a"} |= "x" [5m])"#}),
            json!({"alert": "A", "expr": r#"rate({job="a"}[5m])"#, "language": "logql"}),
            json!({"alert": "A", "keyword": {"logs": r#"{job="a"}"#, "matches": "x"}}),
        ] {
            assert!(
                translate(&rule, None).unwrap_err().to_string().starts_with("rule \"A\": "),
                "{rule}"
            );
        }
    }
}
