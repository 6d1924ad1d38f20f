//! Reads the values of a request's headers.

use super::request::HttpRefusal;

/// The host and port of a `Host` or `Origin` header.
pub(super) struct Authority<'a> {
    pub(super) name: &'a str,
    pub(super) port: Option<u16>,
}

/// Parses `name`, `name:port`, `[v6]` or `[v6]:port`.
pub(super) fn split_authority(text: &str) -> Option<Authority<'_>> {
    // An IPv6 literal has colons of its own, so it ends at its bracket.
    let name_end = if text.starts_with('[') {
        text.find(']')? + 1
    } else {
        text.find(':').unwrap_or(text.len())
    };
    let (name, rest) = text.split_at_checked(name_end)?;
    let plain = |b: u8| b.is_ascii_alphanumeric() || b"-._:[]".contains(&b);
    if name.is_empty() || !name.bytes().all(plain) {
        return None;
    }

    match rest.strip_prefix(':') {
        None if rest.is_empty() => Some(Authority { name, port: None }),
        Some(port) if port.bytes().all(|b| b.is_ascii_digit()) => {
            Some(Authority { name, port: Some(port.parse().ok()?) })
        }
        _ => None,
    }
}

pub(super) struct RequestHeaders<'h, 'b>(pub(super) &'h [httparse::Header<'b>]);

impl<'b> RequestHeaders<'_, 'b> {
    /// Every value of the header `name`, trimmed. A value that is not UTF-8 counts as empty.
    pub(super) fn all(&self, name: &str) -> impl DoubleEndedIterator<Item = &'b str> {
        // Other spaces than those of ASCII stay: to a proxy, a name that ends in one is another user's.
        self.0
            .iter()
            .filter(move |header| header.name.eq_ignore_ascii_case(name))
            .map(|header| std::str::from_utf8(header.value).unwrap_or_default().trim_ascii())
    }

    /// The one value of `name`, empty if it is not there.
    pub(super) fn one(&self, name: &str) -> Result<&'b str, HttpRefusal> {
        let mut all = self.all(name);
        let first = all.next().unwrap_or_default();
        if all.next().is_some() || !first.is_ascii() {
            return refusal(400, format!("header {name} appears twice or is not ASCII"));
        }
        Ok(first)
    }

    /// The entries of a header that is a list with commas, from all its lines.
    pub(super) fn list(&self, name: &str) -> impl DoubleEndedIterator<Item = &'b str> {
        self.all(name).flat_map(|value| value.split(',')).map(str::trim)
    }

    /// All cookies, as one line.
    pub(super) fn cookies(&self) -> String {
        // Any other application of the domain can set a cookie that is not UTF-8, which must not hide ours.
        let lines = self.0.iter().filter(|header| header.name.eq_ignore_ascii_case("cookie"));
        let lines = lines.map(|header| String::from_utf8_lossy(header.value.trim_ascii()));
        lines.filter(|line| !line.is_empty()).collect::<Vec<_>>().join("; ")
    }

    pub(super) fn has_cookie(&self, name: &str) -> bool {
        let mut cookies = self.all("cookie").flat_map(|value| value.split(';'));
        cookies.any(|cookie| cookie.trim().split('=').next() == Some(name))
    }

    pub(super) fn has_token(&self, name: &str, token: &str) -> bool {
        self.list(name).any(|entry| entry.eq_ignore_ascii_case(token))
    }
}

pub(super) fn refusal<T>(status: u16, why: impl Into<String>) -> Result<T, HttpRefusal> {
    Err(HttpRefusal { status, why: why.into() })
}
