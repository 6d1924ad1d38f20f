//! Finds OpenTelemetry's points that have the series and time of an earlier one, and another value.
//!
//! One broker checks all points of a `job` and `instance`, wherever they arrive. If it does not answer, the receiver
//! checks them itself. A request has a series and an entry for each point, and its response the entries that have
//! collided, all as 8 bytes each.

use super::series_owners::SeriesOwners;
use crate::peers::PeerClient;
use crate::system::clock::{elapsed_ms, monotonic};
use std::collections::BTreeMap;
use std::sync::LazyLock;
use strobe_formats::otlp_metrics::{LastPoints, PointClaim};
use strobe_wire::ids::HostId;
use strobe_wire::limits::MESSAGE_BYTES_MAX;
use strobe_wire::message::ApiResponse;

/// The last points that this broker has checked, and the way to those of the others.
#[derive(Debug)]
pub(super) struct PointClaims {
    peers: PeerClient,
    last_points: LazyLock<LastPoints>,
}

impl PointClaims {
    pub(super) fn new(peers: PeerClient) -> Self {
        Self { peers, last_points: LazyLock::new(|| LastPoints::new(SERIES_MAX)) }
    }

    /// Returns the entries of the claims that collide, in ascending order.
    pub(super) fn find_collided(&self, claims: &[PointClaim], owners: &SeriesOwners) -> Vec<u64> {
        let map = owners.shared_map();
        let mut collided = Vec::new();
        let mut parts: BTreeMap<u64, Vec<PointClaim>> = BTreeMap::new();
        for &claim in claims {
            let other = map.as_ref().and_then(|map| {
                let broker = map.owner(HostId(claim.source.into()))?.broker;
                (broker != map.me).then_some(broker)
            });
            match other.map(|broker| parts.entry(broker).or_default()) {
                Some(part) if part.len() < FORWARDED_MAX => part.push(claim),
                _ => collided.extend(self.check_here(claim)),
            }
        }

        let asked_at = monotonic();
        let bodies = parts.iter().map(|(broker, part)| {
            (*broker, encode(part.iter().flat_map(|claim| [claim.series, claim.entry])))
        });
        let mut answers = self.peers.ask_each(
            PEER_POINTS_PATH,
            bodies,
            || {},
            |_| elapsed_ms(asked_at) < WAIT_MS,
        );
        for (broker, part) in parts {
            match answers.remove(&broker).flatten() {
                Some(ApiResponse { status: 200, body, .. }) => collided.extend(decode(&body)),
                _ => collided.extend(part.into_iter().filter_map(|claim| self.check_here(claim))),
            }
        }

        collided.sort_unstable();
        collided
    }

    /// Checks the claims in another broker's request, and returns the body of the response.
    pub(super) fn answer(&self, request: &[u8]) -> Vec<u8> {
        let words: Vec<u64> = decode(request).collect();
        let claims = words.as_chunks().0.iter();
        encode(claims.filter_map(|&[series, entry]| {
            self.check_here(PointClaim { source: 0, series, entry })
        }))
    }

    /// Returns the claim's entry if it collides.
    fn check_here(&self, claim: PointClaim) -> Option<u64> {
        (!self.last_points.claim(claim)).then_some(claim.entry)
    }
}

fn encode(words: impl Iterator<Item = u64>) -> Vec<u8> {
    words.flat_map(u64::to_le_bytes).collect()
}

fn decode(bytes: &[u8]) -> impl Iterator<Item = u64> {
    bytes.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word))
}

pub(crate) const PEER_POINTS_PATH: &str = "/peer/v1/points";
const SERIES_MAX: usize = 1 << 18;
/// As many as fill half a message.
const FORWARDED_MAX: usize = MESSAGE_BYTES_MAX / 2 / (2 * size_of::<u64>());
const WAIT_MS: u64 = 2_000;
