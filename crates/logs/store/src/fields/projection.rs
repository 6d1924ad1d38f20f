//! What a query reads of a line, besides its stream, its level and its marks.

use super::classes::LineClasses;
use super::names::FieldNames;
use crate::stream::LogStream;
use std::fmt::Debug;

/// The parts of lines that a query depends on.
#[derive(Debug)]
pub struct FieldProjection {
    pub(crate) parsers: LineParsers,
    pub(crate) fields: Vec<ProjectedField>,
    pub(super) names: FieldNames,
    /// The names of the metadata that is read, or `None` for all.
    metadata: Option<Vec<String>>,
    pub(crate) measure: LineMeasure,
}

/// The parsers that may see a line.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct LineParsers {
    /// Whether JSON is parsed.
    pub has_json: bool,
    /// Whether it is searched by paths, which also look into a line that is an array.
    pub has_json_paths: bool,
    /// Whether lines that do not begin with `{` are parsed as logfmt.
    pub has_logfmt: bool,
    /// Whether those that do are too.
    pub has_logfmt_for_objects: bool,
    /// Whether malformed logfmt is an error.
    pub is_logfmt_strict: bool,
    /// Whether a word without `=` becomes a label.
    pub keeps_logfmt_words: bool,
}

/// A field that a query reads.
#[derive(Debug)]
pub struct ProjectedField {
    /// Its keys, joined. Only letters and digits count, so `http_status` also stands for `http.status`.
    pub name: String,
    /// `None` if every value is told from every other.
    pub tests: Option<Box<dyn ValueTests>>,
    /// If set, the tests treat all decimal numbers between two of these alike, and such a number is its own measure.
    pub thresholds: Option<Vec<f64>>,
    /// Whether it supplies [`LineMeasure::Label`].
    pub is_measured: bool,
}

/// The number that a query wants of each line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LineMeasure {
    /// It only counts.
    None,
    /// The bytes of the text.
    Length,
    /// The value of this label.
    Label(String),
}

/// All that a query does with the value of a field.
pub trait ValueTests: Debug + Send + Sync {
    /// Tests a value that is not empty. Returns `None` if no other value can stand in for it.
    fn apply(&self, value: &str) -> Option<ValueOutcome>;

    /// Returns whether all values that begin with `prefix` have its outcome.
    fn is_decided_by(&self, prefix: &[u8]) -> bool;
}

/// The result of [`ValueTests`].
#[derive(Clone, Copy, Debug)]
pub struct ValueOutcome {
    /// A bit for each test.
    pub passed: u64,
    /// The value as a number, if the field is measured. It is never NaN.
    pub measure: f64,
}

/// The label filters of a query, by which a scan avoids building lines that the query would drop.
pub trait FieldFilter: Debug + Send + Sync {
    /// Returns what the filters read.
    fn projection(&self) -> &FieldProjection;

    /// Returns the rows that may pass, in order. Once the scan is cancelled, all may.
    fn select(&self, lines: &LineClasses, is_cancelled: &dyn Fn() -> bool) -> Vec<usize>;
}

impl FieldProjection {
    /// `metadata` has the names that are read, or is `None` for all. Returns `None` if the fields are too many or their
    /// names too long.
    #[must_use]
    pub fn new(
        parsers: LineParsers,
        fields: Vec<ProjectedField>,
        metadata: Option<Vec<String>>,
        measure: LineMeasure,
    ) -> Option<Self> {
        let names =
            FieldNames::new(&Vec::from_iter(fields.iter().map(|field| field.name.as_str())))?;
        Some(Self { parsers, fields, names, metadata, measure })
    }

    /// Returns a projection that tells lines apart only by their level and marks.
    pub(crate) fn without_labels(&self) -> Self {
        Self {
            parsers: LineParsers::default(),
            fields: Vec::new(),
            names: FieldNames::default(),
            metadata: Some(Vec::new()),
            measure: self.measure.clone(),
        }
    }

    pub(crate) fn parses_text(&self) -> bool {
        self.parsers != LineParsers::default()
    }

    pub(crate) fn reads_metadata(&self, name: &[u8]) -> bool {
        self.metadata.as_ref().is_none_or(|names| names.iter().any(|read| read.as_bytes() == name))
    }

    /// Returns whether metadata or a stream's label of this name would take the place of the measured field.
    pub(crate) fn is_measured_label(&self, name: &[u8]) -> bool {
        matches!(&self.measure, LineMeasure::Label(label) if label.as_bytes() == name)
    }

    pub(crate) fn is_measure_hidden_by(&self, stream: &LogStream) -> bool {
        stream.labels.iter().any(|label| self.is_measured_label(label.name.as_bytes()))
    }
}

impl ProjectedField {
    /// Tests a value as it stands in a line. Returns `None` if no other value can stand in for it.
    #[inline]
    pub(crate) fn outcome(&self, raw: &[u8]) -> Option<ValueOutcome> {
        // An empty value yields to a later one, and only the parser knows whether a backslash escapes.
        if raw.is_empty() || raw.contains(&b'\\') {
            return None;
        }
        self.tests.as_ref()?.apply(str::from_utf8(raw).ok()?)
    }
}
