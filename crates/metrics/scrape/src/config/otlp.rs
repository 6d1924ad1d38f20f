//! The section `otlp`.

use super::keys;
use strobe_config::yaml::{FileProblem, YamlNode};
use strobe_formats::otlp_metrics::OtlpTranslation;

pub(super) fn read(
    node: &YamlNode,
    warnings: &mut Vec<FileProblem>,
) -> Result<OtlpTranslation, FileProblem> {
    keys::OTLP.check(node, warnings)?;
    let flag = |key: &str, default: bool| -> Result<bool, FileProblem> {
        Ok(node.optional(key, YamlNode::boolean)?.unwrap_or(default))
    };

    let promotes_all = flag("promote_all_resource_attributes", false)?;
    let mut lists = ["promote_resource_attributes", "ignore_resource_attributes"];
    lists.rotate_left(usize::from(promotes_all));
    let [listed, unused] = lists;
    if let Some(item) = node.list(unused)?.first() {
        let with = if promotes_all { "with" } else { "without" };
        return Err(item.problem(format!(
            "`{unused}` cannot be set {with} `promote_all_resource_attributes`"
        )));
    }
    let listed = node.optional(listed, YamlNode::texts)?.unwrap_or_default();

    let strategy = node.optional("translation_strategy", YamlNode::text)?.unwrap_or_default();
    let (escapes_names, adds_suffixes) = match strategy {
        "" | "UnderscoreEscapingWithSuffixes" => (true, true),
        "UnderscoreEscapingWithoutSuffixes" => (true, false),
        "NoUTF8EscapingWithSuffixes" => (false, true),
        "NoTranslation" => (false, false),
        _ => return Err(node.required("translation_strategy")?.problem(STRATEGIES)),
    };
    Ok(OtlpTranslation {
        listed_attributes: listed.iter().map(|name| name.trim().to_owned()).collect(),
        promotes_all,
        keeps_identity: flag("keep_identifying_resource_attributes", false)?,
        promotes_scope: flag("promote_scope_metadata", false)?,
        escapes_names,
        adds_suffixes,
        prefixes_underscore: flag("label_name_underscore_sanitization", true)?,
        keeps_underscores: flag("label_name_preserve_multiple_underscores", true)?,
    })
}

const STRATEGIES: &str = "expected UnderscoreEscapingWithSuffixes, UnderscoreEscapingWithoutSuffixes, \
    NoUTF8EscapingWithSuffixes or NoTranslation";
