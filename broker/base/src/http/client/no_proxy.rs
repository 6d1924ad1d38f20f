//! Which servers are reached without the proxy: `NO_PROXY`, as Go's `httpproxy` package reads it.
//!
//! | entry | covers |
//! |---|---|
//! | `*` | everything |
//! | `10.0.0.0/8`, `fd00::/8` | addresses in that network; names are not resolved for this |
//! | `10.1.2.3`, `fd00::1` | that address |
//! | `example.org` | that name and its subdomains |
//! | `.example.org`, `*.example.org` | only the subdomains |
//!
//! An address or a name may end in `:PORT`, and then covers only that port. A malformed entry covers nothing.

use std::net::IpAddr;

/// Returns whether `host` is on loopback or in `list`. An IPv6 address comes without brackets.
pub(super) fn is_exempt(list: &str, host: &str, port: u16) -> bool {
    let host = host.to_ascii_lowercase();
    let address = parse_address(&host);
    if host == "localhost" || address.is_some_and(|address| address.is_loopback()) {
        return true;
    }

    list.to_ascii_lowercase().split(',').map(str::trim).any(|entry| {
        let Some(pattern) = without_port(entry, port) else { return false };
        entry == "*"
            || match address {
                Some(address) => {
                    parse_address(pattern) == Some(address) || is_in_network(entry, address)
                }
                None => is_in_domain(pattern, &host),
            }
    })
}

/// Returns the host of an entry, unless the entry is for another port.
fn without_port(entry: &str, port: u16) -> Option<&str> {
    let Some((host, wanted)) = entry.rsplit_once(':') else { return Some(entry) };
    let bracketed = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));

    // Without brackets, a second colon makes it an IPv6 address with no port.
    if bracketed.is_none() && host.contains(':') {
        return Some(entry);
    }
    (wanted.is_empty() || wanted == port.to_string()).then_some(bracketed.unwrap_or(host))
}

fn is_in_domain(pattern: &str, host: &str) -> bool {
    // The dot keeps `example.org` from covering `badexample.org`.
    let is_below = |domain| host.strip_suffix(domain).is_some_and(|rest| rest.ends_with('.'));
    match pattern.strip_prefix("*.").or_else(|| pattern.strip_prefix('.')) {
        Some(domain) => is_below(domain),
        None => !pattern.is_empty() && (host == pattern || is_below(pattern)),
    }
}

fn is_in_network(entry: &str, address: IpAddr) -> bool {
    let Some((network, length)) = entry.split_once('/') else { return false };
    let Ok(length) = length.parse::<u32>() else { return false };
    let common_bits = match (network.parse(), address) {
        (Ok(IpAddr::V4(network)), IpAddr::V4(address)) => {
            (network.to_bits() ^ address.to_bits()).leading_zeros()
        }
        (Ok(IpAddr::V6(network)), IpAddr::V6(address)) => {
            (network.to_bits() ^ address.to_bits()).leading_zeros()
        }
        _ => return false,
    };
    length <= common_bits
}

fn parse_address(text: &str) -> Option<IpAddr> {
    text.parse().ok().map(|address: IpAddr| address.to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The answers are those of Go 1.26.
    #[test]
    fn entries_cover_what_they_cover_in_go() {
        for (list, host, port, wanted) in [
            ("", "localhost", 80, true),
            ("", "127.8.9.1", 80, true),
            ("", "::1", 80, true),
            ("", "::ffff:127.0.0.1", 80, true),
            ("", "a.example", 80, false),
            (",,", "a.example.", 80, false),
            ("b.example, *", "192.0.2.1", 80, true),
            ("*:80", "a.example", 80, false),
            (" A.Example ", "a.EXAMPLE", 80, true),
            ("a.example", "b.a.example", 80, true),
            ("a.example", "ba.example", 80, false),
            (".a.example", "a.example", 80, false),
            (".a.example", "b.a.example", 80, true),
            ("*.a.example", "a.example", 80, false),
            ("*.a.example", "c.b.a.example", 80, true),
            ("*a.example", "ba.example", 80, false),
            ("a.example:8080", "b.a.example", 8080, true),
            ("a.example:8080", "a.example", 80, false),
            ("a.example:", "a.example", 80, true),
            (":80", "a.example", 80, false),
            ("a.example b.example", "b.example", 80, false),
            ("192.0.2.1", "192.0.2.1", 443, true),
            ("192.0.2.1:443", "192.0.2.1", 443, true),
            ("192.0.2.1:443", "192.0.2.1", 80, false),
            ("2.1", "192.0.2.1", 80, false),
            ("192.0.2.9/25", "192.0.2.127", 80, true),
            ("192.0.2.9/25", "192.0.2.128", 80, false),
            ("192.0.2.0/24", "::ffff:192.0.2.1", 80, true),
            ("192.0.2.1/33", "192.0.2.1", 80, false),
            ("0.0.0.0/0", "192.0.2.1", 80, true),
            ("0.0.0.0/0", "a.example", 80, false),
            ("0.0.0.0/0", "2001:db8::1", 80, false),
            ("2001:db8::/32", "2001:db8:1::1", 80, true),
            ("2001:db8::/48", "2001:db8:1::1", 80, false),
            ("2001:DB8:0::1", "2001:db8::1", 80, true),
            ("[2001:db8::1]:443", "2001:db8::1", 443, true),
            ("[2001:db8::1]:443", "2001:db8::1", 80, false),
        ] {
            assert_eq!(is_exempt(list, host, port), wanted, "{list:?} {host} {port}");
        }
    }
}
