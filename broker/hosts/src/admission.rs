//! Decides on those who come without an operator: agents with a reusable token, and brokers with the cluster's secret.
//!
//! That takes the control plane and the other brokers, so the network loop passes it to a thread. A temporary error
//! closes the connection, and its owner tries again.

use super::certificates::{EnrolmentRequest, claimant};
use super::grant_service::GrantService;
use super::host_service::HostService;
use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::cluster::join_hash;
use strobe_broker_base::cluster::join_request::{JoiningBroker, obstacle_to_joining};
use strobe_broker_base::cluster::join_terms::JoinTerms;
use strobe_broker_base::cluster::secret::{is_reusable, join_token};
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::peers;
use strobe_broker_base::storage::grants::GrantTable;
use strobe_broker_base::storage::registry::{instance_of, unique_instance};
use strobe_broker_base::storage::tokens::TokenHash;
use strobe_broker_base::system::clock::wall_ms;
use strobe_cluster::kinds::copies::{CopyStage, CopyTable};
use strobe_cluster::kinds::grants::{GrantChange, HostGrant, HostRetirement};
use strobe_cluster::kinds::members::{self, MemberChange, MemberStage};
use strobe_cluster::kinds::{hosts, tokens};
use strobe_wire::ids::HostId;
use strobe_wire::message::{Hello, HostInfo};

/// What an agent or a broker asks for when it connects.
#[derive(Debug)]
pub enum AdmissionRequest {
    Enrol(EnrolmentRequest),
    /// Of a host that is new at this broker, or has changed.
    Hello(Hello),
    Join {
        secret: Vec<u8>,
        broker: JoiningBroker,
    },
    /// What joining would mean.
    Terms {
        secret: Vec<u8>,
    },
}

/// What the network loop is to do.
#[derive(Debug)]
pub enum AdmissionOrder {
    Sign(EnrolmentRequest),
    Welcome(Hello),
    /// Go on with the join of a broker that has a single-use token.
    Redeem {
        secret: Vec<u8>,
        broker: JoiningBroker,
    },
    /// Tell a broker its id.
    Joined(u64),
    /// Tell a broker what joining would mean.
    Terms(JoinTerms),
}

/// Requests that were waiting together, and so can share what is slow to find out.
pub struct AdmissionRound<'a> {
    service: &'a GrantService,
    hosts: &'a HostService,
    confirmed: OnceCell<Result<Arc<GrantTable>, String>>,
    caught_up: OnceCell<()>,
    refreshed: OnceCell<()>,
    /// The names that were given out in this round.
    named: BTreeSet<String>,

    fleet: OnceCell<Vec<HostInfo>>,
}

impl<'a> AdmissionRound<'a> {
    /// Begins a round, which has looked nothing up yet.
    pub fn new(service: &'a GrantService, hosts: &'a HostService) -> Self {
        Self {
            service,
            hosts,
            confirmed: OnceCell::new(),
            caught_up: OnceCell::new(),
            refreshed: OnceCell::new(),
            named: BTreeSet::new(),
            fleet: OnceCell::new(),
        }
    }

    /// Decides whether one request is granted.
    pub fn decide(&mut self, request: AdmissionRequest) -> Result<AdmissionOrder, ServiceError> {
        match request {
            AdmissionRequest::Enrol(request) => {
                self.enrol(&request).map(|()| AdmissionOrder::Sign(request))
            }
            AdmissionRequest::Hello(hello) => self.vet(hello).map(AdmissionOrder::Welcome),
            AdmissionRequest::Terms { secret } => self.terms(&secret).map(AdmissionOrder::Terms),
            AdmissionRequest::Join { secret, broker } if is_reusable(&secret) => {
                self.join(&secret, &broker).map(AdmissionOrder::Joined)
            }
            AdmissionRequest::Join { secret, broker } => {
                // Whoever lacks a valid token is told only that, when it is redeemed.
                if self.terms(&secret).is_ok() {
                    self.check_features(&broker)?;
                }
                Ok(AdmissionOrder::Redeem { secret, broker })
            }
        }
    }

