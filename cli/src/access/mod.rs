//! Who may do what, and who did: `strobe user`, `strobe key`, `strobe session` and `strobe audit`.

pub(crate) mod audit;
mod certificate;
pub(crate) mod key;
mod password;
mod rights;
pub(crate) mod session;
pub(crate) mod user;
