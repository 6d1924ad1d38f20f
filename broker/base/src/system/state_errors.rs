//! Why the state directory, or the registry in it, cannot be used.

use std::io;
use std::path::PathBuf;
use strobe_wire::pki::PkiError;

/// Why a state directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DirError {
    /// A file operation failed.
    #[error("cannot {doing} {}: {source}; is the directory writable by this user?", path.display())]
    Io {
        /// What was being done.
        doing: &'static str,
        /// The file or folder concerned.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// Another process holds the lock.
    #[error(
        "{} is in use by another broker (or `strobe up`); stop it, or choose another --dir",
        path.display()
    )]
    Locked {
        /// The directory.
        path: PathBuf,
    },
    /// Another version wrote it.
    #[error(
        "{} was written by {found:?}, but this is {VERSION:?}; use the version that wrote it, or another \
         --dir",
        path.display()
    )]
    Version {
        /// The directory.
        path: PathBuf,
        /// What its version file says.
        found: String,
    },
    /// The certificate authority cannot be loaded or saved.
    #[error(transparent)]
    Pki(#[from] PkiError),
}

/// What the registry could not do.
#[derive(Debug, thiserror::Error)]
pub enum RegistryError {
    /// The database failed.
    #[error("cannot {doing} {}: {why}", path.display())]
    Database {
        /// What was being done.
        doing: &'static str,
        /// To which file.
        path: PathBuf,
        /// The error that redb gave.
        why: String,
    },
    /// A token was refused.
    #[error(transparent)]
    Token(#[from] TokenError),
}

/// Why a token is refused. The client is shown this text.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum TokenError {
    /// No such secret, or long expired.
    #[error(
        "the token is not known to this broker; create one with `strobe token create` on this broker"
    )]
    Unknown,
    /// Its lifetime is over.
    #[error("the token has expired; create another with `strobe token create`")]
    Expired,
    /// It has been redeemed before.
    #[error("the token was already used; each token is valid for one enrolment")]
    Used,
    /// The list is full.
    #[error("{TOKENS_MAX} unused tokens exist; let some expire first")]
    Full,
    /// A lifetime out of bounds.
    #[error("the token lifetime must be between 1 second and 7 days")]
    Lifetime,
}

pub(crate) const VERSION: &str = "strobe state 3";
/// Tokens on the list.
pub(crate) const TOKENS_MAX: usize = 65_536;
