//! What the page says about one metric, read from the Prometheus text format or from `described.txt`.

use std::collections::{BTreeMap, BTreeSet};

/// Metrics by name.
pub(crate) type MetricFamilies = BTreeMap<String, MetricFamily>;

#[derive(Debug, Default)]
pub(crate) struct MetricFamily {
    /// The heading that it is listed under: a collector's name, or a part of Strobe.
    pub(crate) source: String,
    pub(crate) kind: String,
    pub(crate) labels: BTreeSet<String>,
    pub(crate) help: String,
}

/// Parses the Prometheus text format, and attributes every metric to `source`.
pub(crate) fn parse_exposition(text: &str, source: &str) -> MetricFamilies {
    let mut families = MetricFamilies::new();
    for line in text.lines() {
        if let Some(comment) = line.strip_prefix("# ") {
            let (keyword, rest) = comment.split_once(' ').unwrap();
            let (name, value) = rest.split_once(' ').unwrap();
            let family = families.entry(name.to_owned()).or_default();
            source.clone_into(&mut family.source);
            value.clone_into(if keyword == "TYPE" { &mut family.kind } else { &mut family.help });
        } else if let Some((name, labels)) = line.split_once('{') {
            families.get_mut(name).expect(line).labels.extend(label_names(labels));
        }
    }
    families
}

/// Parses `described.txt`.
pub(crate) fn described() -> MetricFamilies {
    let mut families = MetricFamilies::new();
    let mut source = "";
    for line in include_str!("described.txt").lines() {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        if let Some(heading) = line.strip_prefix('[') {
            source = heading.trim_end_matches(']');
            continue;
        }

        let (series, rest) = line.split_once(' ').expect(line);
        let (kind, help) = rest.split_once(' ').expect(line);
        let mut names = series.split_terminator(['{', ',', '}']).map(str::to_owned);
        let name = names.next().unwrap();
        let family = MetricFamily {
            source: source.to_owned(),
            kind: kind.to_owned(),
            labels: names.collect(),
            help: help.to_owned(),
        };
        assert!(families.insert(name, family).is_none(), "described twice: {line}");
    }
    families
}

/// Returns the names in `a="x",b="y"} 1`.
fn label_names(labels: &str) -> Vec<String> {
    // Without escapes, every second part between quotes is a value.
    let unescaped = labels.replace("\\\\", "").replace("\\\"", "");
    let names = unescaped.split('"').step_by(2).filter_map(|part| part.strip_suffix('='));
    names.map(|name| name.trim_start_matches(',').to_owned()).collect()
}
