//! URLs that may hold a password, which is available for connecting but never printed.
//!
//! ```text
//! scheme://USER:PASSWORD@HOST:PORT/PATH?password=…
//!          └──── *** ───┘                        └── ***
//! ```
//!
//! `Display` and `Debug` of a [`SecretUrl`] hide its secrets. Texts that may contain URLs, such as a list
//! of targets or a library's error, go through [`without_secrets`]. Both err on the side of hiding too
//! much: everything up to the last `@`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use std::fmt;

/// A URL whose user and password are never printed.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct SecretUrl {
    text: String,
}

/// The parts of a URL, split according to RFC 3986.
struct UrlParts<'a> {
    scheme: &'a str,
    /// User and password as they are written, if there are any.
    login: Option<&'a str>,
    hosts: &'a str,
    /// From the first `/`, `?` or `#` on.
    rest: &'a str,
}

impl SecretUrl {
    /// Wraps any text. Validating it as a URL is left to the code that connects.
    #[must_use]
    pub fn new(text: impl Into<String>) -> Self {
        Self { text: text.into() }
    }

    /// Returns the full URL with its secrets, for connecting or for a file that only its owner can read.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.text
    }

    /// Returns only scheme and host, for webhooks, whose path is a secret too.
    #[must_use]
    pub fn place(&self) -> String {
        match self.parts() {
            // With an '@' further on, what looks like the host may be part of the password.
            Some(UrlParts { scheme, hosts, rest, .. }) if !rest.contains('@') => {
                format!("{scheme}://{hosts}/…")
            }
            _ => HIDDEN.to_owned(),
        }
    }

    /// Returns the value of the `Authorization` header, if the URL has a user or a password (RFC 7617).
    #[must_use]
    pub fn authorization(&self) -> Option<String> {
        let login = self.parts()?.login?;

        // Split before decoding, since an escaped ':' is not the separator.
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        let both = [percent_decode(user), percent_decode(password)].join(&b':');
        Some(format!("Basic {}", STANDARD.encode(both)))
    }

    /// Returns whether an unescaped `/`, `?` or `#` in a Redis password has ended the authority early. The
    /// apparent host is then part of the credentials, and must not be looked up.
    #[must_use]
    pub fn is_cut(&self) -> bool {
        let Some(UrlParts { login: None, rest, .. }) = self.network_parts() else { return false };

        // A sentinel's password is a query parameter, where an '@' is legitimate.
        rest.split("?sentinel_").next().is_some_and(|path| path.contains('@'))
    }

    /// Checks that it is clear where the password ends and the host begins.
    ///
    /// # Errors
    /// The URL is ambiguous. The message says how to escape it.
    pub fn check(&self) -> Result<(), String> {
        let Some(parts) = self.network_parts() else { return Ok(()) };
        let is_clear =
            !parts.rest.contains('@') && !parts.login.is_some_and(|login| login.contains('@'));
        is_clear.then_some(()).ok_or_else(|| AMBIGUOUS.to_owned())
    }

    /// Like [`Self::parts`], but `None` for a Unix socket, whose path may hold any character.
    fn network_parts(&self) -> Option<UrlParts<'_>> {
        self.parts().filter(|parts| parts.scheme != "unix")
    }

    fn parts(&self) -> Option<UrlParts<'_>> {
        let (scheme, rest) = self.text.split_once("://")?;
        let (authority, rest) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
        let (login, hosts) = match authority.rsplit_once('@') {
            Some((login, hosts)) => (Some(login), hosts),
            None => (None, authority),
        };
        Some(UrlParts { scheme, login, hosts, rest })
    }
}

impl fmt::Display for SecretUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.text.split_once("://") {
            Some((scheme, rest)) => write!(f, "{scheme}://{}", hide_secrets(rest)),
            None => f.write_str(&hide_secrets(&self.text)),
        }
    }
}

impl fmt::Debug for SecretUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.to_string())
    }
}

/// Hides the secrets of every URL in `text`. A URL ends at whitespace or a quotation mark.
#[must_use]
pub fn without_secrets(text: &str) -> String {
    let (mut out, mut rest) = (String::with_capacity(text.len()), text);
    while let Some((before, after)) = rest.split_once("://") {
        let is_end = |c: char| c.is_whitespace() || matches!(c, '"' | '\'');
        let (url, behind) = after.split_at(after.find(is_end).unwrap_or(after.len()));
        out += &format!("{before}://{}", hide_secrets(url));
        rest = behind;
    }
    out + rest
}

/// Hides the value of each word `password=…`, which people write after a database's URL.
pub(crate) fn without_password_options(text: &str) -> String {
    let hide = |word: &str| match word.split_once('=') {
        Some((name, _)) if name.eq_ignore_ascii_case("password") => format!("{name}={HIDDEN}"),
        _ => word.to_owned(),
    };
    Vec::from_iter(text.split(' ').map(hide)).join(" ")
}

