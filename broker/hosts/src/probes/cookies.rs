//! The cookies of one attempt (RFC 6265). Some sites redirect until a cookie comes back.

use std::cmp::Reverse;
use url::Url;

#[derive(Debug, Default)]
pub(super) struct CookieJar {
    /// Those with longer paths come first, as they do in a request.
    cookies: Vec<SiteCookie>,
}

#[derive(Debug)]
struct SiteCookie {
    name: String,
    value: String,
    path: String,
    needs_tls: bool,
    domain: String,
    reaches_subdomains: bool,
    /// It has answered a login, and so is as good as one.
    is_secret: bool,
}

impl CookieJar {
    /// Takes a `Set-Cookie` of the response from `url`.
    pub(super) fn set(&mut self, header: &str, url: &Url, is_secret: bool, now_ms: i64) {
        let mut parts = header.split(';');
        let Some((name, value)) = parts.next().and_then(|pair| pair.split_once('=')) else {
            return;
        };
        let attribute = |wanted: &str| {
            let mut pairs = parts.clone().map(|part| part.split_once('=').unwrap_or((part, "")));
            pairs
                .rfind(|(name, _)| name.trim().eq_ignore_ascii_case(wanted))
                .map(|(_, value)| value.trim())
        };
        let host = url.host_str().unwrap_or_default();
        let domain = attribute("domain")
            .map(|domain| domain.trim_start_matches('.').to_ascii_lowercase())
            .filter(|domain| !domain.is_empty());
        if domain.as_ref().is_some_and(|domain| domain != host && !is_below(url, domain)) {
            return;
        }

        let folder = url
            .path()
            .rsplit_once('/')
            .map(|(folder, _)| folder)
            .filter(|folder| !folder.is_empty());
        let path = attribute("path").filter(|path| path.starts_with('/')).or(folder).unwrap_or("/");
        let cookie = SiteCookie {
            name: name.trim_ascii().to_owned(),
            value: value.trim_ascii().to_owned(),
            path: path.to_owned(),
            needs_tls: attribute("secure").is_some(),
            reaches_subdomains: domain.is_some(),
            domain: domain.unwrap_or_else(|| host.to_owned()),
            is_secret,
        };
        self.cookies.retain(|known| {
            known.name != cookie.name || known.path != cookie.path || known.domain != cookie.domain
        });

        let is_expired = match attribute("max-age").and_then(|seconds| seconds.parse::<i64>().ok())
        {
            Some(seconds) => seconds <= 0,
            None => {
                attribute("expires").and_then(parse_date_ms).is_some_and(|end_ms| end_ms <= now_ms)
            }
        };
        if !is_expired {
            self.cookies.push(cookie);
            self.cookies.sort_by_key(|cookie| Reverse(cookie.path.len()));
        }
    }

    pub(super) fn forget_secrets(&mut self) {
        self.cookies.retain(|cookie| !cookie.is_secret);
    }

    /// Returns `name=value` of each cookie that a request for `url` gets.
    pub(super) fn pairs_for(&self, url: &Url) -> Vec<String> {
        let applies = |cookie: &&SiteCookie| {
            let is_boundary =
                |rest: &str| rest.is_empty() || rest.starts_with('/') || cookie.path.ends_with('/');
            url.path().strip_prefix(&cookie.path).is_some_and(is_boundary)
                && (url.host_str() == Some(&cookie.domain)
                    || cookie.reaches_subdomains && is_below(url, &cookie.domain))
                && (!cookie.needs_tls || url.scheme() == "https")
        };
        self.cookies
            .iter()
            .filter(applies)
            .map(|cookie| format!("{}={}", cookie.name, cookie.value))
            .collect()
    }
}

/// No cookie is for a whole top-level domain, or for a part of an IP address.
fn is_below(url: &Url, domain: &str) -> bool {
    domain.contains('.')
        && url
            .domain()
            .and_then(|host| host.strip_suffix(domain))
            .is_some_and(|prefix| prefix.ends_with('.'))
}

/// PHP and others write `01-Jan-1970`.
fn parse_date_ms(text: &str) -> Option<i64> {
    Some(jiff::fmt::rfc2822::parse(&text.replace('-', " ")).ok()?.timestamp().as_millisecond())
}
