//! The Go templates of `line_format` and `label_format`.

mod budget;
mod builtins;
mod compile;
mod executor;
mod functions;
mod number_functions;
mod text_functions;
mod time_functions;
mod values;

pub(super) use compile::LineTemplate;
pub(super) use executor::TemplateInput;
pub(super) use functions::TemplateState;

pub(super) const TEMPLATE_ERROR: &str = "TemplateFormatErr";
