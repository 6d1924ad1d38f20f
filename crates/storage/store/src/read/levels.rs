//! From when raw samples and minutes are complete in all the stores that a query reads.

use super::peer_parts::PeerParts;
use crate::compact::horizon::RetentionHorizon;
use crate::{Store, TimeRange, WholeFrom};
use std::sync::Arc;

impl Store {
    /// Returns from when each level is complete for a query of `range`, here and in Redis.
    ///
    /// Once the `peers` have answered, it also considers what they have said of their levels, and the stores in Redis
    /// that none of them has answered for.
    #[must_use]
    pub fn levels_from(&self, range: TimeRange, peers: Option<&PeerParts>) -> WholeFrom {
        let readers = match peers {
            Some(peers) => self.other_readers(Arc::new(peers.answered())),
            None => self.expected_readers(),
        };
        let stated = peers.map_or(RetentionHorizon::NONE, PeerParts::horizon);
        let RetentionHorizon { raw_ms, minutes_ms } = self
            .held_horizon(&readers)
            .latest(self.foreign_horizon(&readers, range))
            .latest(stated);
        WholeFrom { raw_ms, minutes_ms }
    }
}
