//! JSON Web Tokens (RFC 7519): those that brokers sign for themselves, and those of an identity provider.
//!
//! The key decides on the algorithm, never the token. Keys and addresses in a token's header are ignored, and its
//! claims are not parsed before its signature holds. Every token must say when it ends.

#![deny(clippy::indexing_slicing)]

mod own_tokens;
mod provider_keys;
mod ring_backend;
mod signed_token;

#[cfg(test)]
mod tests;

pub use own_tokens::TokenSigner;
pub(crate) use provider_keys::ProviderKeys;
pub(crate) use signed_token::JwtError;
