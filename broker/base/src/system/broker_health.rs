//! The one answer to "is this broker healthy?". Readiness, writes, query warnings and findings all read it here.
//!
//! Each [`BrokerFault`] is set and cleared by the one part of the broker that can judge it. A broker refuses writes if
//! the cluster might never see them. One that only lacks history or a quorum goes on, and warns.

use crate::system::clock::{monotonic, sleep_until};
use crate::system::disk_health::DiskHealth;
use crate::system::intake_pauses::IntakePauses;
use crate::system::threads::lock;
use std::collections::BTreeSet;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// What is wrong with a broker, the worst first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum BrokerFault {
    /// It was removed or has finished its drain.
    Left,
    /// Its control plane has ended for good, as at a command of a newer version.
    Stopped,
    /// Its replicated state lacks what it has acknowledged.
    Outdated,
    /// Its drain has come so far that nothing more may be added.
    Leaving,
    /// It has not heard from its cluster since it started, and may have been removed meanwhile.
    Starting,
    /// Its disk has gone back in time, and what it lacks is neither being recovered nor recorded as lost yet.
    RolledBack,
    NoQuorum,
    /// Its partner has not confirmed since its start that its disk has all that its copy has.
    Uncompared,
    /// It is in no cluster, and has started without a store that it had.
    LostStore,
}

/// The present faults of this broker; clones share them.
#[derive(Clone, Debug, Default)]
pub struct BrokerHealth(Arc<SharedFaults>);

#[derive(Debug, Default)]
struct SharedFaults {
    faults: Mutex<BTreeSet<BrokerFault>>,
    changed: Condvar,
    /// `None` outside a cluster.
    membership: Mutex<Option<MembershipWord>>,
    disk: DiskHealth,
    pauses: IntakePauses,
}

/// For how long the faults can be relied on. After a pause, writes may come before the control plane has had its turn.
#[derive(Clone, Copy, Debug)]
enum MembershipWord {
    GoodUntil(Instant),
    /// Writes wait for a new word, but not for ever: ingest goes on without a control plane.
    AwaitedUntil(Instant),
}

impl BrokerFault {
    /// Returns whether a broker with this fault stores nothing.
    pub fn refuses_writes(self) -> bool {
        self <= Self::Starting
    }

    /// Returns whether its own stores may lack something that it has acknowledged.
    pub(crate) fn lacks_own_data(self) -> bool {
        matches!(self, Self::Outdated | Self::RolledBack | Self::Uncompared | Self::LostStore)
    }

    /// Returns whether it occurs in ordinary operation, and ends by itself.
    pub fn is_routine(self) -> bool {
        matches!(self, Self::Leaving | Self::Starting | Self::Uncompared)
    }

    /// Returns what follows the broker's name in a sentence.
    pub fn phrase(self) -> &'static str {
        match self {
            Self::Left => "is no longer a member of its cluster",
            Self::Stopped => "has stopped following its cluster, for a reason that its log gives",
            Self::Outdated => "has an outdated disk, and is catching up with its cluster",
            Self::Leaving => "is leaving its cluster",
            Self::Starting => "has not heard from its cluster since it started",
            Self::RolledBack => "has an outdated disk, which lacks what it stored since",
            Self::Uncompared => "has not compared its disk with its copy since it started",
            Self::LostStore => {
                "has lost its directory store/ or logs/, which `strobe store forget-losses` accepts"
            }
            Self::NoQuorum => "has no quorum",
        }
    }
}

impl BrokerHealth {
    /// Returns the state of the disk.
    pub fn disk(&self) -> &DiskHealth {
        &self.0.disk
    }

    /// Returns the times in which no samples were stored.
    pub fn pauses(&self) -> &IntakePauses {
        &self.0.pauses
    }

    /// Records whether a fault holds.
    pub fn set(&self, fault: BrokerFault, holds: bool) {
        let mut faults = lock(&self.0.faults);
        if if holds { faults.insert(fault) } else { faults.remove(&fault) } {
            self.0.changed.notify_all();
        }
    }

    /// Returns whether a fault holds.
    pub fn has(&self, fault: BrokerFault) -> bool {
        lock(&self.0.faults).contains(&fault)
    }

    /// Returns the worst fault among those that are of interest.
    pub fn worst(&self, is_of_interest: fn(BrokerFault) -> bool) -> Option<BrokerFault> {
        lock(&self.0.faults).iter().copied().find(|fault| is_of_interest(*fault))
    }

    /// The control plane calls this for as long as it runs and knows this broker's place.
    pub(crate) fn vouch_until(&self, until: Instant) {
        *lock(&self.0.membership) = Some(MembershipWord::GoodUntil(until));
    }

    /// Returns whether a control plane has begun to follow a cluster. The network loop learns that a moment later.
    pub(crate) fn has_cluster(&self) -> bool {
        lock(&self.0.membership).is_some()
    }

    fn awaits_word(&self) -> bool {
        let (now, word) = (monotonic(), &mut *lock(&self.0.membership));
        if matches!(word, Some(MembershipWord::GoodUntil(until)) if *until < now) {
            *word = Some(MembershipWord::AwaitedUntil(now + WORD_WAIT_MAX));
        }
        matches!(word, Some(MembershipWord::AwaitedUntil(until)) if now < *until)
    }

    /// Returns why writes are refused at this moment.
    pub fn refusal(&self) -> Option<String> {
        self.worst(BrokerFault::refuses_writes)
            .map(|fault| format!("this broker {}", fault.phrase()))
    }

    /// Fails with the reason if writes are refused. Right after a start or a pause it waits for the cluster's word, which senders
    /// notice less than a refusal.
    pub fn check_writable(&self) -> Result<(), String> {
        while self.awaits_word() {
            sleep_until(monotonic() + WORD_POLL);
        }
        let is_starting =
            |faults: &mut BTreeSet<BrokerFault>| faults.first() == Some(&BrokerFault::Starting);
        let waited =
            self.0.changed.wait_timeout_while(lock(&self.0.faults), START_WAIT_MAX, is_starting);
        drop(waited.unwrap_or_else(PoisonError::into_inner));
        self.refusal().map_or(Ok(()), |why| Err(format!("{why}; send to another broker")))
    }

    /// Returns what every query at this broker has to say. A broker that is leaving still reads all the others.
    pub(crate) fn query_warning(&self) -> Option<String> {
        let fault = self.worst(|fault| fault != BrokerFault::Leaving)?;
        Some(format!("this broker {}: {MAY_BE_MISSING}", fault.phrase()))
    }

    /// Returns what this broker has to say in its part of another's query, which puts its name in front.
    pub fn peer_warning(&self) -> Option<String> {
        let fault = self.worst(BrokerFault::lacks_own_data)?;
        Some(format!("it {}: {MAY_BE_MISSING}", fault.phrase()))
    }
}

const MAY_BE_MISSING: &str = "data may be missing";
/// Below the 10 s after which many senders give a request up.
const START_WAIT_MAX: Duration = Duration::from_secs(9);
const WORD_WAIT_MAX: Duration = Duration::from_secs(4);
const WORD_POLL: Duration = Duration::from_millis(10);
