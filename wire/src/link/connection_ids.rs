//! A broker's connection ids: six random bytes, and two by which it recognizes them after a restart.
//!
//! quinn-proto's own generator has three random bytes, and the id in a Retry packet is not checked against those
//! in use. Of 5,000 hosts that dial at once, about five would get the id of another connection and time out.

use quinn_proto::{ConnectionId, ConnectionIdGenerator, HashedConnectionIdGenerator, InvalidCid};
use ring::hmac;
use std::time::Duration;

pub(super) struct BrokerConnectionIds {
    key: hmac::Key,
}

impl BrokerConnectionIds {
    pub(super) fn new(key: &[u8; 32]) -> Self {
        Self { key: hmac::Key::new(hmac::HMAC_SHA256, key) }
    }

    fn sign(&self, random: &[u8]) -> ConnectionId {
        let tag = hmac::sign(&self.key, random);
        let mut id = [0; ID_BYTES];
        id.iter_mut().zip(random.iter().chain(tag.as_ref())).for_each(|(to, from)| *to = *from);
        ConnectionId::new(&id)
    }
}

impl ConnectionIdGenerator for BrokerConnectionIds {
    fn generate_cid(&mut self) -> ConnectionId {
        let mut random = [0; RANDOM_BYTES];
        getrandom::fill(&mut random).expect("TLS has drawn from the same source");
        self.sign(&random)
    }

    fn validate(&self, id: &ConnectionId) -> Result<(), InvalidCid> {
        let random = id.get(..RANDOM_BYTES).ok_or(InvalidCid)?;
        if self.sign(random) == *id { Ok(()) } else { Err(InvalidCid) }
    }

    fn cid_len(&self) -> usize {
        ID_BYTES
    }

    fn cid_lifetime(&self) -> Option<Duration> {
        None
    }
}

/// Returns quinn-proto's generator, which is enough for a client's few connections.
pub(super) fn quinn_id_generator(key: &[u8; 32]) -> HashedConnectionIdGenerator {
    let [a, b, c, d, e, f, g, h, ..] = *key;
    HashedConnectionIdGenerator::from_key(u64::from_le_bytes([a, b, c, d, e, f, g, h]))
}

/// A short header does not state the length, so it has to be the same in all versions.
const ID_BYTES: usize = 8;
const RANDOM_BYTES: usize = 6;

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    /// With three random bytes, 75 of these would be repeats.
    #[test]
    fn the_ids_of_ten_thousand_hosts_differ() {
        let mut ids = BrokerConnectionIds::new(&[1; 32]);
        let drawn: HashSet<ConnectionId> = (0..50_000).map(|_| ids.generate_cid()).collect();
        assert!(49_999 <= drawn.len(), "{}", drawn.len());
    }

    #[test]
    fn only_the_ids_of_the_same_broker_are_recognized_after_a_restart() {
        let restarted = BrokerConnectionIds::new(&[1; 32]);
        let recognized = |ids: &mut dyn ConnectionIdGenerator| {
            (0..100).filter(|_| restarted.validate(&ids.generate_cid()).is_ok()).count()
        };

        assert_eq!(recognized(&mut BrokerConnectionIds::new(&[1; 32])), 100);
        assert!(recognized(&mut BrokerConnectionIds::new(&[2; 32])) <= 2);
    }
}
