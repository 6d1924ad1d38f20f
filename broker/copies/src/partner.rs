//! Keeps this broker's entry in the table, and a link to the best holder that works.

use super::disk_check::DiskCheck;
use super::link::CopyLink;
use super::placement;
use super::routes::{ROOM_PATH, SHORTFALL_PATH};
use super::service::{CopyService, NEW_CLUSTER_FILE, new_id, wal_ends};
use super::view::CopyView;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_broker_base::system::broker_health::BrokerFault;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_broker_base::system::threads::lock;
use strobe_cluster::kinds::copies::{BrokerCopies, CopyStage, DataCopy, OrphanedCopy};
use strobe_cluster::kinds::members::MemberStage;
use strobe_copies::RunHistory;

pub(super) struct PartnerKeeper<'a> {
    service: &'a CopyService,
    runs: RunHistory,
    disk_check: DiskCheck<'a>,
    /// Since when no link to the active copy has worked.
    failing_since: Option<Instant>,
    /// Brokers that are not tried again before a time, and why.
    avoided: BTreeMap<u64, (Instant, String)>,
    /// Former partners that have failed while they were up, and from when each is preferred to one that works again.
    distrusted: BTreeMap<u64, Instant>,
    contacted_at: Instant,
    asked_shortfall_at: Option<Instant>,
}

impl<'a> PartnerKeeper<'a> {
    pub(super) fn new(service: &'a CopyService, runs: RunHistory) -> Self {
        Self {
            service,
            runs,
            disk_check: DiskCheck::new(service),
            failing_since: None,
            avoided: BTreeMap::new(),
            distrusted: BTreeMap::new(),
            contacted_at: monotonic(),
            asked_shortfall_at: None,
        }
    }

    /// Does what is due, and publishes what keeps the copy from being current.
    pub(super) fn turn(&mut self) {
        // Its table is from an earlier time, and its changes would wait in vain.
        if self.service.parts.health.has(BrokerFault::Outdated) {
            return;
        }

        let problem = self.register().and_then(|()| self.keep_link()).err();
        self.disk_check
            .settle(&mut self.runs)
            .unwrap_or_else(|why| log::debug!("the disk is not settled yet: {why}"));
        if problem.is_some() || self.failing_since.is_none() {
            lock(&self.service.progress).link_problem = problem;
        }
    }

    fn register(&self) -> Result<(), String> {
        let CopyService { parts, settings, .. } = self.service;
        let view = self.service.view();
        let is_member = view.stage(view.me) != MemberStage::Left;
        let takes_part = is_member && !self.service.has_redis_conflict();

        let is_new = view.table.count == 0
            && takes_part
            && view.other_voters().next().is_some()
            && parts.config.dir.join(NEW_CLUSTER_FILE).exists();
        let rack = (takes_part && (is_new || view.table.count > 0)).then_some(&settings.rack);
        if view.own().map(|own| &own.rack) == rack {
            return Ok(());
        }

        let changed = self.service.change(|table| {
            table.count = if table.count == 0 { settings.count } else { table.count };
            let own =
                table.brokers.extract_if(.., |it| it.origin == view.me).last().unwrap_or_default();
            table.brokers.extend(rack.cloned().map(|rack| BrokerCopies {
                origin: view.me,
                rack,
                ..own
            }));
        });
        changed.map_err(|why| why.message)
    }

    fn keep_link(&mut self) -> Result<(), String> {
        let view = self.service.view();
        let own = view.own().cloned().unwrap_or_default();

        // The last other broker could never finish its drain while it held a copy.
        if view.table.count < 2 || view.own().is_none() || view.other_voters().next().is_none() {
            self.close_link();
            self.failing_since = None;
            return self.drop_copies(&view, &own.copies);
        }
        if self.service.full_stage() < CopyStage::Synchronous && view.has_synchronous_copy() {
            self.service.change_own(|own| own.demote(CopyStage::Following))?;
        }

        let worked = match own.active_copy() {
            Some(copy) => self.tend(&view, copy),
            None => Err("no other broker can hold its copy".to_owned()),
        };
        if let Err(why) = &worked {
            self.close_link();
            if self.failing_since.is_none() && own.active_copy().is_some() {
                log::info!("copying to another broker is interrupted: {why}");
            }
            self.failing_since.get_or_insert_with(monotonic);
        }

        if let Some(holder) = self.better_holder(&view, &own) {
            return self.switch_to(holder);
        }
        worked
            .map_err(|why| self.avoided.values().fold(why, |all, (_, why)| format!("{all}; {why}")))
    }

