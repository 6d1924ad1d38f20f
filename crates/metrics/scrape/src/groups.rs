//! What discovery finds: addresses with labels.

use crate::dialect::ScrapeDialect;
use crate::kubernetes::labels::PackedLabels;
use serde_json::Value;
use strobe_config::labels::LabelSet;
use strobe_config::yaml::{self, FileProblem, YamlNode};

#[derive(PartialEq, Eq, Hash, Debug, Default)]
pub struct TargetGroup {
    pub addresses: Vec<String>,
    pub labels: LabelSet,
    /// Further labels, from Kubernetes. Of two with one name, the later wins.
    pub shared: Box<[PackedLabels]>,
}

impl TargetGroup {
    #[must_use]
    pub fn all_labels(&self) -> LabelSet {
        let mut labels = self.labels.clone();
        let pairs = self.shared.iter().flat_map(PackedLabels::pairs);
        labels.0.extend(
            pairs.map(|[name, value]| (["__meta_kubernetes_", name].concat(), value.to_owned())),
        );
        labels
    }

    /// Parses a document of file or HTTP discovery, in JSON or YAML.
    pub fn parse_all(
        name: &str,
        bytes: &[u8],
        dialect: ScrapeDialect,
    ) -> Result<Vec<Self>, FileProblem> {
        let has_yaml_name =
            [".yml", ".yaml"].iter().any(|end| name.to_ascii_lowercase().ends_with(end));
        let is_url = name.starts_with("http://") || name.starts_with("https://");
        let is_yaml = has_yaml_name && !is_url;

        // YAML does not read all JSON. But it reads other encodings, and knows the lines of mistakes.
        match (!is_yaml).then(|| {
            serde_json::from_slice::<Value>(bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes))
        }) {
            Some(Ok(Value::Array(items))) => {
                if let Some(groups) =
                    items.iter().map(|item| Self::of_json(item, dialect)).collect()
                {
                    return Ok(groups);
                }
            }
            Some(Err(why)) if is_url => {
                return Err(FileProblem::new(name, format!("invalid JSON: {why}")));
            }
            _ => {}
        }

        // JSON that is being rewritten is empty for a moment, which must not remove its targets.
        let root = yaml::parse(name, bytes)?;
        if !is_yaml && bytes.trim_ascii().is_empty() {
            return Err(FileProblem::new(name, "it is empty; write [] for no targets"));
        }
        let read = if is_yaml { Self::read } else { Self::read_json };
        root.items()?.iter().map(|node| read(node, dialect)).collect()
    }

    /// Returns `None` for anything unusual.
    fn of_json(item: &Value, dialect: ScrapeDialect) -> Option<Self> {
        let mut group = Self::default();
        for (key, value) in item.as_object()?.iter().filter(|(_, value)| !value.is_null()) {
            match key.to_ascii_lowercase().as_str() {
                "targets" => {
                    group.addresses = value
                        .as_array()?
                        .iter()
                        .map(|it| it.as_str().map(str::to_owned))
                        .collect::<Option<_>>()?;
                }
                "labels" => {
                    for (name, value) in value.as_object()? {
                        group
                            .labels
                            .set(name, value.as_str().filter(|_| dialect.is_label_name(name))?);
                    }
                }
                _ => return None,
            }
        }
        Some(group)
    }

    pub(crate) fn read(node: &YamlNode, dialect: ScrapeDialect) -> Result<Self, FileProblem> {
        Self::read_keys(node, KEYS, dialect)
    }

    /// Go ignores the case of keys in JSON, and writes `Targets` unless it is told otherwise.
    fn read_json(node: &YamlNode, dialect: ScrapeDialect) -> Result<Self, FileProblem> {
        let names = node.entries()?.iter().map(|entry| entry.name());
        Self::read_keys(
            node,
            KEYS.map(|key| {
                names.clone().find(|name| name.eq_ignore_ascii_case(key)).unwrap_or(key)
            }),
            dialect,
        )
    }

    fn read_keys(
        node: &YamlNode,
        [targets, labels]: [&str; 2],
        dialect: ScrapeDialect,
    ) -> Result<Self, FileProblem> {
        node.check_keys("a group of targets", &[targets, labels])?;
        Ok(Self {
            addresses: node.optional(targets, YamlNode::texts)?.unwrap_or_default(),
            labels: node.optional(labels, |it| read_labels(it, dialect))?.unwrap_or_default(),
            shared: Box::default(),
        })
    }
}

/// Leaves out empty values.
pub(crate) fn read_labels(
    node: &YamlNode,
    dialect: ScrapeDialect,
) -> Result<LabelSet, FileProblem> {
    let mut labels = LabelSet::default();
    for entry in node.entries()? {
        if !dialect.is_label_name(entry.name()) {
            let advice =
                if dialect.is_third() { "" } else { "; --prometheus-version 3 allows any" };
            return Err(entry
                .key
                .problem(format!("`{:.100}` is not a valid label name{advice}", entry.name())));
        }
        labels.set(entry.name(), entry.value.text()?);
    }
    Ok(labels)
}

const KEYS: [&str; 2] = ["targets", "labels"];
