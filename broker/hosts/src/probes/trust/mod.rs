//! Verifies the certificate of a checked site as curl does, and notes how long it will go on being accepted.
//!
//! webpki decides first. What it cannot read gets a second look by [`unusual`]. Either chain must also pass
//! [`path_rules`].

mod algorithms;
mod authorities;
mod extensions;
mod lifetime;
mod path_rules;
mod unusual;
mod verifier;

pub(super) use authorities::TrustedAuthorities;
pub(crate) use lifetime::CertificateLife;
pub(super) use verifier::SiteVerifier;
