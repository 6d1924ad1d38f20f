//! Which dashboards the broker believes.
//!
//! A dashboard gets every host's samples, and says itself whether its clients must sign in. Any enrolment token
//! can be traded for a dashboard's certificate, so that alone must not be a way around sign-in:
//!
//! | a dashboard that connects from | in a fleet without users or keys | with any |
//! |---|---|---|
//! | `broker.trusted_dashboards` | is believed | is believed |
//! | elsewhere | is served, but cannot vouch for anybody or have anything signed | is disconnected |

use super::SessionServer;
use crate::sessions::error::SessionError;
use crate::sessions::stream::StreamAddress;
use std::net::IpAddr;
use std::time::Instant;
use strobe_wire::link::{Alpn, ConnId};
use strobe_wire::networks::NetworkList;

#[derive(Default)]
pub(super) struct DashboardTrust {
    networks: NetworkList,
    is_required: bool,
    /// No dashboard is read, since its certificate or its clients' credentials may have been revoked.
    pub(super) is_paused: bool,
}

impl SessionServer {
    pub(crate) fn trust_dashboards(&mut self, networks: NetworkList) {
        self.dashboards.networks = networks;
    }

    /// Sets whether only trusted dashboards are served, and if so disconnects the others.
    pub(crate) fn require_trusted_dashboards(&mut self, is_required: bool, now: Instant) {
        // This is called in every turn, so the connections are searched only at a change.
        if std::mem::replace(&mut self.dashboards.is_required, is_required) != is_required {
            for conn in self.connections.ids() {
                self.refuse_untrusted_dashboard(conn, now);
            }
        }
    }

    /// Sets whether the requests and subscriptions of dashboards have to wait.
    pub(crate) fn pause_dashboards(&mut self, is_paused: bool) {
        if std::mem::replace(&mut self.dashboards.is_paused, is_paused) && !is_paused {
            self.connections.unpark_all();
        }
    }

    /// Returns why the dashboard on this stream is not trusted, unless it is.
    pub(crate) fn check_dashboard(&self, address: StreamAddress) -> Result<(), SessionError> {
        self.check_source(self.connections.connection(address.conn)?.source)
    }

    pub(super) fn refuse_untrusted_dashboard(&mut self, conn: ConnId, now: Instant) {
        if self.dashboards.is_required
            && let Ok(connection) = self.connections.connection(conn)
            && connection.alpn == Alpn::Viz
            && let Err(why) = self.check_source(connection.source)
        {
            log::warn!("rejected a dashboard: {why}");
            self.disconnect(conn, &why.to_string(), now);
        }
    }

    fn check_source(&self, source: Option<IpAddr>) -> Result<(), SessionError> {
        let source = source.ok_or("the dashboard's address is unknown")?.to_canonical();
        if self.dashboards.networks.contains(source) {
            return Ok(());
        }
        Err(SessionError::UntrustedDashboard(source))
    }
}
