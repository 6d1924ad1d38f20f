//! Finds metric names in the source, to notice metrics that no fixture produces.

use crate::metrics::root;
use std::collections::BTreeSet;
use std::path::Path;

/// Returns the string literals outside tests that are complete metric names.
pub(crate) fn in_directories(directories: &[&str]) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for directory in directories {
        collect(&root().join(directory), &mut names);
    }
    names
}

fn collect(path: &Path, names: &mut BTreeSet<String>) {
    let stem = path.file_stem().unwrap().to_string_lossy();
    if stem.ends_with("tests") || stem == "fuzz" {
        return;
    }

    if path.is_dir() {
        for entry in std::fs::read_dir(path).unwrap() {
            collect(&entry.unwrap().path(), names);
        }
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        let text = std::fs::read_to_string(path).unwrap();
        let code = text.split("mod tests {").next().unwrap();
        names.extend(code.split('"').filter(|part| is_metric_name(part)).map(str::to_owned));
    }
}

fn is_metric_name(text: &str) -> bool {
    ["node_", "strobe_", "scrape_"].iter().any(|prefix| text.starts_with(prefix))
        && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && !text.ends_with('_')
        && !NOT_METRICS.contains(&text)
}

/// Literals that look like a metric name. This one is a cookie.
const NOT_METRICS: [&str; 1] = ["strobe_page"];
