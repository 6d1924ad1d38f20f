//! Accepts one replica of each Prometheus HA pair at a time, and removes the label that names it.
//!
//! A *pair* is an account, a tenant and a value of the cluster label. The replicated state says which replica is elected. Each
//! broker knows only when it last accepted that one itself, so before a switch it asks the others. The new replica's
//! samples count from the old one's last on: where they overlap, counters would appear to reset.

pub mod keys;

use super::remote_write::DecodedSeries;
use super::write_origin::WriteOrigin;
use super::write_outcome::WriteOutcome;
use keys::HaSettings;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use strobe_broker_base::cluster::feature_gate::FeatureGate;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::PeerClient;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;
use strobe_cluster::kinds::replicas::{ElectedReplica, PAIRS_MAX};
use strobe_formats::remote_write::builder::MessageBuilder;
use strobe_formats::remote_write::histograms;
use strobe_formats::remote_write::visit_raw_series;
use strobe_formats::remote_write::{TimeBounds, WriteTally};
use strobe_promql::LabelScope;

/// What this broker knows of the pairs.
#[derive(Debug)]
pub struct HaPairs {
    settings: HaSettings,
    plane: Arc<PlaneHandle>,
    gate: Arc<FeatureGate>,
    peers: PeerClient,
    /// When it is full, the pair that was read longest ago is forgotten.
    known: Mutex<BTreeMap<Vec<u8>, KnownPair>>,
    /// Without a quorum an election takes seconds, and must not occupy all workers.
    electing: Mutex<()>,
    /// Relaxed: it guards no other data.
    pub dropped_samples: AtomicU64,
}

#[derive(Clone, Debug)]
struct KnownPair {
    elected: ElectedReplica,
    read_at: Instant,
    /// When the elected replica last wrote to any broker, as far as is known. At first, when it was learned of.
    active_at: Instant,
    /// When it last wrote to this broker, and its newest sample.
    accepted: Option<(Instant, i64)>,
}

/// What one broker has accepted of a pair.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct PairActivity {
    silent_ms: u64,
    newest_ms: i64,
}

/// One replica's series in a message.
#[derive(Default)]
struct ReplicaPart {
    /// Whether any of its samples can be stored. A replica with a wrong clock must not shut out the other.
    is_candidate: bool,
    /// Samples after this time are kept. `None` for a replica that is not elected.
    after_ms: Option<i64>,
    newest_ms: i64,
}

impl HaPairs {
    pub(super) fn new(parts: &BrokerParts) -> Option<Self> {
        Some(Self {
            settings: HaSettings::of(&parts.config.settings)
                .expect("`config::parse` has checked them")?,
            plane: Arc::clone(&parts.plane),
            gate: Arc::clone(&parts.gate),
            peers: parts.peers.clone(),
            known: Mutex::default(),
            electing: Mutex::default(),
            dropped_samples: AtomicU64::new(0),
        })
    }

    /// Returns what is to be stored of a message, or else the response. Series without both labels stay as they are.
    pub(super) fn filter(
        &self,
        message: Vec<u8>,
        origin: &mut WriteOrigin,
        times: TimeBounds,
    ) -> Result<Vec<u8>, WriteOutcome> {
        let mut parts = self.list_replicas(&message, &origin.scope, times)?;
        if parts.is_empty() {
            return Ok(message);
        }

        // The replicas count as one sender.
        origin.address = None;
        let sender = match &origin.tenant {
            Some(tenant) => format!("{} of {tenant}", origin.sender.name()),
            None => origin.sender.name().to_owned(),
        };
        let pair_of = |cluster: &[u8]| [sender.as_bytes(), b"\n", cluster].concat();
        for ([cluster, replica], part) in &mut parts {
            // Its series go on, so that the sender is told what is wrong with them.
            if !part.is_candidate {
                part.after_ms = Some(i64::MIN);
                continue;
            }
            let elected = self.elect(&pair_of(cluster), replica);
            let elected = elected.map_err(|why| {
                WriteOutcome::Failed(format!("cannot elect an HA replica: {}", why.message))
            })?;
            part.after_ms =
                (elected.replica == *replica).then(|| elected.after_ms.unwrap_or(i64::MIN));
        }

        let mut kept = Vec::with_capacity(message.len());
        let mut buffer = Vec::new();
        let mut dropped = 0;
        let rewritten = visit_raw_series(&message, |series| {
            let Some(part) = parts.get_mut(&series.values(self.label_names())?) else {
                series.put(&mut kept);
                return Ok(());
            };
            let is_kept = |time_ms: i64| {
                let is_kept = part.after_ms.is_some_and(|after_ms| time_ms > after_ms);
                dropped += u64::from(!is_kept);
                part.newest_ms = part.newest_ms.max(time_ms);
                is_kept
            };
            let stripped = series.without(&self.settings.replica_label, is_kept, &mut buffer)?;
            if part.after_ms.is_some() {
                stripped.put(&mut kept);
            }
            Ok(())
        });
        rewritten.map_err(WriteOutcome::malformed)?;

        self.dropped_samples.fetch_add(dropped, Ordering::Relaxed);
        for ([cluster, _], part) in
            parts.iter().filter(|(_, part)| part.is_candidate && part.after_ms.is_some())
        {
            self.update(&pair_of(cluster), |known| {
                known.active_at = monotonic();
                known.accepted = Some((
                    known.active_at,
                    known.accepted.map_or(0, |it| it.1).max(part.newest_ms.min(wall_ms())),
                ));
            });
        }
        if kept.is_empty() { Err(WriteOutcome::Superseded) } else { Ok(kept) }
    }

