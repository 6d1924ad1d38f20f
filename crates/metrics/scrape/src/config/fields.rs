//! Reads the kinds of values that several sections of `prometheus.yml` have.

use strobe_config::yaml::{FileProblem, YamlNode};

/// As in Prometheus, zero stands for the default.
pub(super) fn duration_ms(node: &YamlNode, key: &str) -> Result<Option<i64>, FileProblem> {
    Ok(node.optional(key, YamlNode::duration_ms)?.filter(|ms| *ms > 0))
}

pub(super) fn folder_of(file: &str) -> &std::path::Path {
    std::path::Path::new(file).parent().unwrap_or_else(|| "".as_ref())
}

/// Reads glob patterns, which start at the folder of `file`.
pub(super) fn patterns(file: &str, node: &YamlNode, key: &str) -> Result<Vec<String>, FileProblem> {
    let escaped = glob::Pattern::escape(file);
    let read = |item: &YamlNode| {
        let pattern = folder_of(&escaped)
            .join(item.text()?)
            .components()
            .collect::<std::path::PathBuf>()
            .display()
            .to_string();
        glob::Pattern::new(&pattern)
            .map_err(|why| item.problem(format!("invalid pattern: {}", why.msg)))?;
        Ok(pattern)
    };
    node.list(key)?.iter().map(read).collect()
}
