//! The routes for encryption.

pub(crate) mod encryption;
pub(crate) mod table;
