//! What a notification says: Alertmanager's templates with their data, and Strobe's default message.
//!
//! ```text
//! Notification ─┬─► data ─────────────────────────────────┬─► library (rewrite, values, functions) ─► text
//!               └─► summary ─► default_text, default_html ┘
//! ```
//!
//! [`MessageRenderer`] is the way in. A template that fails is replaced by the default one, and the message
//! tells its reader so.

mod renderer;

mod authored_markup;
mod authors;
mod chat_marks;
mod data;
mod markup;

mod default_html;
mod default_names;
mod default_text;
mod subject;
mod summary;

mod functions;
mod library;
mod rewrite;
mod route_labels;
mod values;

#[cfg(test)]
mod markup_tests;
#[cfg(test)]
mod tests;

pub(crate) use crate::go_template::parser::TemplateSource;
pub use authors::AnnotationAuthors;
pub use data::{MessageInput, MessageLinks};
pub(crate) use library::TemplateLibrary;
pub use markup::{MarkupKind, NamedLink, TextLimit};
pub use renderer::{MessageRenderer, TemplateField};
pub use summary::reading_order;