    /// Opens or checks the link, and gives up the other copies once this one is complete.
    fn tend(&mut self, view: &CopyView, copy: DataCopy) -> Result<(), String> {
        if !view.is_up(copy.holder) {
            return Err(format!("broker {}, which holds its copy, is down", copy.holder));
        }
        self.make_room_at(copy.holder);
        let is_due = elapsed_ms(self.contacted_at) >= CONTACT_EVERY_MS;
        if is_due {
            self.contacted_at = monotonic();
        }
        let Some(link) = lock(&self.service.link).clone().filter(|link| link.copy.id == copy.id)
        else {
            return if is_due || self.failing_ms() < CONTACT_EVERY_MS {
                self.connect(view.me, copy)
            } else {
                Ok(())
            };
        };

        link.failure().cloned().map_or(Ok(()), Err)?;
        let is_committed = link.committed.get().is_some();
        if is_due {
            let current_ms = lock(&self.service.progress).wal_current_ms();
            link.session
                .heartbeat(current_ms.filter(|_| is_committed))
                .map_err(|why| why.to_string())?;
        }

        // A holder without room accepts a session, and fails a moment later.
        if is_committed || elapsed_ms(link.opened_at) >= PROVEN_AFTER_MS {
            self.failing_since = None;
        }
        if is_committed && copy.stage() >= CopyStage::Following {
            let spare: Vec<_> = view
                .own()
                .iter()
                .flat_map(|own| &own.copies)
                .copied()
                .filter(|it| it.id != copy.id)
                .collect();
            self.drop_copies(view, &spare)
                .unwrap_or_else(|why| log::debug!("a spare copy stays for now: {why}"));
        }
        Ok(())
    }

    /// Has the store give up spare raw samples, if their copy crowds the holder's disk.
    fn make_room_at(&mut self, holder: u64) {
        if self.asked_shortfall_at.is_some_and(|at| elapsed_ms(at) < ASK_SHORTFALL_EVERY_MS) {
            return;
        }
        self.asked_shortfall_at = Some(monotonic());

        let shortfall = self.ask_bytes(holder, SHORTFALL_PATH, Vec::new()).unwrap_or(0);
        self.service.parts.store.note_copy_shortfall(shortfall);
    }

    fn connect(&mut self, me: u64, copy: DataCopy) -> Result<(), String> {
        self.close_link();
        let Some(link) = self.inspect(me, copy)? else { return Ok(()) };
        if !link.session.was_whole() && copy.stage() > CopyStage::Partial {
            log::warn!("the copy on broker {} has lost files, which are sent again", copy.holder);
            self.service.change_own(|own| {
                own.copies
                    .iter_mut()
                    .filter(|it| it.id == copy.id)
                    .for_each(|it| it.set_stage(CopyStage::Partial));
            })?;
        }

        link.session.claim(&mut self.runs).map_err(|why| why.to_string())?;
        *lock(&self.service.link) = Some(Arc::new(link));
        self.service.wake_senders();
        Ok(())
    }

    /// Returns `None` if the copy has more than this disk. Its holder then recovers it, like that of a removed broker.
    fn inspect(&mut self, me: u64, copy: DataCopy) -> Result<Option<CopyLink>, String> {
        let link =
            CopyLink::open(&self.service.parts, Arc::clone(&self.service.view), copy, new_id())?;
        if !link.session.is_ahead_of(&self.runs, wal_ends(&self.service.parts)) {
            self.disk_check.note_same(copy);
            return Ok(Some(link));
        }

        log::error!(
            "this disk lacks data that it once had; broker {} recovers that from its copy",
            copy.holder
        );
        let changed = self.service.change(|table| {
            let orphaned = table.orphans.iter().filter(|it| it.origin == me).map(|it| it.copy);
            let best = orphaned
                .chain(table.broker(me).and_then(|own| own.best_copy(|_| true)))
                .map(|it| it.stage())
                .max();
            let taken = table
                .broker_mut(me)
                .and_then(|own| own.copies.extract_if(.., |it| it.id == copy.id).last());
            table.orphans.extend(taken.map(|copy| OrphanedCopy {
                origin: me,
                copy,
                is_best: best <= Some(copy.stage()),
            }));
        });
        changed.map_err(|why| why.message)?;
        self.disk_check.note_orphaned(copy);
        Ok(None)
    }

