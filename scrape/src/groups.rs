//! What discovery finds: addresses with labels.

use crate::kubernetes::labels::PackedLabels;
use crate::relabel::is_label_name;
use strobe_rules::labels::LabelSet;
use strobe_rules::yaml::{self, FileProblem, YamlNode};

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
    pub fn parse_all(name: &str, bytes: &[u8]) -> Result<Vec<Self>, FileProblem> {
        // JSON that is being rewritten is empty for a moment, which must not remove its targets.
        let root = yaml::parse(name, bytes)?;
        let is_yaml = [".yml", ".yaml"].iter().any(|end| name.to_ascii_lowercase().ends_with(end));
        if !is_yaml && bytes.trim_ascii().is_empty() {
            return Err(FileProblem::new(name, "it is empty; write [] for no targets"));
        }
        root.items()?.iter().map(if is_yaml { Self::read } else { Self::read_json }).collect()
    }

    pub(crate) fn read(node: &YamlNode) -> Result<Self, FileProblem> {
        Self::read_keys(node, KEYS)
    }

    /// Go ignores the case of keys in JSON, and writes `Targets` unless it is told otherwise.
    fn read_json(node: &YamlNode) -> Result<Self, FileProblem> {
        let names = node.entries()?.iter().map(|entry| entry.name());
        Self::read_keys(
            node,
            KEYS.map(|key| {
                names.clone().find(|name| name.eq_ignore_ascii_case(key)).unwrap_or(key)
            }),
        )
    }

    fn read_keys(node: &YamlNode, [targets, labels]: [&str; 2]) -> Result<Self, FileProblem> {
        node.check_keys("a group of targets", &[targets, labels])?;
        Ok(Self {
            addresses: node.optional(targets, YamlNode::texts)?.unwrap_or_default(),
            labels: node.optional(labels, read_labels)?.unwrap_or_default(),
            shared: Box::default(),
        })
    }
}

/// Leaves out empty values.
pub(crate) fn read_labels(node: &YamlNode) -> Result<LabelSet, FileProblem> {
    let mut labels = LabelSet::default();
    for entry in node.entries()? {
        if !is_label_name(entry.name()) {
            return Err(entry
                .key
                .problem(format!("`{:.100}` is not a valid label name", entry.name())));
        }
        labels.set(entry.name(), entry.value.text()?);
    }
    Ok(labels)
}

const KEYS: [&str; 2] = ["targets", "labels"];
