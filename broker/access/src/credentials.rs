//! Finds keys and cookies in the headers of a request, and writes them.

#![deny(clippy::indexing_slicing)]

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use ring::digest::{SHA256, digest};
use std::borrow::Cow;

/// A cookie of Strobe's, which no script can read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CookieName(&'static str);

impl CookieName {
    /// Holds the token of a session.
    pub(crate) const SESSION: Self = Self("__Host-strobe_session");
    /// Marks a browser in which a user has signed in before. It gives no rights.
    pub(crate) const BROWSER: Self = Self("__Host-strobe_browser");
    /// Holds an attempt at single sign-on while the browser is at the provider.
    pub(crate) const SIGN_ON: Self = Self("__Host-strobe_sso");

    pub(crate) fn text(self, is_secure: bool) -> &'static str {
        // With the prefix, browsers take the cookie neither from another subdomain nor over plain HTTP.
        if is_secure { self.0 } else { self.0.trim_start_matches("__Host-") }
    }

    /// Returns the value of a `Set-Cookie` header. A lifetime of 0 removes the cookie.
    pub(crate) fn set(self, value: &str, lifetime_s: i64, is_secure: bool) -> String {
        // With `Strict`, a link in a notification would lead to the sign-in page.
        let (name, secure) = (self.text(is_secure), if is_secure { "; Secure" } else { "" });
        format!("{name}={value}; Max-Age={lifetime_s}; Path=/; HttpOnly; SameSite=Lax{secure}")
    }
}

/// Returns the first few values of the cookies called `name`. Browsers send one for each path and domain.
pub(crate) fn cookie_values<'a>(header: &'a str, name: &'a str) -> impl Iterator<Item = &'a str> {
    let pairs = header.split(';').map(|pair| pair.trim_matches([' ', '\t']));
    pairs.filter_map(move |pair| pair.strip_prefix(name)?.strip_prefix('=')).take(NAMESAKES_MAX)
}

/// Returns what has the form of a key of Strobe's, as a bearer token or as the password of basic authentication.
pub(crate) fn presented_key(authorization: &str) -> Option<Cow<'_, str>> {
    let (scheme, rest) = authorization.trim().split_once(' ')?;

    // The scheme's case does not matter (RFC 9110, 11.1).
    let secret = if scheme.eq_ignore_ascii_case("bearer") {
        Cow::Borrowed(rest.trim())
    } else if scheme.eq_ignore_ascii_case("token") {
        // Clients of InfluxDB 2 send a token, or for InfluxDB 1.8 `user:password`.
        Cow::Borrowed(rest.rsplit(':').next()?.trim())
    } else if scheme.eq_ignore_ascii_case("basic") {
        // The user's name may be in any encoding, and `echo … | base64` leaves a line end behind the key.
        let pair = STANDARD_NO_PAD.decode(rest.trim().trim_end_matches('=')).ok()?;
        let password = pair.rsplit(|byte| *byte == b':').next()?;
        Cow::Owned(str::from_utf8(password).ok()?.trim().to_owned())
    } else {
        return None;
    };

    // A proxy's own password that merely begins like a key is none of our business.
    (secret.strip_prefix(KEY_PREFIX)?.len() == 2 * KEY_BYTES).then_some(secret)
}

/// Makes a key of random bytes.
pub(crate) fn key_text(random: [u8; KEY_BYTES]) -> String {
    KEY_PREFIX.to_owned() + &data_encoding::HEXLOWER.encode(&random)
}

/// Returns what is kept of a key. A fast hash will do, since nobody can guess 256 random bits.
pub(crate) fn key_hash(secret: &str) -> String {
    STANDARD_NO_PAD.encode(digest(&SHA256, secret.as_bytes()))
}

const KEY_PREFIX: &str = "strobe_";
const KEY_BYTES: usize = 32;
/// Each costs the check of a signature.
const NAMESAKES_MAX: usize = 4;

#[cfg(test)]
mod tests {
    use super::*;
    use base64::engine::general_purpose::STANDARD;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_key_is_found_behind_any_user_and_nothing_else_is(random: [u8; 32], user in ".{0,20}") {
            let key = key_text(random);
            let basic = |password: &str| format!("Basic {}", STANDARD.encode(format!("{user}:{password}")));
            for header in [format!("bEARER  {key} "), basic(&key), basic(&format!("{key}\r\n"))] {
                assert_eq!(presented_key(&header).as_deref(), Some(key.as_str()));
            }
            for header in [format!("Digest {key}"), format!("Basic {user}"), basic("strobe_1"), key] {
                assert_eq!(presented_key(&header), None);
            }
        }

        #[test]
        fn a_cookie_is_found_only_by_its_whole_name(other in "[^;]{0,20}") {
            let header = format!("xid={other}; id=1;idx=2; x=id=3;\u{2000}id=4;;id; id=5=");
            assert_eq!(Vec::from_iter(cookie_values(&header, "id")), ["1", "5="]);
        }
    }
}
