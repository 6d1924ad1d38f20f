//! Who answers for the members that are down, and which data nobody can answer for.
//!
//! A query keeps one [`DataLocations`] from its start to its end, so exactly one broker answers for each member. Only
//! for a member that stops just then may it turn to a copy that came into use later.

use super::protocol::{LOG_QUERY_PATH, PATH};
use crate::system::threads::lock;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use strobe_cluster::kinds::copies::LostRange;
use strobe_store::{NamedBroker, Note, TimeRange};
use strobe_wire::message::ApiRequest;
use strobe_wire::utc::rfc3339;

/// Which copies answer for members that are down or removed, and what data is lost.
#[derive(Clone, Debug, Default)]
pub struct DataLocations {
    /// Whether they come from a state in which this broker is a member. An earlier one may lack a removed broker's copy.
    pub is_since_join: bool,
    /// Whether copies have no samples, because those are in Redis.
    pub has_only_logs: bool,
    /// By the broker that is down, or removed and not yet recovered.
    pub stand_ins: BTreeMap<u64, StandInRoute>,
    /// The members whose departure would be a removal. The list of members may show it before `recovering` does.
    pub staying: Vec<u64>,
    /// The brokers whose data is being recovered, and has no stand-in.
    pub recovering: Vec<u64>,
    pub losses: Vec<LostRange>,
    /// The members that have a copy which could answer for them.
    pub copied: Vec<u64>,
    /// The later routes that queries with these locations have turned to. They are kept for the warnings.
    pub late_routes: Arc<Mutex<BTreeMap<u64, StandInRoute>>>,
}

/// The copy that answers for a member, and the broker that holds it.
#[derive(Clone, Copy, Debug)]
pub struct StandInRoute {
    pub holder: u64,
    pub copy: u64,
    /// Whether the copy has all that the member has acknowledged.
    pub is_exact: bool,
    /// Whether it has all up to its last contact with the member.
    pub is_whole: bool,
}

/// A request for a copy that this broker holds itself.
#[derive(Debug)]
pub struct LocalRequest {
    pub ticket: u64,
    pub request: ApiRequest,
}

impl DataLocations {
    pub(super) fn is_empty(&self) -> bool {
        self.stand_ins.is_empty()
            && self.staying.is_empty()
            && self.recovering.is_empty()
            && self.losses.is_empty()
    }

    /// Returns whether a copy can answer the requests to this path.
    pub(super) fn can_answer(&self, path: &str) -> bool {
        path == LOG_QUERY_PATH || path == PATH && !self.has_only_logs
    }

    /// Returns the same without the gaps that are only a lost broker's last second, once its failover has settled.
    pub(super) fn for_rules(&self, has_settled: impl Fn(u64) -> bool) -> Self {
        let mut locations = Self { late_routes: Arc::default(), ..self.clone() };
        for (origin, route) in &mut locations.stand_ins {
            route.is_exact |= route.is_whole && has_settled(*origin);
        }
        locations.losses.retain(|loss| loss.start_ms.is_none());
        locations
    }

    /// Returns what every answer has to say. `members` has the addresses of the other members.
    pub(super) fn warnings(
        &self,
        members: &BTreeMap<u64, String>,
        failed: &BTreeSet<u64>,
    ) -> Vec<Note> {
        let removed =
            self.staying.iter().filter(|id| !members.contains_key(id)).chain(&self.recovering);
        let removed = removed.map(|id| {
            format!("the data of broker {id} is being recovered, and may be missing").into()
        });

        let mut routes = lock(&self.late_routes).clone();
        routes.extend(&self.stand_ins);
        let inexact = routes.iter().filter(|(id, route)| !route.is_exact && !failed.contains(id)).filter_map(|(id, route)| {
            let broker = NamedBroker { id: *id, address: members.get(id)?.clone() };
let why = format!("is not connected: its copy on broker {} answers, and may lack what it stored last", route.holder);
Some(Note::BrokerMissing { broker, why })
        });
        removed.chain(inexact).collect()
    }

    /// Returns a warning for each loss within a range.
    pub fn losses_in(&self, range: TimeRange) -> impl Iterator<Item = String> {
        let within = self
            .losses
            .iter()
            .filter(move |it| it.start_ms <= Some(range.end_ms) && it.end_ms >= range.start_ms);
        within.map(describe_loss)
    }

    /// Turns a phrase about the answerer into one that follows the member's name.
    pub fn explain(&self, path: &str, member: u64, why: &str) -> String {
        match self.stand_ins.get(&member).filter(|_| self.can_answer(path)) {
            Some(route) => {
                format!("is not connected, and its copy on broker {} {why}", route.holder)
            }
            None => why.to_owned(),
        }
    }
}

/// Returns the warning for a range of lost data.
pub fn describe_loss(loss: &LostRange) -> String {
    if loss.is_awaited {
        let LostRange { origin, end_ms, .. } = loss;
        return format!(
            "data up to {} is missing: broker {origin} has not been restored",
            rfc3339(*end_ms)
        );
    }
    let from = loss.start_ms.map(|ms| format!("from {} ", rfc3339(ms))).unwrap_or_default();
    format!(
        "data {from}up to {} may have been lost with broker {}",
        rfc3339(loss.end_ms),
        loss.origin
    )
}
