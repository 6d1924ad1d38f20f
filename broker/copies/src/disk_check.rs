//! Settles, after a start, whether this broker's disk has all that the cluster expects of it.
//!
//! | finding | what follows |
//! |---|---|
//! | its copy has nothing more | the warnings end |
//! | its copy has more | the holder recovers that, and queries warn until it is done |
//! | it has gone back in time, as the others may know, and no copy has the rest | the cluster records a loss |
//! | it was restored, and the cluster waits for its data | that wait ends |

use super::error::HoldingError;
use super::service::CopyService;
use std::collections::BTreeSet;
use std::fs;
use std::time::{Duration, Instant};
use strobe_broker_base::cluster::{RESTORED_MEMBER_FILE, ROLLED_BACK_FILE, note_rollback};
use strobe_broker_base::system::broker_health::BrokerFault;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, sleep_until, wall_ms};
use strobe_cluster::kinds::copies::{CopyStage, DataCopy, LostRange};
use strobe_copies::RunHistory;

/// Tell it of each comparison with a copy, and call [`Self::settle`] regularly.
pub(super) struct DiskCheck<'a> {
    service: &'a CopyService,
    /// The copies that have history from before this start. `None` until the cluster has confirmed the table.
    earlier: Option<Vec<DataCopy>>,
    compared: BTreeSet<u64>,
    /// When a copy that has more was handed to its holder.
    orphaned_at: Option<Instant>,
    /// The id that this directory's broker had, if it was restored and may still be awaited.
    restored_as: Option<u64>,
    /// When it began to ask the others how far they have seen it write.
    asked_at: Option<Instant>,
    /// Whether one of them has seen more than this disk has.
    is_proven_short: bool,
    /// Then its earlier runs are forgotten, and the segments have warnings of their own.
    lacks_segments: bool,
}

impl<'a> DiskCheck<'a> {
    pub(super) fn new(service: &'a CopyService) -> Self {
        let saved = fs::read_to_string(service.parts.config.dir.join(RESTORED_MEMBER_FILE));
        let restored_as = saved.ok().and_then(|text| text.trim().parse().ok());
        Self {
            service,
            earlier: None,
            compared: BTreeSet::new(),
            orphaned_at: None,
            restored_as,
            asked_at: None,
            is_proven_short: false,
            lacks_segments: !service.parts.store.missing_segments().is_empty(),
        }
    }

    pub(super) fn note_same(&mut self, copy: DataCopy) {
        self.compared.insert(copy.id);
    }

    pub(super) fn note_orphaned(&mut self, copy: DataCopy) {
        self.orphaned_at = Some(monotonic());

        // The recovery brings them back, or records a loss of its own.
        if copy.stage() >= CopyStage::Following
            && let Err(why) = self.service.parts.store.forget_missing_segments()
        {
            log::warn!("{why}");
        }
    }

    /// Ends the faults that no longer hold. What fails is tried again by the next call.
    pub(super) fn settle(&mut self, runs: &mut RunHistory) -> Result<(), HoldingError> {
        let health = &self.service.parts.health;
        let is_current = [BrokerFault::Starting, BrokerFault::Outdated, BrokerFault::NoQuorum]
            .iter()
            .all(|fault| !health.has(*fault));
        if !is_current {
            return Ok(());
        }
        self.announce_restore()?;
        if !self.hear_witnesses(runs) {
            return Ok(());
        }

        let has_doubt = health.has(BrokerFault::Uncompared) || health.has(BrokerFault::RolledBack);
        // The other brokers take a moment to learn of an orphan, and to warn of it themselves.
        if !has_doubt || self.orphaned_at.is_some_and(|at| elapsed_ms(at) < SPREAD_MS) {
            return Ok(());
        }
        let view = self.service.refresh().map_err(HoldingError::from)?;
        let own = view.own().cloned().unwrap_or_default();
        let with_history = || {
            own.copies.iter().copied().filter(|copy| copy.stage() > CopyStage::Partial).collect()
        };
        let earlier = self.earlier.get_or_insert_with(with_history);

        let is_open = |copy: &&DataCopy| {
            !self.compared.contains(&copy.id)
                && own.copies.iter().any(|listed| listed.id == copy.id)
        };
        let mut open = earlier.iter().filter(is_open).peekable();
        if open.peek().is_none() && health.has(BrokerFault::RolledBack) {
            let is_proof = |copy: &DataCopy| {
                copy.stage() >= CopyStage::Following && self.compared.contains(&copy.id)
            };
            let is_covered =
                self.orphaned_at.is_some() || !self.is_proven_short && earlier.iter().any(is_proof);
            end_rollback(self.service, view.me, is_covered)?;
        }

        // Without any sign of an outdated disk, a holder that is down is no reason to warn.
        if !open.any(|copy| copy.id == own.active && view.is_up(copy.holder)) {
            health.set(BrokerFault::Uncompared, false);
        }
        Ok(())
    }

    /// Returns whether the members that are up have been heard, or have had their time.
    fn hear_witnesses(&mut self, runs: &mut RunHistory) -> bool {
        let CopyService { parts, witness, .. } = self.service;
        let asked_at = *self.asked_at.get_or_insert_with(monotonic);
        if witness.own_run.get().is_none() && elapsed_ms(asked_at) < HEARING_MS_MAX {
            let known = self.service.exchange_marks(None);
            let is_short = !self.lacks_segments
                && known.values().flatten().any(|mark| !runs.has_reached(*mark));
            if is_short && !std::mem::replace(&mut self.is_proven_short, true) {
                note_rollback(&parts.health, &parts.config.dir);
            }

            let view = self.service.view();
            if view.other_voters().any(|id| view.is_up(id) && !known.contains_key(&id)) {
                return false;
            }
        }

        // On a full disk this is tried again, since a run that the next start does not know would look lost.
        if witness.own_run.get().is_none() {
            drop(runs.save().map(|run| witness.own_run.set(run)));
        }
        true
    }

    fn announce_restore(&mut self) -> Result<(), HoldingError> {
        let Some(former_id) = self.restored_as else { return Ok(()) };

        // A broker that has just joined has no table yet, or one from the middle of the log.
        self.service.parts.plane.confirmed_read(|_| ()).map_err(HoldingError::from)?;
        let is_own = |loss: &LostRange| loss.is_awaited && loss.origin == former_id;
        self.service
            .change(|table| table.losses.retain(|loss| !is_own(loss)))
            .map_err(HoldingError::from)?;

        strobe_journal::disk::remove_or_log(
            &self.service.parts.config.dir.join(RESTORED_MEMBER_FILE),
            "the next start repeats this",
        );
        self.restored_as = None;
        Ok(())
    }
}

/// Unless what the disk lacks `is_covered` by a copy, it is lost, and nothing tells since when.
fn end_rollback(service: &CopyService, me: u64, is_covered: bool) -> Result<(), HoldingError> {
    if !is_covered {
        let loss = LostRange { origin: me, start_ms: None, end_ms: wall_ms(), is_awaited: false };
        service.change(|table| table.add_loss(loss)).map_err(HoldingError::from)?;
        log::error!(
            "no copy has what this broker stored since the time of its disk; queries warn of that"
        );
        sleep_until(monotonic() + Duration::from_millis(SPREAD_MS));
    }
    strobe_journal::disk::remove_or_log(
        &service.parts.config.dir.join(ROLLED_BACK_FILE),
        "the next start reports the same loss",
    );
    service.parts.health.set(BrokerFault::RolledBack, false);
    Ok(())
}

/// Each broker reads the table five times a second.
const SPREAD_MS: u64 = 1_000;
const HEARING_MS_MAX: u64 = 5_000;
