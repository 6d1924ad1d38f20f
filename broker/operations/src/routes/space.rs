//! `strobe store space`: which metrics and which services' logs take the disk.

use crate::OperationServices;
use crate::health_service::HealthService;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use strobe_broker_base::http::body::{Json, QueryString};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::peers::LIST_TIMEOUT_MS;
use strobe_broker_base::system::clock::with_deadline;
use strobe_store::NamedBytes;

#[derive(Deserialize, JsonSchema)]
pub(super) struct SpaceQuery {
    /// The length of each list, up to 10000. Default: 10.
    limit: Option<usize>,
}

/// What takes the space of the sealed files, on all brokers together. Copies do not count.
#[derive(Serialize, Deserialize, JsonSchema)]
pub(super) struct StoredSpace {
    /// With their rollups. One of less than about a thousandth of the total may be missing.
    metrics: SpaceList,
    /// By `service_name`. The empty name stands for services that are too small to be listed.
    log_services: SpaceList,
    /// Why the figures may be too low.
    warnings: Vec<String>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
struct SpaceList {
    total_bytes: u64,
    /// Estimates, the largest first.
    largest: Vec<NamedSpace>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
struct NamedSpace {
    name: String,
    bytes: u64,
}

pub(super) fn show(
    call: &ServiceCall<'_, OperationServices>,
    QueryString(query): QueryString<SpaceQuery>,
) -> Result<Json<StoredSpace>, ServiceError> {
    let limit @ 1..=LISTED_MAX = query.limit.unwrap_or(10) else {
        return Err(ServiceError::invalid("limit must be a number from 1 to 10000"));
    };
    let health = &call.services.health;
    let mut silent = health.peers.members();
    let answers =
        with_deadline(LIST_TIMEOUT_MS, |it| health.peers.ask_all(PEER_SPACE_PATH, &[], it));

    let mut space = own_space(health);
    for answer in answers {
        if let Ok(other) = serde_json::from_slice::<StoredSpace>(&answer.body) {
            silent.remove(&answer.broker);
            space.metrics.add(other.metrics);
            space.log_services.add(other.log_services);
        }
    }
    space.metrics.largest.truncate(limit);
    space.log_services.largest.truncate(limit);
    space
        .warnings
        .extend(silent.keys().map(|id| format!("broker {id} did not answer, and is left out")));
    Ok(Json(space))
}

#[expect(clippy::unnecessary_wraps, reason = "the signature of a handler")]
pub(super) fn of_peer(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<Json<StoredSpace>, ServiceError> {
    Ok(Json(own_space(&call.services.health)))
}

fn own_space(health: &HealthService) -> StoredSpace {
    let logs = health.log_store.stats();
    StoredSpace {
        metrics: SpaceList::new(health.store.counts().segment_bytes, health.store.metric_bytes()),
        log_services: SpaceList::new(logs.bytes - logs.wal_bytes, health.log_store.service_bytes()),
        warnings: Vec::new(),
    }
}

impl SpaceList {
    fn new(total_bytes: u64, ranked: Vec<NamedBytes>) -> Self {
        let largest =
            ranked.into_iter().map(|NamedBytes { name, bytes }| NamedSpace { name, bytes });
        Self { total_bytes, largest: largest.take(LISTED_MAX).collect() }
    }

    fn add(&mut self, other: Self) {
        let mut sizes = BTreeMap::<String, u64>::new();
        for NamedSpace { name, bytes } in self.largest.drain(..).chain(other.largest) {
            *sizes.entry(name).or_default() += bytes;
        }
        *self = Self::new(
            self.total_bytes + other.total_bytes,
            NamedBytes::ranked(sizes.into_iter().map(|(name, bytes)| NamedBytes { name, bytes })),
        );
    }
}

pub(super) const PEER_SPACE_PATH: &str = "/peer/v1/space";
const LISTED_MAX: usize = 10_000;
