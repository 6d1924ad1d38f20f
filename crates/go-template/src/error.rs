//! Why a template cannot be checked or rendered.

/// What has gone wrong in a template. The caller adds which one.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RenderError {
    /// The parser's message.
    #[error("{0}")]
    Syntax(String),
    /// It uses a construct or a value in a way that has no meaning.
    #[error("{0}")]
    Invalid(&'static str),
    /// It has used up its budget of work.
    #[error("{0}")]
    TooExpensive(&'static str),
    /// It exceeds a fixed limit.
    #[error("{before} {max} {after}")]
    Limit {
        /// The words before the limit.
        before: &'static str,
        /// The limit.
        max: usize,
        /// Its unit.
        after: &'static str,
    },
    /// `range` over a value of this type.
    #[error("range cannot iterate over a {0}")]
    NotIterable(&'static str),
    /// A variable that was never set.
    #[error("undefined variable {0}")]
    UndefinedVariable(String),
    /// A call of a template that was never defined.
    #[error("the template {0:?} is not defined")]
    UndefinedTemplate(String),
    /// A value has no such field or method.
    #[error("cannot evaluate .{name} of a {type_name}")]
    NoField {
        /// The field.
        name: String,
        /// The type of the value.
        type_name: &'static str,
    },
    /// A function cannot use its arguments, for a reason of its own.
    #[error("{0}")]
    Arguments(String),
    /// A function has failed.
    #[error("{name}: {cause}")]
    InFunction {
        /// The function.
        name: String,
        /// Its error.
        cause: Box<Self>,
    },
}

impl From<&'static str> for RenderError {
    fn from(why: &'static str) -> Self {
        Self::Invalid(why)
    }
}
