//! Keeps other sites' pages out: the checks of `Host`, `Origin` and `Sec-Fetch-Site`.
//!
//! A browser adds a visitor's cookies and certificate to any page's request. So where people sign in, only the
//! dashboard's exact origin is accepted. An open listener is more lenient, for proxies that rewrite `Host`.

use std::net::IpAddr;
use strobe_wire::message::RequestOrigin;

use super::headers::{Authority, RequestHeaders, refusal, split_authority};
use super::request::{HostPolicy, HttpMethod, HttpRefusal};
use super::sender::has_session;

/// Refuses a request that a page of another site has made.
pub(super) fn check_site(
    headers: &RequestHeaders<'_, '_>,
    method: HttpMethod,
    sender: &RequestOrigin,
    policy: &HostPolicy,
) -> Result<(), HttpRefusal> {
    // On an open listener, our own page's cookie is enough for reading. It also comes with the requests of
    // pages on another port or a sibling domain, so it must not unlock a session.
    if is_strict(sender) || method != HttpMethod::Get || !headers.has_cookie(OWN_PAGE) {
        check_origin(headers, sender, policy)?;
    }

    // Some proxies and privacy extensions remove `Origin`. The browser still says where a request comes from.
    // Any method that is not known to be safe counts as a change.
    let is_change = !matches!(method, HttpMethod::Get | HttpMethod::Head | HttpMethod::Options);
    let is_foreign =
        ["cross-site", "same-site"].iter().any(|site| headers.has_token("sec-fetch-site", site));
    let is_refused = match is_strict(sender) {
        // Links and the return from single sign-on pass. An image or a frame could be used to time queries.
        true => is_change || !headers.has_token("sec-fetch-dest", "document"),
        false => is_change && headers.all("origin").next().is_none(),
    };
    if is_foreign && is_refused { other_site("") } else { Ok(()) }
}

/// Refuses unknown host names: by DNS rebinding, another site's page could reach us under that site's name.
pub(super) fn check_host<'a>(
    headers: &RequestHeaders<'_, 'a>,
    policy: &HostPolicy,
) -> Result<&'a str, HttpRefusal> {
    let mut hosts = headers.all("host");
    let (Some(host), None) = (hosts.next(), hosts.next()) else {
        return refusal(400, "expected exactly one Host header");
    };
    let Some(Authority { name, .. }) = split_authority(host) else {
        return refusal(400, "the Host header is malformed");
    };

    // An IP literal or `localhost` cannot be another site's name.
    let bare = name.strip_prefix('[').and_then(|n| n.strip_suffix(']')).unwrap_or(name);
    let known = bare.parse::<IpAddr>().is_ok()
        || name.eq_ignore_ascii_case("localhost")
        || policy.names.iter().any(|known| name.eq_ignore_ascii_case(known));
    if !known {
        let why = format!(
            "this Host is not allowed: use an IP address or localhost, or add it to viz.names (--names \
             {name:.100})"
        );
        return refusal(421, why);
    }
    Ok(host)
}

/// Refuses requests of other sites' pages, which would act with the visitor's network access.
///
/// A proxy may send another `Host` than the browser did. So an origin is also accepted if the browser says
/// `Sec-Fetch-Site: same-origin`, if it matches `X-Forwarded-Host` (a page can set neither header), or if
/// it is one of an open listener's `viz.names`.
fn check_origin(
    headers: &RequestHeaders<'_, '_>,
    sender: &RequestOrigin,
    policy: &HostPolicy,
) -> Result<(), HttpRefusal> {
    // A request without `Origin` passes: programs such as curl send none.
    let is_same_site = headers.has_token("sec-fetch-site", "same-origin");
    for origin in headers.all("origin").filter(|_| !is_same_site) {
        let (default_port, authority) = match origin.split_once("://") {
            // Anybody on the network can forge the plain page of our own name.
            Some(("http", _)) if is_strict(sender) && sender.is_secure => {
                return other_site(
                    ": the page was loaded over HTTP, but this request uses HTTPS. A proxy must forward \
                     the browser's scheme (nginx: proxy_set_header X-Forwarded-Proto $scheme)",
                );
            }
            Some(("http", authority)) => (80, authority),
            Some(("https", authority)) => (443, authority),
            _ => return other_site(""),
        };
        let Some(Authority { name, port }) = split_authority(authority) else {
            return other_site("");
        };

        let is_host = |host: &str| {
            split_authority(host).is_some_and(|host| {
                host.name.eq_ignore_ascii_case(name)
                    && host.port.unwrap_or(default_port) == port.unwrap_or(default_port)
            })
        };
        let is_forwarded = headers.list("x-forwarded-host").any(is_host);
        let is_named =
            !is_strict(sender) && policy.names.iter().any(|known| known.eq_ignore_ascii_case(name));
        if !is_host(&sender.host) && !is_forwarded && !is_named {
            // Both have been parsed, so they contain nothing that could forge a line of the log.
            return other_site(&format!(
                ": the page is at {origin:.100}, but the request is for {:.100}. If the dashboard is \
                 behind a proxy, make the proxy forward Host with its port (nginx: proxy_set_header Host \
                 $http_host), and add the host name to viz.names",
                sender.host
            ));
        }
    }
    Ok(())
}

fn is_strict(sender: &RequestOrigin) -> bool {
    // An open listener honours a session too, which may be an administrator's.
    sender.asks_sign_in || has_session(sender)
}

fn other_site(details: &str) -> Result<(), HttpRefusal> {
    refusal(403, format!("cross-origin requests are not allowed (Origin){details}"))
}

/// The cookie that comes with the dashboard's page.
pub(crate) const OWN_PAGE: &str = "strobe_page";
