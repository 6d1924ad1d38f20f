//! The checks that all tokens pass: form, signature and lifetime.
//!
//! jsonwebtoken's own check of the lifetime reads the clock, so it is done here.

use super::ring_backend;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use jsonwebtoken::{DecodingKey, Header};
use serde::Deserialize;
use serde::de::DeserializeOwned;

/// Why a token is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum JwtError {
    #[error("the token is malformed or uses an unknown algorithm")]
    Malformed,
    #[error("the token is signed with an algorithm that is not accepted")]
    Algorithm,
    #[error("the token is signed with an unknown key")]
    UnknownKey,
    #[error("the token's signature is invalid")]
    Signature,
    #[error("the token has expired")]
    Expired,
    #[error("the token is not valid yet")]
    NotYetValid,
}

/// A token in the compact form, of which nothing is trusted yet.
pub(super) struct SignedToken<'a> {
    pub(super) header: Header,
    /// The encoded header and payload, which the signature covers.
    message: &'a str,
    signature: &'a str,
}

/// The payload of a token whose signature holds.
pub(super) struct VerifiedPayload(pub(super) Vec<u8>);

/// Seconds since 1970, which may have a fraction (RFC 7519, section 2).
#[derive(Deserialize)]
struct LifetimeClaims {
    exp: f64,
    #[serde(default)]
    nbf: f64,
}

impl<'a> SignedToken<'a> {
    pub(super) fn parse(token: &'a str) -> Result<Self, JwtError> {
        if TOKEN_BYTES_MAX < token.len() {
            return Err(JwtError::Malformed);
        }
        let header = jsonwebtoken::decode_header(token).map_err(|_| JwtError::Malformed)?;
        let (message, signature) = token.rsplit_once('.').ok_or(JwtError::Malformed)?;

        // No extension is implemented, so one that changes the meaning is fatal (RFC 7515, section 4.1.11).
        if header.crit.is_some() || header.extras.inner().contains_key("b64") {
            return Err(JwtError::Malformed);
        }
        Ok(Self { header, message, signature })
    }

    /// Checks the signature. The caller has made sure that the header's algorithm is the key's.
    pub(super) fn verify(&self, key: &DecodingKey) -> Result<VerifiedPayload, JwtError> {
        ring_backend::install();
        let message = self.message.as_bytes();
        if jsonwebtoken::crypto::verify(self.signature, message, key, self.header.alg) != Ok(true) {
            return Err(JwtError::Signature);
        }

        let (_, payload) = self.message.split_once('.').ok_or(JwtError::Malformed)?;
        BASE64_URL_SAFE_NO_PAD.decode(payload).map(VerifiedPayload).map_err(|_| JwtError::Malformed)
    }
}

impl VerifiedPayload {
    /// Returns the claims if they are in force. The signer's clock may be off by `leeway_s`.
    pub(super) fn claims<T: DeserializeOwned>(
        &self,
        now_ms: i64,
        leeway_s: f64,
    ) -> Result<T, JwtError> {
        // serde would fill a struct from an array too.
        if !self.0.trim_ascii_start().starts_with(b"{") {
            return Err(JwtError::Malformed);
        }

        let LifetimeClaims { exp, nbf } =
            serde_json::from_slice(&self.0).map_err(|_| JwtError::Malformed)?;
        let now_s = now_ms as f64 / 1000.0;
        // The moment that `exp` names is too late already (RFC 7519, section 4.1.4).
        if exp + leeway_s <= now_s {
            return Err(JwtError::Expired);
        }
        if now_s + leeway_s < nbf {
            return Err(JwtError::NotYetValid);
        }

        serde_json::from_slice(&self.0).map_err(|_| JwtError::Malformed)
    }
}

/// Leaves room for an ID token that lists thousands of groups.
const TOKEN_BYTES_MAX: usize = 256 << 10;
