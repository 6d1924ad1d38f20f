//! The labels of alerts, targets and configuration files. Unlike those of a stored series, they may have empty values.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use strobe_wire::schema::Labels;

/// Labels or annotations, sorted by name.
#[derive(
    Clone,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Default,
    Debug,
    Serialize,
    Deserialize,
    schemars::JsonSchema,
)]
#[serde(transparent)]
pub struct LabelSet(pub BTreeMap<String, String>);

/// Identifies a set of labels, by the number that Alertmanager gives it. Printed as 16 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct LabelFingerprint(pub u64);

impl LabelSet {
    /// Returns the value of a label. A missing label has the empty value.
    #[must_use]
    pub fn value(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    /// Sets a label. The empty value removes it.
    pub fn set(&mut self, name: &str, value: &str) {
        if value.is_empty() {
            self.0.remove(name);
        } else {
            self.0.insert(name.to_owned(), value.to_owned());
        }
    }

    /// Returns the FNV-1a hash of all names and values.
    #[must_use]
    pub fn fingerprint(&self) -> LabelFingerprint {
        // No UTF-8 text contains 0xff, so moving a letter from a name to a value changes the hash.
        let texts = self.0.iter().flat_map(|(name, value)| [name, value]);
        let bytes = texts.flat_map(|text| text.bytes().chain([0xff]));
        let mix = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(FNV_PRIME);
        LabelFingerprint(bytes.fold(FNV_OFFSET, mix))
    }
}

impl<N: Into<String>, V: Into<String>> FromIterator<(N, V)> for LabelSet {
    fn from_iter<I: IntoIterator<Item = (N, V)>>(pairs: I) -> Self {
        Self(pairs.into_iter().map(|(name, value)| (name.into(), value.into())).collect())
    }
}

impl From<Labels> for LabelSet {
    fn from(labels: Labels) -> Self {
        Self::from_iter(labels.0)
    }
}

impl From<LabelSet> for Labels {
    /// Leaves out empty values.
    fn from(labels: LabelSet) -> Self {
        Self(labels.0.into_iter().filter(|(_, value)| !value.is_empty()).collect())
    }
}

impl fmt::Display for LabelSet {
    /// Prints `{a="b", c="d"}`, as in Alertmanager's group keys.
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("{")?;
        for (index, (name, value)) in self.0.iter().enumerate() {
            let separator = if index == 0 { "" } else { ", " };
            write!(out, "{separator}{}={value:?}", name.escape_debug())?;
        }
        out.write_str("}")
    }
}

impl fmt::Display for LabelFingerprint {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:016x}", self.0)
    }
}

/// The label that holds the name of an alert's rule.
pub const ALERT_NAME: &str = "alertname";
/// The labels that the statistics of logs add to those of a stream.
pub const STATISTIC_LABELS: [&str; 6] =
    ["level", "pattern", "pattern_id", "kind", "overflow", "broker"];
/// The labels of a log stream that the counters of patterns drop, so that their number does not grow with the fleet.
pub const HOST_LABELS: [&str; 10] = [
    "instance",
    "host",
    "hostname",
    "host_name",
    "node",
    "filename",
    "pod",
    "k8s_pod_name",
    "container_id",
    "service_instance_id",
];
const FNV_OFFSET: u64 = 0xcbf2_9ce4_8422_2325;
const FNV_PRIME: u64 = 0x0000_0100_0000_01b3;
