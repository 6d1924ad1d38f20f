//! The signatures that a check can verify: ring's, and some that private CAs use.

use p521::ecdsa::signature::hazmat::PrehashVerifier;
use ring::digest::{self, SHA256, SHA384, SHA512};
use rustls::SignatureScheme;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls_pki_types::{
    AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm, alg_id,
};
use std::sync::LazyLock;
use strobe_broker_base::http::client::crypto_provider;

type Algorithm = &'static dyn SignatureVerificationAlgorithm;

#[derive(Debug)]
struct EcdsaAlgorithm {
    curve: EllipticCurve,
    hash: &'static digest::Algorithm,
    id: AlgorithmIdentifier,
}

#[derive(Clone, Copy, Debug)]
enum EllipticCurve {
    P256,
    P384,
    P521,
}

/// RSA-PSS with a key that is marked as being only for that.
#[derive(Debug)]
struct PssKeyAlgorithm(Algorithm);

impl SignatureVerificationAlgorithm for EcdsaAlgorithm {
    fn verify_signature(
        &self,
        key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let hash = digest::digest(self.hash, message);
        let verify = || match self.curve {
            EllipticCurve::P256 => p256::ecdsa::VerifyingKey::from_sec1_bytes(key)?
                .verify_prehash(hash.as_ref(), &p256::ecdsa::Signature::from_der(signature)?),
            EllipticCurve::P384 => p384::ecdsa::VerifyingKey::from_sec1_bytes(key)?
                .verify_prehash(hash.as_ref(), &p384::ecdsa::Signature::from_der(signature)?),
            EllipticCurve::P521 => {
                // The library wants a hash of half the curve's size. Leading zeros do not change the number.
                let mut padded = [0; digest::MAX_OUTPUT_LEN];
                padded[digest::MAX_OUTPUT_LEN - hash.as_ref().len()..]
                    .copy_from_slice(hash.as_ref());
                p521::ecdsa::VerifyingKey::from_sec1_bytes(key)?
                    .verify_prehash(&padded, &p521::ecdsa::Signature::from_der(signature)?)
            }
        };
        verify().map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        match self.curve {
            EllipticCurve::P256 => alg_id::ECDSA_P256,
            EllipticCurve::P384 => alg_id::ECDSA_P384,
            EllipticCurve::P521 => alg_id::ECDSA_P521,
        }
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.id
    }
}

impl SignatureVerificationAlgorithm for PssKeyAlgorithm {
    fn verify_signature(
        &self,
        key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        self.0.verify_signature(key, message, signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        AlgorithmIdentifier::from_slice(RSASSA_PSS)
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.0.signature_alg_id()
    }
}

/// Returns whether one of `algorithms` finds the signature to be by `key`, which is a `SubjectPublicKeyInfo`.
pub(super) fn is_signed(
    key: &[u8],
    message: &[u8],
    signature: &[u8],
    mut algorithms: impl Iterator<Item = &'static Algorithm>,
) -> bool {
    webpki::RawPublicKeyEntity::try_from(&key.into()).is_ok_and(|key| {
        algorithms.any(|algorithm| key.verify_signature(*algorithm, message, signature).is_ok())
    })
}

fn supported() -> WebPkiSupportedAlgorithms {
    use EllipticCurve::{P256, P384, P521};
    let ecdsa =
        |curve, hash, id| -> Algorithm { Box::leak(Box::new(EcdsaAlgorithm { curve, hash, id })) };
    let of_ring = crypto_provider().signature_verification_algorithms;
    let mut all = of_ring.all.to_vec();
    let mut mapping = of_ring.mapping.to_vec();

    // TLS 1.3 takes the first curve of a scheme, and TLS 1.2 any.
    let with_sha512 = [P521, P384, P256].map(|curve| ecdsa(curve, &SHA512, alg_id::ECDSA_SHA512));
    mapping.push((SignatureScheme::ECDSA_NISTP521_SHA512, with_sha512.to_vec().leak()));
    all.extend(with_sha512);
    all.extend([
        ecdsa(P521, &SHA256, alg_id::ECDSA_SHA256),
        ecdsa(P521, &SHA384, alg_id::ECDSA_SHA384),
    ]);

    for (scheme, id) in (RSA_PSS_PSS_SHA256..).zip([
        alg_id::RSA_PSS_SHA256,
        alg_id::RSA_PSS_SHA384,
        alg_id::RSA_PSS_SHA512,
    ]) {
        for inner in of_ring.all.iter().filter(|algorithm| algorithm.signature_alg_id() == id) {
            let algorithm: Algorithm = Box::leak(Box::new(PssKeyAlgorithm(*inner)));
            all.push(algorithm);
            mapping.push((scheme.into(), vec![algorithm].leak()));
        }
    }
    WebPkiSupportedAlgorithms { all: all.leak(), mapping: mapping.leak() }
}

pub(super) static ALGORITHMS: LazyLock<WebPkiSupportedAlgorithms> = LazyLock::new(supported);
/// The object identifier 1.2.840.113549.1.1.10, without parameters.
const RSASSA_PSS: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x0a";
/// The schemes for SHA-384 and SHA-512 follow it (RFC 8446, 4.2.3).
const RSA_PSS_PSS_SHA256: u16 = 0x0809;
