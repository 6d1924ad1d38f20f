//! Works out who sent a head: from the connection, and from the headers that this peer may be believed in.

use crate::access::local_users::LocalUser;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use strobe_wire::message::{OriginDetails, RequestOrigin};

use super::headers::{RequestHeaders, split_authority};
use crate::access::config::AccessConfig;

/// The other end of a connection, and the listener that it came through.
pub(crate) struct ConnectionPeer {
    pub(crate) address: SocketAddr,
    pub(crate) is_https: bool,
    pub(crate) access: Arc<AccessConfig>,
    /// `None` unless the listener tells local users apart.
    pub(crate) user: Option<LocalUser>,
}

impl Default for ConnectionPeer {
    fn default() -> Self {
        Self {
            address: (Ipv4Addr::UNSPECIFIED, 0).into(),
            is_https: false,
            access: Arc::default(),
            user: None,
        }
    }
}

impl ConnectionPeer {
    /// Returns whether all requests on the connection have to sign in.
    pub(crate) fn asks_sign_in(&self) -> bool {
        self.access.asks_sign_in || self.user.as_ref().is_some_and(|user| !user.is_trusted)
    }

    pub(super) fn is_proxy(&self) -> bool {
        self.access.trusted_proxies.contains(self.address.ip())
    }

    /// Returns the client's address: the peer's own, or the one that trusted proxies report.
    pub(super) fn client_address(&self, headers: &RequestHeaders<'_, '_>) -> SocketAddr {
        // Each proxy appends whom it has heard from. Left of the first untrusted entry, the client wrote the list.
        let mut entries = headers.list("x-forwarded-for");
        let mut client = self.address;
        while self.access.trusted_proxies.contains(client.ip())
            && let Some(address) = entries.next_back().and_then(parse_address)
        {
            client = SocketAddr::new(address, 0);
        }

        // A listener on `[::]` sees IPv4 clients as `::ffff:a.b.c.d`, which would all count as one network.
        SocketAddr::new(client.ip().to_canonical(), client.port())
    }

    /// Describes the sender of a head whose `Host` has been checked.
    pub(super) fn origin(&self, headers: &RequestHeaders<'_, '_>, host: &str) -> RequestOrigin {
        let user_agent = headers.all("user-agent").next().unwrap_or_default();
        let (user_agent, _) =
            user_agent.split_at(user_agent.floor_char_boundary(USER_AGENT_BYTES_MAX));
        // A proxy that root runs would lend root's rights to all its clients.
        let is_forwarded = PROXY_HEADERS.iter().any(|name| headers.all(name).next().is_some());
        let local_user = self.user.as_ref().filter(|user| !user.is_trusted || is_forwarded);
        let details = OriginDetails {
            local_user: local_user.map(|user| user.name.clone()).unwrap_or_default(),
            // Two such headers are refused with the target.
            tenant: headers.one("x-scope-orgid").unwrap_or_default().to_owned(),
        };

        let mut origin = RequestOrigin {
            address: self.client_address(headers).to_string(),
            // Of two Authorization headers neither is believed: a proxy before us may have checked the other.
            authorization: headers.one("authorization").unwrap_or_default().to_owned(),
            cookie: headers.cookies(),
            asks_sign_in: self.access.asks_sign_in || local_user.is_some(),
            is_secure: self.is_https,
            host: host.to_owned(),
            user_agent: user_agent.to_owned(),
            details,
            ..RequestOrigin::default()
        };
        if !self.is_proxy() {
            return origin;
        }

        // Only the last value is sure to be the proxy's own.
        if let Some(scheme) = headers.list("x-forwarded-proto").next_back() {
            origin.is_secure = ["https", "wss"].iter().any(|s| scheme.eq_ignore_ascii_case(s));
        }
        let host = headers.list("x-forwarded-host").next_back();
        if let Some(host) = host.filter(|host| split_authority(host).is_some()) {
            host.clone_into(&mut origin.host);
        }

        // Two users mean that the proxy has added its header to the client's instead of replacing it.
        let mut users = headers.all(&self.access.proxy_user_header);
        if let (Some(user), None) = (users.next(), users.next()) {
            user.clone_into(&mut origin.proxy_user);
        }
        origin
    }
}

/// Whether a request has a session's cookie, with or without the prefix that it gets over HTTPS.
pub(crate) fn has_session(origin: &RequestOrigin) -> bool {
    origin.cookie.contains("strobe_session=")
}

fn parse_address(text: &str) -> Option<IpAddr> {
    // Some load balancers add the client's port.
    text.parse().or_else(|_| text.parse().map(|with_port: SocketAddr| with_port.ip())).ok()
}

const USER_AGENT_BYTES_MAX: usize = 256;
const PROXY_HEADERS: [&str; 3] = ["forwarded", "x-forwarded-for", "x-real-ip"];
