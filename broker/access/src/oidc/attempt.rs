//! One browser's attempt to sign on, which it carries in a signed cookie while it is at the provider.

use super::failure::{SignOnFailure, SignOnFailureKind};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// What the callback has to know of the start. It holds secrets, and so has no `Debug`.
#[derive(Serialize, Deserialize)]
pub(crate) struct SignOnAttempt {
    exp: i64,
    /// Ties the callback to this browser.
    pub(crate) state: String,
    /// Ties the ID token to this attempt.
    pub(super) nonce: String,
    /// Ties the code to this attempt (RFC 7636).
    pub(super) verifier: String,
    /// The provider wants it again with the code, letter for letter.
    pub(super) redirect_uri: String,
    /// The page to return to, as a path on the dashboard's own host.
    pub(crate) next: Option<String>,
}

impl SignOnAttempt {
    /// Begins an attempt. A `next` that could lead to another site is dropped.
    pub(crate) fn new(
        redirect_uri: String,
        next: &str,
        now_ms: i64,
    ) -> Result<Self, SignOnFailure> {
        Ok(Self {
            exp: now_ms / 1000 + ATTEMPT_LIFE_S,
            state: random_text()?,
            nonce: random_text()?,
            verifier: random_text()?,
            redirect_uri,
            next: is_local_path(next).then(|| next.to_owned()),
        })
    }

    pub(super) fn code_challenge(&self) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(&self.verifier))
    }
}

/// Whether a browser that is sent to `text` stays on the same host.
pub(crate) fn is_local_path(text: &str) -> bool {
    // Browsers read a backslash as a slash, and skip tabs and line breaks. A quote would grow in the cookie.
    let is_plain = text.bytes().all(|byte| byte.is_ascii_graphic() && !b"\\\"".contains(&byte));

    // Two slashes begin a host. Further on they still could, once a proxy has resolved a "/./" before them.
    let path = text.split(['?', '#']).next().unwrap_or_default();
    is_plain && text.len() <= NEXT_BYTES_MAX && path.starts_with('/') && !path.contains("//")
}

fn random_text() -> Result<String, SignOnFailure> {
    let mut bytes = [0; 32];
    getrandom::fill(&mut bytes).map_err(|why| SignOnFailureKind::Unavailable.because(why))?;
    Ok(BASE64_URL_SAFE_NO_PAD.encode(bytes))
}

/// Long enough to look for a password and a second factor.
pub(crate) const ATTEMPT_LIFE_S: i64 = 15 * 60;
/// Keeps the cookie, and all headers of the redirect, within 4 KiB: browsers and proxies may refuse more.
const NEXT_BYTES_MAX: usize = 1500;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_challenge_is_that_of_rfc_7636() {
        let mut attempt = SignOnAttempt::new(String::new(), "", 0).unwrap();
        attempt.verifier = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk".to_owned();
        assert_eq!(attempt.code_challenge(), "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM");
    }

    #[test]
    fn only_a_path_of_this_host_is_returned_to() {
        for path in ["/", "/#/alerts", "/strobe/#/query?q=http://a"] {
            assert!(is_local_path(path), "{path}");
        }
        let long = "/a".repeat(NEXT_BYTES_MAX);
        for other in
            ["", "a", "//a", "/\\a", "/\t/a", "/.//a", "https://a", "/\r\nA: b", "/é", &long]
        {
            assert!(!is_local_path(other), "{other:?}");
        }
    }
}
