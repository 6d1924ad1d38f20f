//! Released names of methods, each of which calls the method by its present name.

use crate::link::{ConnId, QuicLink};
use crate::message::Hello;
use std::time::Duration;

impl QuicLink {
    /// Calls [`Self::delay_acks`].
    #[deprecated = "use `delay_acks`"]
    pub fn be_patient(&mut self, conn: ConnId, most: Duration) {
        self.delay_acks(conn, most);
    }
}

impl Hello {
    /// Calls [`Self::ack_delay_max`].
    #[deprecated = "use `ack_delay_max`"]
    pub fn patience(&self) -> Option<Duration> {
        self.ack_delay_max()
    }
}
