//! Single sign-on by OpenID Connect: the authorization code flow, with PKCE.
//!
//! ```text
//! start     ─► the attempt goes into a signed cookie, the browser to the provider
//! callback  ─► state ─► code for tokens ─► signature, issuer, audience, nonce ─► name, groups ─► role, labels
//! ```
//!
//! No broker remembers an attempt, so any of them can take the callback and strangers cannot fill a table. The
//! provider's tokens are used once and dropped: from then on the person has a session like any other.

#![deny(clippy::indexing_slicing)]

pub(crate) mod attempt;
pub(crate) mod claims;
pub(crate) mod failure;
mod provider;
pub(crate) mod role_map;
pub(crate) mod service;
pub mod settings;

pub use provider::check_files;
