//! Finds OpenTelemetry's points that have the series and time of an earlier one, and another value.
//!
//! One broker checks all points of a `job` and `instance`, wherever they arrive. If it does not answer, the receiver
//! checks them itself. A request has a series and an entry for each point, and its response the entries that have
//! collided, all as 8 bytes each.
//!
//! Start times are checked in the same way, to find series that several processes write. A request has a series, a start
//! and a time for each point. The response has the index of each point that shows two processes, and the later start.
//! Around a restart they cannot be checked. Senders are then told to retry, but only for a few seconds, since ingest must
//! not depend on other brokers.

use super::series_owners::SeriesOwners;
use std::collections::BTreeMap;
use std::sync::{LazyLock, Mutex};
use std::time::Instant;
use strobe_broker_base::peers::PeerClient;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_broker_base::system::threads::lock;
use strobe_cluster::kinds::mixed_series::MixedPeriod;
use strobe_formats::otlp_metrics::{LastPoints, LastStarts, PointClaim, PointStart};
use strobe_promql::LabelScope;
use strobe_wire::ids::HostId;
use strobe_wire::limits::MESSAGE_BYTES_MAX;
use strobe_wire::message::ApiResponse;
use xxhash_rust::xxh3::xxh3_64;

/// The last points that this broker has checked, and the way to those of the others.
#[derive(Debug)]
pub(super) struct PointClaims {
    peers: PeerClient,
    last_points: LazyLock<LastPoints>,
    last_starts: LazyLock<LastStarts>,
    /// Since when each obstacle has been met without a break.
    obstacles: Mutex<BTreeMap<CheckObstacle, Instant>>,
}

/// What keeps start times from being checked.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum CheckObstacle {
    /// The owners of shards, or the versions of the members, are not known.
    UnknownCluster,
    SilentBroker(u64),
}

/// What the start times of a request show.
pub(super) struct StartFindings {
    /// The periods with several processes at once, one for each `job` and `instance`.
    pub(super) mixed: Vec<MixedPeriod>,
    /// A broker that should have checked some of them, and may be back soon.
    pub(super) awaited_broker: Option<u64>,
}

/// A point, and the `job` and `instance` that it belongs to.
struct SourcedStart<'a> {
    source: &'a [String; 2],
    point: PointStart,
}

impl PointClaims {
    pub(super) fn new(peers: PeerClient) -> Self {
        Self {
            peers,
            last_points: LazyLock::new(|| LastPoints::new(SERIES_MAX)),
            last_starts: LazyLock::new(|| LastStarts::new(STARTS_MAX)),
            obstacles: Mutex::default(),
        }
    }