    fn enrol(&self, request: &EnrolmentRequest) -> Result<(), ServiceError> {
        let id = request.host;
        if request.role != "agent" || id.0 == 0 {
            return Err(ServiceError::refused(
                "a reusable token is only for agents; use `strobe token create` without --reusable",
            ));
        }

        // A cluster that has just been founded is about to register the token of its secret.
        let table = self.confirmed().map_err(ServiceError::unavailable)?;
        let hash = TokenHash::of(&request.secret).0.to_vec();
        let token = table.tokens.iter().find(|it| it.hash == hash);
        let token = token.ok_or_else(|| {
            ServiceError::unavailable(
                "the token is unknown or has expired; see `strobe token list`",
            )
        })?;
        let before = table.hosts.get(&id);
        let now_ms = wall_ms();
        if let Some(state) = token.obstacle(now_ms, before.is_none()) {
            return Err(ServiceError::refused(format!(
                "the token is {state}; see `strobe token list`"
            )));
        }

        // Ids are no secret, so the token must not yield a certificate of just any host.
        let registry = &self.service.registry;
        let claimant = claimant(request, registry).mark();
        let standing = registry.standing(id);
        let is_taken = match before {
            Some(before) if before.token != hash => true,
            Some(before) if before.claimant == claimant => false,
            // Another key is accepted only once the certificate has expired.
            Some(before) => {
                let seen_ms = self
                    .fleet()
                    .iter()
                    .find(|it| it.hello.host == id.0)
                    .map_or(0, |it| it.last_seen_ms);
                now_ms - seen_ms.max(before.enrolled_ms)
                    < 1000 * self.hosts.certificate_life_s.cast_signed()
            }
            None => {
                standing.expires_s != 0
                    || self.service.plane.read(move |state| hosts::host(state, id))?.is_some()
            }
        };
        if is_taken || standing.refused_s != 0 {
            return Err(ServiceError::refused(format!(
                "host {id} is enrolled already, or was revoked; use a single-use token, or empty the agent's state directory"
            )));
        }

        // An ephemeral host counts as retired until it connects, so one that never does is forgotten too.
        let retirement = token
            .terms
            .ephemeral_ms
            .map(|_| HostRetirement { instance: id.to_string(), at_ms: now_ms });
        let grant = HostGrant {
            token: hash,
            retirement,
            claimant,
            enrolled_ms: now_ms,
            ..HostGrant::default()
        };
        self.service.change(GrantChange::Enrol(grant).command(Some(id)))
    }

    /// Without a quorum it uses what this broker knows, since ingest has to go on.
    fn vet(&mut self, mut hello: Hello) -> Result<Hello, ServiceError> {
        let id = HostId(hello.host);
        let GrantService { registry, plane, .. } = self.service;
        if registry.grants().hosts.contains_key(&id) {
            // The host may have been renamed just before its broker failed, which the last refresh has not seen.
            self.refreshed.get_or_init(|| drop(self.service.refresh()));
        } else {
            self.caught_up.get_or_init(|| {
                plane.try_to_catch_up(CATCH_UP_MAX);
                drop(self.service.refresh());
            });
        }

        if let Some(grant) = registry.grants().hosts.get(&id) {
            // A broker that has just joined, or reaches no other, knows of no namesake.
            let unique = unique_instance(&hello);
            if grant.unique_name == unique {
                return Ok(Hello { instance: unique, ..hello });
            }

            let name = free_name(&hello, grant.enrolled_ms, self.fleet(), wall_ms());
            if name.as_ref() == Some(&unique) {
                plane.propose_without_waiting(GrantChange::Rename(unique).command(Some(id)));
            }
            hello.instance =
                name.filter(|name| self.named.insert(name.clone())).ok_or_else(|| {
                    ServiceError::unavailable(
                        "another host has just used this name; waiting to see whether it is gone",
                    )
                })?;
        }
        Ok(hello)
    }

    fn join(&self, secret: &[u8], broker: &JoiningBroker) -> Result<u64, ServiceError> {
        let (address, disk) = (broker.address.as_str(), broker.disk);
        let plane = &self.service.plane;
        if TokenHash::of(secret) != TokenHash::of(&join_token(&plane.authority()).secret) {
            return Err(ServiceError::refused("the secret is not that of this cluster"));
        }
        self.confirmed().map_err(ServiceError::refused)?;
        self.check_features(broker)?;

        for old in plane.read(members::members)? {
            if old.address != address || old.disk == disk || old.stage() == MemberStage::Left {
                continue;
            }
            if !old.down {
                return Err(ServiceError::refused(format!(
                    "broker {} has the name {address}, and is not down",
                    old.id
                )));
            }

            // Its disk may only be unmounted, and would be shut out for good.
            let id = old.id;
            let copy =
                plane.read(move |state| CopyTable::of(state).broker(id)?.best_copy(|_| true))?;
            if copy.is_some_and(|it| it.stage() < CopyStage::Following) {
                return Err(ServiceError::refused(format!(
                    "the copy of broker {id} is incomplete; if its disk is lost, run `strobe cluster remove {id} --force`"
                )));
            }
            log::warn!(
                "{address} is back with an empty disk: removing broker {id}; see `strobe cluster copies` for its data"
            );
            plane.propose_to_cluster(MemberChange::remove(old.id))?;
        }
        plane.propose_to_cluster(MemberChange::add(address, disk))
    }

