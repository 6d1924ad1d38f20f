//! The fuzzer's way into the headers of proxies and browsers, on a listener that asks for sign-in.

use super::head::{self, ParsedHead};
use super::sender::ConnectionPeer;
use super::{FrontLimits, HostPolicy};
use crate::access::config::AccessConfig;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use strobe_wire::networks::NetworkList;

/// Parses `lines` as the headers of a request from a trusted proxy, and of one from another machine.
///
/// # Panics
/// If the other machine is believed, or the host could not stand in a URL.
pub fn proxy_headers(lines: &[u8], limits: &FrontLimits) {
    let _ = String::from_utf8_lossy(lines).parse::<NetworkList>();
    let access = Arc::new(AccessConfig {
        asks_sign_in: true,
        trusted_proxies: "127.0.0.1".parse().expect("it is an address"),
        proxy_user_header: "X-User".to_owned(),
        ..AccessConfig::default()
    });
    let bytes = [b"POST / HTTP/1.1\r\nHost: localhost\r\n", lines, b"\r\n\r\n"].concat();

    for ip in [Ipv4Addr::LOCALHOST, Ipv4Addr::new(127, 0, 0, 2)] {
        let peer = ConnectionPeer {
            address: (ip, 1).into(),
            is_https: false,
            access: access.clone(),
            user: None,
        };
        let parsed = head::parse(&bytes, limits, &HostPolicy::default(), &peer);
        let Ok(ParsedHead { origin, client, .. }) = parsed else { continue };

        // Limits go by this address, and redirects to this host.
        assert_eq!(origin.address.parse().map(|at: SocketAddr| at.ip()), Ok(client));
        assert!(!origin.host.contains(['/', '\\', '@', '?', '#', ' ']));
        assert!(origin.asks_sign_in && origin.certificate.is_none());
        if ip != Ipv4Addr::LOCALHOST {
            assert!(client == ip && origin.host == "localhost");
            assert!(origin.proxy_user.is_empty() && !origin.is_secure);
        }
    }
}
