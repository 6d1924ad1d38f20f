//! The Go templates in the labels and annotations of alerting rules, with Prometheus' functions.
//!
//! `gotmpl` parses them and provides Go's built-in functions. Values are read and printed here, because the library
//! differs from Go where every rule looks: a missing label is empty, and a million is `1e+06`.

mod budget;
mod executor;
mod functions;
mod go_format;
mod marked_text;
mod syntax;
#[cfg(test)]
mod tests;

pub(crate) use executor::{TemplateContext, sample_value};
pub(crate) use marked_text::{MarkedText, TextPiece};
pub(crate) use syntax::RuleTemplate;
