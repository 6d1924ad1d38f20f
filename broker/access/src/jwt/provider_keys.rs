//! The public keys of an identity provider (RFC 7517), and the tokens that they verify.

use super::signed_token::{JwtError, SignedToken, VerifiedPayload};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use jsonwebtoken::{Algorithm, AlgorithmFamily, DecodingKey};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The keys of a set that can verify signatures. There is at least one.
#[derive(Debug)]
pub(crate) struct ProviderKeys(Vec<ProviderKey>);

#[derive(Debug)]
struct ProviderKey {
    id: Option<String>,
    algorithms: Vec<Algorithm>,
    key: DecodingKey,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct PublishedKey {
    kty: String,
    kid: Option<String>,
    alg: Option<Algorithm>,
    r#use: Option<String>,
    key_ops: Option<Vec<String>>,
    crv: Option<String>,
    n: Option<String>,
    e: Option<String>,
    x: Option<String>,
    y: Option<String>,
}

impl ProviderKeys {
    /// Reads a key set.
    pub(crate) fn parse(set: &Value) -> Result<Self, String> {
        let published = set.get("keys").and_then(Value::as_array).ok_or("it has no `keys`")?;
        if KEYS_MAX < published.len() {
            return Err(format!("it has more than {KEYS_MAX} keys"));
        }

        // A key of an unknown kind must not spoil the others (RFC 7517, section 5).
        let keys: Vec<_> = published.iter().filter_map(ProviderKey::parse).collect();
        if keys.is_empty() {
            return Err("it has no RSA, P-256, P-384 or Ed25519 signing key".to_owned());
        }
        Ok(Self(keys))
    }

    /// Returns the claims of a token that one of the keys has signed, and that is in force.
    pub(crate) fn verify<T: DeserializeOwned>(
        &self,
        token: &str,
        now_ms: i64,
    ) -> Result<T, JwtError> {
        self.payload(token)?.claims(now_ms, CLOCK_LEEWAY_S)
    }

    pub(super) fn payload(&self, token: &str) -> Result<VerifiedPayload, JwtError> {
        let token = SignedToken::parse(token)?;
        let header = &token.header;
        if header.alg.family() == AlgorithmFamily::Hmac {
            return Err(JwtError::Algorithm);
        }

        // A provider with a single key need not name it, and keys of different kinds may share a name.
        let named = self.0.iter().filter(|key| header.kid.is_none() || header.kid == key.id);
        let mut outcome = Err(JwtError::UnknownKey);
        for key in named.filter(|key| key.algorithms.contains(&header.alg)) {
            outcome = outcome.or_else(|_| token.verify(&key.key));
        }
        outcome
    }
}

impl ProviderKey {
    fn parse(published: &Value) -> Option<Self> {
        let PublishedKey { kty, kid, alg, r#use, key_ops, crv, n, e, x, y } =
            PublishedKey::deserialize(published).ok()?;
        let is_for_signatures = r#use.is_none_or(|purpose| purpose == "sig")
            && key_ops.is_none_or(|operations| operations.iter().any(|name| name == "verify"));

        let point = || DecodingKey::from_ec_components(x.as_ref()?, y.as_ref()?).ok();
        let (key, mut algorithms) = match (kty.as_str(), crv.as_deref()) {
            ("RSA", _) => (
                DecodingKey::from_rsa_raw_components(
                    &integer(&n?).filter(|n| !is_factorable(n))?,
                    &integer(&e?)?,
                ),
                AlgorithmFamily::Rsa.algorithms().to_vec(),
            ),
            ("EC", Some("P-256")) => (point()?, vec![Algorithm::ES256]),
            ("EC", Some("P-384")) => (point()?, vec![Algorithm::ES384]),
            ("OKP", Some("Ed25519")) => {
                (DecodingKey::from_ed_components(x.as_ref()?).ok()?, vec![Algorithm::EdDSA])
            }
            // That includes symmetric keys: anybody could sign with one that is published.
            _ => return None,
        };

        // A key that names its algorithm is good for no other (RFC 8725, section 3.1).
        algorithms.retain(|algorithm| alg.is_none_or(|named| named == *algorithm));
        (is_for_signatures && !algorithms.is_empty()).then_some(Self { id: kid, algorithms, key })
    }
}

fn integer(encoded: &str) -> Option<Vec<u8>> {
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(encoded.trim_end_matches('=')).ok()?;

    // Some libraries put a zero in front (RFC 7518, section 6.3.1.1), which ring refuses.
    Some(bytes.into_iter().skip_while(|byte| *byte == 0).collect())
}

/// Whether an RSA modulus is from the faulty chips of CVE-2017-15361 ("ROCA").
fn is_factorable(modulus: &[u8]) -> bool {
    // Modulo each small prime, their moduli are powers of 65,537. A valid one soon fails that.
    let mut primes = (3..=353u32).filter(|number| (2..*number).all(|by| number % by != 0));
    primes.all(|prime| {
        let rest = modulus.iter().fold(0, |rest, byte| (rest * 256 + u32::from(*byte)) % prime);
        let powers = std::iter::successors(Some(1), |power| Some(power * 65_537 % prime));
        powers.take(prime as usize).any(|power| power == rest)
    })
}

const KEYS_MAX: usize = 256;
/// How far the provider's clock may differ from the broker's.
const CLOCK_LEEWAY_S: f64 = 120.0;