    pub(super) fn activity(&self, pair: &[u8]) -> Option<PairActivity> {
        let (at, newest_ms) = lock(&self.known).get(pair)?.accepted?;
        Some(PairActivity { silent_ms: elapsed_ms(at), newest_ms })
    }

    /// Returns an entry for each cluster and replica in a message.
    fn list_replicas<'m>(
        &self,
        message: &'m [u8],
        scope: &LabelScope,
        times: TimeBounds,
    ) -> Result<BTreeMap<[&'m [u8]; 2], ReplicaPart>, WriteOutcome> {
        let mut parts = BTreeMap::new();
        let mut tally = WriteTally::new(times);
        let listed = visit_raw_series(message, |series| {
            let values = series.values(self.label_names())?;
            if parts.len() <= REPLICAS_MAX
                && values.iter().all(|value| (1..=VALUE_BYTES_MAX).contains(&value.len()))
            {
                let part: &mut ReplicaPart = parts.entry(values).or_default();
                if !part.is_candidate {
                    let mut buffer = Vec::new();
                    let mut decoded = DecodedSeries::new();
                    let series =
                        series.without(&self.settings.replica_label, |_| true, &mut buffer)?;
                    decoded.add(series, &mut tally)?;
                    if series.has_histograms() {
                        let mut expanded =
                            MessageBuilder::new(super::remote_write::expanded_bytes_max());
                        histograms::expand(series, &mut expanded, &mut tally)?;
                        for message in expanded.finish().iter().take(1) {
                            drop(visit_raw_series(message, |it| {
                                decoded.add(it, &mut tally).map(drop)
                            }));
                        }
                    }
                    part.is_candidate = decoded.series.iter().any(|it| {
                        !it.samples.is_empty() && scope.allows(|name| it.labels.value(name))
                    });
                }
            }
            Ok(())
        });
        listed.map_err(WriteOutcome::malformed)?;
        if parts.len() > REPLICAS_MAX {
            let label = &self.settings.cluster_label;
            let why = format!(
                "more than {REPLICAS_MAX} HA replicas in one request; if targets have a label {label:?} of their own, change broker.ha_cluster_label"
            );
            return Err(WriteOutcome::malformed(why));
        }
        Ok(parts)
    }

    /// Returns the pair's replica, after electing this one if there is none or it is silent.
    fn elect(&self, pair: &[u8], replica: &[u8]) -> Result<ElectedReplica, ServiceError> {
        let known = self.recall(pair)?;
        let is_settled = |known: &&KnownPair| {
            known.elected.replica == replica
                || elapsed_ms(known.active_at) < self.settings.failover_ms
        };
        if let Some(known) = known.as_ref().filter(is_settled) {
            return Ok(known.elected.clone());
        }

        let _turn = self.electing.try_lock().map_err(|_| {
            ServiceError::unavailable("another election is in progress; retry later")
        })?;
        let mut new = ElectedReplica {
            pair: pair.into(),
            replica: replica.into(),
            term: 1,
            after_ms: None,
            elected_ms: wall_ms(),
        };
        if let Some(known) = known {
            let Some(last_ms) = self.last_sample_if_silent(pair) else { return Ok(known.elected) };
            new.term = known.elected.term + 1;
            new.after_ms = known.elected.after_ms.max(Some(last_ms));
        }

        // Whatever the outcome, the state says who has won.
        self.gate.propose(new.command())?;
        let elected = self.read(pair)?.map(|known| known.elected).filter(|it| it.term >= new.term);
        if elected.as_ref() == Some(&new) && new.term > 1 {
            let pair = String::from_utf8_lossy(pair).replacen('\n', "/", 1);
            log::warn!(
                "HA pair {pair:?}: switched to replica {:?}",
                String::from_utf8_lossy(replica)
            );
        }
        elected.ok_or_else(|| ServiceError::unavailable("the cluster has no leader; retry later"))
    }

    /// Asks the other brokers. Returns the time of the elected replica's last sample, unless it writes to one of them.
    fn last_sample_if_silent(&self, pair: &[u8]) -> Option<i64> {
        let asked_at = monotonic();
        let members = self.peers.members();
        let bodies = members.keys().map(|id| (*id, pair.to_vec()));
        let answers = self.peers.ask_each(
            ACTIVITY_PATH,
            bodies,
            || {},
            |_| elapsed_ms(asked_at) < ASK_MS_MAX,
        );
        let answers: Vec<Option<PairActivity>> =
            answers.into_values().filter_map(|it| serde_json::from_slice(&it?.body).ok()).collect();
        let all = answers.iter().flatten().copied().chain(self.activity(pair));

        if let Some(silent_ms) =
            all.clone().map(|it| it.silent_ms).min().filter(|ms| *ms < self.settings.failover_ms)
        {
            let active_at =
                asked_at.checked_sub(Duration::from_millis(silent_ms)).unwrap_or(asked_at);
            self.update(pair, |known| known.active_at = known.active_at.max(active_at));
            return None;
        }

        // A broker that is away may have accepted samples until a moment ago.
        Some(
            all.map(|it| it.newest_ms)
                .max()
                .filter(|_| answers.len() == members.len())
                .unwrap_or_else(wall_ms),
        )
    }

    /// Returns what is known of a pair. One request refreshes an old record, while the others still use it.
    fn recall(&self, pair: &[u8]) -> Result<Option<KnownPair>, ServiceError> {
        if let Some(known) = lock(&self.known).get_mut(pair) {
            if elapsed_ms(known.read_at) < READ_EVERY_MS {
                return Ok(Some(known.clone()));
            }
            known.read_at = monotonic();
        }
        self.read(pair)
    }

    /// Reads a pair's record from the replicated state.
    fn read(&self, pair: &[u8]) -> Result<Option<KnownPair>, ServiceError> {
        let key = pair.to_vec();
        let Some(elected) = self.plane.read(move |state| ElectedReplica::of(state, &key))? else {
            return Ok(None);
        };
        let now = monotonic();
        let mut all = lock(&self.known);
        if all.len() > PAIRS_MAX {
            let oldest = all.values().map(|it| it.read_at).min();
            all.retain(|_, it| Some(it.read_at) != oldest);
        }

        let new = KnownPair { elected, read_at: now, active_at: now, accepted: None };
        let known = all.entry(pair.to_vec()).or_insert_with(|| new.clone());
        known.read_at = now;
        if known.elected != new.elected {
            *known = new;
        }
        Ok(Some(known.clone()))
    }

    fn update(&self, pair: &[u8], change: impl FnOnce(&mut KnownPair)) {
        lock(&self.known).get_mut(pair).map(change);
    }

    fn label_names(&self) -> [&str; 2] {
        [&self.settings.cluster_label, &self.settings.replica_label]
    }
}

pub(crate) const ACTIVITY_PATH: &str = "/peer/v1/ha-pair";
/// A broker learns of a switch that another has made within this time.
const READ_EVERY_MS: u64 = 250;
const ASK_MS_MAX: u64 = 2_000;
/// In one request. Each may need an election.
const REPLICAS_MAX: usize = 256;
/// Both values go into the replicated state. A series with a longer one is not part of a pair.
const VALUE_BYTES_MAX: usize = 256;