    fn check_features(&self, broker: &JoiningBroker) -> Result<(), ServiceError> {
        let features = broker.features.clone();
        match self.service.plane.read(move |state| obstacle_to_joining(state, &features))? {
            Some(why) => Err(ServiceError::refused(why)),
            None => Ok(()),
        }
    }

    /// It needs no quorum, so that a restored broker can tell what is left of its old cluster.
    fn terms(&self, secret: &[u8]) -> Result<JoinTerms, ServiceError> {
        let plane = &self.service.plane;
        plane.try_to_catch_up(CATCH_UP_MAX);

        let hash = join_hash(secret);
        let token = plane.read(move |state| tokens::token(state, hash))?;
        let is_valid = token.is_some_and(|token| {
            !token.revoked && token.used_ms == 0 && wall_ms() < token.expires_ms
        });
        if !is_valid
            && TokenHash::of(secret) != TokenHash::of(&join_token(&plane.authority()).secret)
        {
            return Err(ServiceError::refused("the token is unknown, used or expired"));
        }

        let report = plane.report()?;
        let cluster = format!("{:032x}", report.cluster);
        Ok(JoinTerms { cluster, has_leader: report.leader.is_some(), ..plane.read(JoinTerms::of)? })
    }

    fn confirmed(&self) -> Result<&Arc<GrantTable>, &String> {
        self.confirmed.get_or_init(|| self.service.current().map_err(|why| why.message)).as_ref()
    }

    fn fleet(&self) -> &[HostInfo] {
        self.fleet.get_or_init(|| {
            peers::newest(self.hosts.registered().into_iter().chain(self.hosts.at_peers()))
        })
    }
}

/// Returns the `instance` that the host gets, or `None` while its namesake may be the same machine, set up anew.
fn free_name(hello: &Hello, enrolled_ms: i64, fleet: &[HostInfo], now_ms: i64) -> Option<String> {
    if let Some(own) = fleet.iter().find(|it| it.hello.host == hello.host)
        && instance_of(hello, &own.hello.instance) == own.hello.instance
        && (own.hello.instance != hello.instance || is_live(own, now_ms))
    {
        return Some(own.hello.instance.clone());
    }
    let mut holders = fleet
        .iter()
        .filter(|it| it.hello.instance == hello.instance && is_live(it, now_ms))
        .peekable();
    if holders.peek().is_none() {
        return Some(hello.instance.clone());
    }
    let keeps_sending = |it: &HostInfo| {
        let due_ms = it.last_seen_ms.saturating_add_unsigned(it.hello.interval_ms);
        it.connected
            && it.last_seen_ms > enrolled_ms + CLOCKS_APART_MS
            && now_ms - CLOCKS_APART_MS <= due_ms
    };
    holders.any(keeps_sending).then(|| unique_instance(hello))
}

/// A host between two connections counts too.
pub fn is_live(info: &HostInfo, now_ms: i64) -> bool {
    info.connected || now_ms - info.last_seen_ms < LIVE_MS
}

/// Well below the time that an agent waits for its welcome.
const CATCH_UP_MAX: Duration = Duration::from_secs(1);
const LIVE_MS: i64 = 30_000;
const CLOCKS_APART_MS: i64 = 2_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_free_only_once_its_holder_is_gone() {
        let hello = |host, name: &str| Hello { host, instance: name.into(), ..Hello::default() };
        let seen = |host, name, last_seen_ms| HostInfo {
            hello: hello(host, name),
            last_seen_ms,
            connected: last_seen_ms > 80_000,
            ..HostInfo::default()
        };
        let name = |fleet: &[HostInfo]| free_name(&hello(7, "web"), 90_000, fleet, 100_000);
        let apart = "web~000000000007";

        assert_eq!(name(&[seen(1, "web", 60_000)]).unwrap(), "web");
        assert_eq!(name(&[seen(1, "web", 89_000)]), None);
        assert_eq!(name(&[seen(1, "web", 95_000)]), None);
        assert_eq!(name(&[seen(1, "web", 99_000)]).unwrap(), apart);
        assert_eq!(name(&[seen(1, "web", 99_000), seen(7, "other", 0)]).unwrap(), apart);
        assert_eq!(name(&[seen(7, apart, 0)]).unwrap(), apart);
    }
}