    /// Notes whether an obstacle is present. Returns whether it is so recent that senders should retry.
    pub(super) fn is_worth_retrying(&self, obstacle: CheckObstacle, is_present: bool) -> bool {
        let mut obstacles = lock(&self.obstacles);
        if !is_present {
            obstacles.remove(&obstacle);
            return false;
        }
        elapsed_ms(*obstacles.entry(obstacle).or_insert_with(monotonic)) < RETRY_MS_MAX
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

    /// Has each start time checked by the broker that knows its job.
    pub(super) fn find_mixed(
        &self,
        starts: &BTreeMap<[String; 2], Vec<PointStart>>,
        owners: &SeriesOwners,
        scope: &LabelScope,
    ) -> StartFindings {
        let map = owners.shared_map();
        let mut parts: BTreeMap<Option<u64>, Vec<SourcedStart<'_>>> = BTreeMap::new();
        for (source, points) in starts {
            let other = map.as_ref().and_then(|map| {
                let broker = map.owner(HostId(xxh3_64(source[0].as_bytes()).into()))?.broker;
                (broker != map.me).then_some(broker)
            });
            let points = points.iter().take(STARTS_PER_SOURCE_MAX);
            let part = parts.entry(other).or_default();
            part.extend(points.map(|&point| SourcedStart { source, point }));
            part.truncate(FORWARDED_MAX);
        }

        let body_of = |part: &[SourcedStart<'_>]| {
            encode(part.iter().flat_map(|SourcedStart { point, .. }| {
                [point.series, point.start_ns, point.time_ns]
            }))
        };
        let asked_at = monotonic();
        let bodies = parts.iter().filter_map(|(broker, part)| Some(((*broker)?, body_of(part))));
        let mut answers = self.peers.ask_each(
            PEER_STARTS_PATH,
            bodies,
            || {},
            |_| elapsed_ms(asked_at) < WAIT_MS,
        );

        let mut periods = BTreeMap::new();
        let mut awaited_broker = None;
        for (broker, part) in &parts {
            let response = broker.and_then(|broker| answers.remove(&broker).flatten());
            if let Some(broker) = *broker
                && self.is_worth_retrying(CheckObstacle::SilentBroker(broker), response.is_none())
            {
                awaited_broker = Some(broker);
                continue;
            }
            let answer = match response {
                Some(ApiResponse { status: 200, body, .. }) => body,
                _ => self.answer_starts(&body_of(part)),
            };
            let words: Vec<u64> = decode(&answer).collect();
            for &[index, second_start_ns] in words.as_chunks().0 {
                let Some(found) = usize::try_from(index).ok().and_then(|index| part.get(index))
                else {
                    continue;
                };
                periods.entry(found.source).or_insert_with(|| found.period(second_start_ns, scope));
            }
        }
        StartFindings { mixed: periods.into_values().collect(), awaited_broker }
    }

    /// Checks the start times in a request, and returns the body of the response.
    pub(super) fn answer_starts(&self, request: &[u8]) -> Vec<u8> {
        let words: Vec<u64> = decode(request).collect();
        let found =
            (0..).zip(words.as_chunks().0).filter_map(|(index, &[series, start_ns, time_ns])| {
                Some([index, self.last_starts.note(PointStart { series, start_ns, time_ns })?])
            });
        encode(found.flatten())
    }

    /// Returns the claim's entry if it collides.
    fn check_here(&self, claim: PointClaim) -> Option<u64> {
        (!self.last_points.claim(claim)).then_some(claim.entry)
    }
}

impl SourcedStart<'_> {
    fn period(&self, second_start_ns: u64, scope: &LabelScope) -> MixedPeriod {
        let [job, instance] = self.source.clone();
        let [start_ms, to_ms] =
            [second_start_ns, self.point.time_ns].map(|ns| (ns / 1_000_000).cast_signed());
        // A process may have run for long before it wrote to this series, or to Strobe at all.
        let from_ms = start_ms.clamp(to_ms - EXPORT_INTERVAL_MS_MAX, to_ms);
        MixedPeriod { scope: scope.as_str().to_owned(), job, instance, from_ms, to_ms }
    }
}

fn encode(words: impl Iterator<Item = u64>) -> Vec<u8> {
    words.flat_map(u64::to_le_bytes).collect()
}

fn decode(bytes: &[u8]) -> impl Iterator<Item = u64> {
    bytes.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word))
}

/// The route that finds collisions among OpenTelemetry's points.
pub const PEER_POINTS_PATH: &str = "/peer/v1/points";
/// The route that finds points whose series has another process.
pub const PEER_STARTS_PATH: &str = "/peer/v1/starts";
const SERIES_MAX: usize = 1 << 18;
const STARTS_MAX: usize = 1 << 16;
/// One shared series shows that a job is mixed, so a large export is checked only in part.
const STARTS_PER_SOURCE_MAX: usize = 4096;
/// Longer than the usual intervals between exports.
pub(super) const EXPORT_INTERVAL_MS_MAX: i64 = 20 * 60_000;
/// As many as fill half a message.
const FORWARDED_MAX: usize = MESSAGE_BYTES_MAX / 2 / (2 * size_of::<u64>());
const WAIT_MS: u64 = 2_000;
/// OpenTelemetry's SDKs retry an export for 10 s.
const RETRY_MS_MAX: u64 = 8_000;
