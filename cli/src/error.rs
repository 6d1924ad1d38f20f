//! Why a command fails. `main` prints the error, and exits with 1.

use crate::request_error::RequestError;
use std::fmt::Display;
use strobe_wire::foreign;

/// What another crate or the system has reported.
pub(crate) type ErrorCause = Box<dyn std::error::Error + Send + Sync>;

#[derive(Debug, thiserror::Error)]
pub(crate) enum CliError {
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error("the response is malformed: {0}")]
    MalformedAnswer(#[from] serde_json::Error),
    #[error("the broker's response has no {0}")]
    AnswerLacks(&'static str),
    /// The value of an option, or the content of a file, is of no use.
    #[error("{}: {cause}", foreign::line(name))]
    Input { name: String, cause: ErrorCause },
    #[error("cannot {doing}: {cause}")]
    Action { doing: String, cause: ErrorCause },
    /// Another error, with what the user can do about it.
    #[error("{cause}; {advice}")]
    Advised { cause: Box<Self>, advice: &'static str },
    /// The arguments ask for something that cannot be done. The text says what to write instead.
    #[error("{0}")]
    Usage(String),
    /// The command stopped before it changed anything, for lack of the user's consent.
    #[error("{0}")]
    Unconfirmed(&'static str),
    /// The command has run, and has already printed what went wrong. This is the summary.
    #[error("{0}")]
    Unsuccessful(String),
    /// An error of another crate, whose message names its subject.
    #[error(transparent)]
    Library(ErrorCause),
}

impl CliError {
    /// Returns a mapper that names the option or file which an error is about.
    pub(crate) fn input<E: Into<ErrorCause>>(name: impl Display) -> impl Fn(E) -> Self {
        move |cause| Self::Input { name: name.to_string(), cause: cause.into() }
    }

    /// Returns a mapper that says what could not be done.
    pub(crate) fn action<E: Into<ErrorCause>>(doing: impl Display) -> impl Fn(E) -> Self {
        move |cause| Self::Action { doing: doing.to_string(), cause: cause.into() }
    }

    pub(crate) fn usage(text: impl Into<String>) -> Self {
        Self::Usage(text.into())
    }

    pub(crate) fn library(cause: impl Into<ErrorCause>) -> Self {
        Self::Library(cause.into())
    }

    pub(crate) fn advise(self, advice: &'static str) -> Self {
        Self::Advised { cause: Box::new(self), advice }
    }

    /// Returns the failed request, if that is what this is.
    pub(crate) fn request(&self) -> Option<&RequestError> {
        match self {
            Self::Request(error) => Some(error),
            _ => None,
        }
    }

    /// Returns whether the same request may succeed later.
    pub(crate) fn is_temporary(&self) -> bool {
        self.request().is_some_and(RequestError::is_temporary)
    }
}