    /// Each is inspected first, so one on a broker that is down stays.
    fn drop_copies(&mut self, view: &CopyView, copies: &[DataCopy]) -> Result<(), String> {
        if copies.iter().any(|copy| copy.stage() == CopyStage::Synchronous) {
            self.service.change_own(|own| own.demote(CopyStage::Following))?;
        }
        for copy in copies.iter().filter(|copy| view.is_up(copy.holder)) {
            self.inspect(view.me, *copy)?;
            self.service.change_own(|own| own.copies.retain(|it| it.id != copy.id))?;
        }
        Ok(())
    }

    fn better_holder(&mut self, view: &CopyView, own: &BrokerCopies) -> Option<u64> {
        let current = own.active_copy().map(|copy| copy.holder);
        let is_current_up = current.is_some_and(|holder| view.is_up(holder));
        let timeout_ms = match self.service.parts.copy_gate.is_required() {
            true if is_current_up => REQUIRED_HOLDER_TIMEOUT_MS,
            true => 0,
            false => HOLDER_TIMEOUT_MS,
        };
        let is_failing = self.failing_ms() > timeout_ms && self.service.open_link().is_none();
        self.avoided.retain(|_, (until, _)| monotonic() < *until);

        self.distrusted.retain(|_, until| monotonic() < *until);

        // A broker that has failed before is no reason to leave a partner that works, but is better than none.
        let mut ranked = placement::rank(&view.table.brokers, own);
        ranked.sort_by_key(|id| self.distrusted.contains_key(id) && Some(*id) != current);
        for holder in ranked.into_iter().filter(|id| view.stage(*id) == MemberStage::Voter) {
            if Some(holder) == current && !is_failing {
                return None;
            }
            if Some(holder) == current || !view.is_up(holder) || self.avoided.contains_key(&holder)
            {
                continue;
            }
            if let Err(why) = self.check_room(view.me, holder) {
                self.avoided.insert(holder, (monotonic() + ASK_AGAIN_AFTER, why));
                continue;
            }

            if let Some(failed) = current.filter(|_| is_failing && is_current_up) {
                self.distrusted.insert(failed, monotonic() + RETURN_AFTER);
            }
            return Some(holder);
        }
        None
    }

    fn check_room(&self, me: u64, holder: u64) -> Result<(), String> {
        let room_bytes = self.ask_bytes(holder, ROOM_PATH, me.to_le_bytes().into())?;
        match room_bytes > self.service.own_bytes() {
            true => Ok(()),
            false => Err(format!("broker {holder} has room for only {} MiB", room_bytes >> 20)),
        }
    }

    fn ask_bytes(&self, holder: u64, path: &'static str, body: Vec<u8>) -> Result<u64, String> {
        let asked_at = monotonic();
        let reply = self
            .service
            .parts
            .peers
            .ask_while(holder, path, body, || elapsed_ms(asked_at) < 1000)
            .map_err(|why| why.to_string())?;
        serde_json::from_slice(&reply).map_err(|why| why.to_string())
    }

    fn switch_to(&mut self, holder: u64) -> Result<(), String> {
        // The old copy must stop counting as complete before the new one confirms anything.
        self.close_link();
        let new = DataCopy { id: new_id(), holder, ..DataCopy::default() };
        self.service.change_own(|own| {
            own.demote(CopyStage::Following);
            own.active = own.copies.iter().find(|copy| copy.holder == holder).unwrap_or(&new).id;
            own.copies.extend((own.active == new.id).then_some(new));
        })?;

        log::info!("this broker's data is copied to broker {holder} from now on");
        self.failing_since = None;
        Ok(())
    }

    fn close_link(&self) {
        lock(&self.service.link).take().inspect(|link| link.close("the link was closed"));
    }

    fn failing_ms(&self) -> u64 {
        self.failing_since.map_or(0, elapsed_ms)
    }
}

const CONTACT_EVERY_MS: u64 = 2_000;
/// Long enough for the holder to remove its copies of the files that went after the last answer.
const ASK_SHORTFALL_EVERY_MS: u64 = 30_000;
const PROVEN_AFTER_MS: u64 = 15_000;
/// How long a holder may fail before another is chosen. It is enough for a restart.
const HOLDER_TIMEOUT_MS: u64 = 60_000;
/// The same while acknowledgements wait for it.
const REQUIRED_HOLDER_TIMEOUT_MS: u64 = 3_000;
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(2);
const RETURN_AFTER: Duration = Duration::from_secs(300);
