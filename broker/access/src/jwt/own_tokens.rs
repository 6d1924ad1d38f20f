//! The tokens that brokers sign for themselves, by HS256.

use super::ring_backend;
use super::signed_token::{JwtError, SignedToken, VerifiedPayload};
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header};
use ring::hmac;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt;

/// Signs and verifies the tokens of one fleet for one purpose.
#[derive(Clone)]
pub struct TokenSigner {
    signing: EncodingKey,
    verifying: DecodingKey,
}

impl TokenSigner {
    /// Derives the key for `purpose` from the secret that all brokers share.
    pub(crate) fn new(fleet_secret: &[u8], purpose: &str) -> Self {
        // With a key for each purpose, no kind of token can pass for another (RFC 8725, section 3.12).
        let fleet_key = hmac::Key::new(hmac::HMAC_SHA256, fleet_secret);
        let key = hmac::sign(&fleet_key, format!("strobe jwt: {purpose}").as_bytes());
        Self::with_key(key.as_ref())
    }

    pub(super) fn with_key(key: &[u8]) -> Self {
        Self {
            signing: EncodingKey::from_secret(key).expect("a digest is not empty"),
            verifying: DecodingKey::from_secret(key).expect("a digest is not empty"),
        }
    }

    /// Makes a token. The claims must have `exp`, and whoever holds the token can read them.
    pub fn sign<T: Serialize>(&self, claims: &T) -> String {
        ring_backend::install();
        jsonwebtoken::encode(&Header::new(Algorithm::HS256), claims, &self.signing)
            .expect("claims are plain JSON, and the key is one for HS256")
    }

    /// Returns the claims of a token that this signer has made, and that is in force.
    pub(crate) fn verify<T: DeserializeOwned>(
        &self,
        token: &str,
        now_ms: i64,
    ) -> Result<T, JwtError> {
        self.payload(token)?.claims(now_ms, 0.0)
    }

    pub(super) fn payload(&self, token: &str) -> Result<VerifiedPayload, JwtError> {
        // Strangers send these, and the header has to be parsed before the signature is known.
        if OWN_TOKEN_BYTES_MAX < token.len() {
            return Err(JwtError::Malformed);
        }

        let token = SignedToken::parse(token)?;
        if token.header.alg != Algorithm::HS256 {
            return Err(JwtError::Algorithm);
        }
        token.verify(&self.verifying)
    }
}

impl fmt::Debug for TokenSigner {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("TokenSigner").finish_non_exhaustive()
    }
}

/// Four times what browsers keep in a cookie.
const OWN_TOKEN_BYTES_MAX: usize = 16 << 10;
