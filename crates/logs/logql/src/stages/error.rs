//! Why a pipeline cannot be compiled.

/// A stage is invalid, or cannot be used where it stands.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PipelineError {
    /// A regular expression is invalid or too large.
    #[error("{0}")]
    Regex(String),
    /// The text of `pattern` or `|>` is invalid.
    #[error("invalid pattern: {0}")]
    Pattern(&'static str),
    /// The argument of `ip()` is invalid.
    #[error("invalid ip({0:?}): expected an address, a range FIRST-LAST or a network ADDRESS/BITS")]
    IpRange(String),
    /// An expression after `json` is invalid.
    #[error("invalid JSON path {0:?}: expected a path such as a.b[0][\"c d\"]")]
    JsonPath(String),
    /// A template is invalid.
    #[error("invalid template: {0}")]
    Template(String),
    /// `label_format` sets a label twice.
    #[error("label_format sets {0} twice; use two label_format stages")]
    DuplicateLabel(String),
    /// `label_format` sets or renames an error label.
    #[error("label_format cannot set or rename {0}; use drop to remove it")]
    ErrorLabel(String),
    /// A deletion has a stage that the store cannot apply.
    #[error(
        "a deletion takes only a selector and line filters (|=, !=, |~, !~, |>, !>) without ip(); \
         remove `{0}`"
    )]
    Deletion(String),
}