/// Hides the login, and parameters whose names suggest a secret, in the part of a URL after its scheme.
fn hide_secrets(rest: &str) -> String {
    // Cut at the very last '@', so that a password with an unescaped '/' or '@' is hidden too.
    let (login, rest) = match rest.rsplit_once('@') {
        Some((_, rest)) => (format!("{HIDDEN}@"), rest),
        None => (String::new(), rest),
    };

    let Some((before, query)) = rest.split_once('?') else { return login + rest };
    let pair = |pair: &str| match pair.split_once('=') {
        Some((name, _)) if is_secret(name) => format!("{name}={HIDDEN}"),
        _ => pair.to_owned(),
    };
    let query: Vec<String> = query.split('&').map(pair).collect();
    format!("{login}{before}?{}", query.join("&"))
}

fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    ["pass", "secret", "token", "key", "auth", "sig", "credential"]
        .iter()
        .any(|word| name.contains(word))
}

/// Decodes percent escapes, such as `%40` to `@`. Invalid escapes are kept as they are.
fn percent_decode(text: &str) -> Vec<u8> {
    percent_encoding::percent_decode_str(text).collect()
}

pub(crate) const HIDDEN: &str = "***";
const AMBIGUOUS: &str = "cannot tell where the password ends and the host begins: only one '@' is allowed, directly before \
     the host. Encode '@' as %40 in the user, password, path and parameters; in the user and password, \
     also encode ':' as %3A, '/' as %2F, '?' as %3F, '#' as %23 and '%' as %25";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_after_a_url_is_hidden_and_its_file_is_not() {
        assert_eq!(
            without_password_options("db=mysql://db PASSWORD=secret password_file=/etc/pw"),
            "db=mysql://db PASSWORD=*** password_file=/etc/pw"
        );
    }

    #[test]
    fn no_secret_is_printed() {
        let check = |url: &str, wanted: &str| {
            let secret = SecretUrl::new(url);
            assert_eq!((secret.to_string(), secret.reveal()), (wanted.to_owned(), url));
            assert_eq!(format!("{secret:?}"), format!("{wanted:?}"));
            assert_eq!(without_secrets(&format!("a \"{url}\" b")), format!("a \"{wanted}\" b"));
        };
        check("redis://h:6379/0", "redis://h:6379/0");
        check("redis://u:hunter2@h:6379/0", "redis://***@h:6379/0");
        check("redis://:hun@ter/2@h", "redis://***@h");
        check("redis://:a://hunter2@h", "redis://***@h");
        check(
            "redis+sentinel://h/m?sentinel_password=x&a=b",
            "redis+sentinel://h/m?sentinel_password=***&a=b",
        );
        check("http://h/probe?target=a&token=x", "http://h/probe?target=a&token=***");
        assert_eq!(SecretUrl::new("u:my pass@h").to_string(), "***@h");
        let two = "a=http://u:p@h/ interval=1s,b=http://i/ label.x=y@z";
        assert_eq!(without_secrets(two), "a=http://***@h/ interval=1s,b=http://i/ label.x=y@z");
    }

    #[test]
    fn what_can_be_read_in_two_ways_is_refused() {
        let check = |url: &str, is_clear: bool, is_cut: bool| {
            let url = SecretUrl::new(url);
            assert_eq!((url.check().is_ok(), url.is_cut()), (is_clear, is_cut), "{}", url.reveal());
        };
        check("redis://h:1/0", true, false);
        check("redis://u:p%40ss@h:1/0", true, false);
        check("redis://u:p@ss@h:1/0", false, false);
        check("redis://u:12/3@h:1/0", false, true);
        check("redis://u:12#3@h", false, true);
        check("redis://u:12?3@h", false, true);
        check("redis+sentinel://u:12/3@h/m", false, true);
        check("redis+sentinel://h/m?sentinel_password=a@b", false, false);
        check("unix:///run/a@b", true, false);
        assert!(SecretUrl::new("redis://a@b@c").check().unwrap_err().contains("%40"));
    }

    #[test]
    fn a_login_is_a_header_and_a_place_has_none() {
        let url = SecretUrl::new("http://Aladdin:open%20sesame@h:1/m");
        // The example of RFC 7617.
        assert_eq!(url.authorization().unwrap(), "Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ==");
        assert_eq!(SecretUrl::new("http://h/").authorization(), None);
        assert_eq!(percent_decode("a%4"), b"a%4");
        assert_eq!(url.place(), "http://h:1/…");
        assert_eq!(SecretUrl::new("https://u:a/b@h/x").place(), "***");
    }
}
