//! The threads that write to the partner: one for each WAL, so that logs never delay samples, and one for the rest.

use crate::link::CopyLink;
use crate::opened_copy::REDIS_ID_FILE;
use crate::service::{CopyService, wal_end, wal_ends};
use std::io;
use std::time::{Duration, Instant};
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, sleep_until, wall_ms};
use strobe_broker_base::system::threads::{lock, wake};
use strobe_copies::{HistoryMirror, MirrorSource, ScrubOutcome, StoreKind, WalMirror};
use strobe_store::redis::CUTS_FILE;

/// A pass over all files. It goes on from link to link.
struct ScrubPass {
    due_at: Instant,
    /// The last file that was checked.
    after: String,
}

/// With `wal+peer` each commit wakes it. Otherwise it sends a second's commits together.
pub(super) fn follow_wal(service: &CopyService, store: StoreKind) {
    let gate = &service.parts.copy_gate;
    let mut follower = WalMirror::new(store);
    let mut current_at = monotonic();
    while !service.is_stopping() {
        match store {
            StoreKind::Samples => gate.work.wait(SEND_EVERY),
            StoreKind::Logs => service.log_replies.work.wait(SEND_EVERY),
        }
        if elapsed_ms(current_at) > PINNED_MS_MAX {
            follower.release_files();
        }
        let Some(link) = service.open_link() else { continue };

        // A reply is held after its commit, so the ticket has to be read first.
        let started_at = monotonic();
        let ticket = service.log_replies.ticket();
        let end = wal_end(&service.parts, store);
        if let Err(why) = follower.send(&link.session, end) {
            link.close(&why.to_string());
        }

        if store == StoreKind::Samples
            && follower.confirmed().is_some_and(|through| gate.confirm(through.into()))
        {
            wake(&service.parts.waker);
        }
        if follower.confirmed() < Some(end) {
            service.history_work.raise();
            continue;
        }
        if store == StoreKind::Logs {
            service.log_replies.release(ticket);
        }
        current_at = started_at;
        lock(&service.progress).wal_current_at[store as usize] = Some(started_at);
    }
}

pub(super) fn mirror_history(service: &CopyService) {
    let parts = &service.parts;
    let files = || {
        // Listing the segments also updates the marks by which a start notices a lost one.
        let mut files = parts.store.finished_files().map_err(io::Error::other)?;
        if parts.store.has_redis() {
            files = vec![parts.config.dir.join(REDIS_ID_FILE)];
            let cuts = parts.config.dir.join("store").join(CUTS_FILE);
            files.extend(cuts.exists().then_some(cuts));
        }
        files.extend(parts.logs.finished_files().map_err(io::Error::other)?);
        Ok(files)
    };
    let wal_ends = || wal_ends(parts);
    let pace = |bytes: u64| {
        // A follower that cannot go on waits for this round, and so do all acknowledgements.
        if !parts.copy_gate.is_required() || lock(&service.progress).wal_lag_s() < 3 {
            sleep_until(
                monotonic()
                    + Duration::from_micros(bytes * 1_000_000 / service.settings.bytes_per_s),
            );
        }
    };
    let report_missing = |bytes| lock(&service.progress).missing_bytes = bytes;

    // A broker that is restarted every day must get its files checked too.
    let first_scrub_ms = service.settings.scrub_every_ms.min(FIRST_SCRUB_AFTER_MS);
    let mut scrub = ScrubPass {
        due_at: monotonic() + Duration::from_millis(first_scrub_ms),
        after: String::new(),
    };

    while !service.is_stopping() {
        let Some(link) = service.open_link() else {
            service.history_work.wait(SEND_EVERY);
            continue;
        };
        let source = MirrorSource {
            files: &files,
            wal_ends: &wal_ends,
            pace: &pace,
            report_missing: &report_missing,
        };
        let mut history = HistoryMirror::new(&link.session, source);

        // A file that cannot be read here leaves the link open, so acknowledgements go on.
        while !service.is_stopping() && link.failure().is_none() {
            let is_idle = round(service, &link, &mut history)
                .and_then(|is_current| Ok(is_current && scrub.advance(service, &history)?));
            lock(&service.progress).history_problem =
                is_idle.clone().err().filter(|_| link.failure().is_none());
            sleep_until(monotonic() + ROUND_PAUSE);
            if is_idle != Ok(false) {
                service.history_work.wait(SEND_EVERY);
            }
        }
    }
}

/// Returns whether the copy is current, and if so records that in the table.
fn round(
    service: &CopyService,
    link: &CopyLink,
    history: &mut HistoryMirror<'_>,
) -> Result<bool, String> {
    // Both are read first: a commit proves something only about what came before it.
    let before = service.view().own().cloned().unwrap_or_default();
    let stage = service.full_stage();
    let is_promotion = before.active_copy().is_some_and(|copy| copy.stage() < stage);
    if is_promotion {
        history.request_commit();
    }

    let started_at = monotonic();
    if !history.round().map_err(|why| why.to_string())? {
        return Ok(false);
    }
    lock(&service.progress).files_current_at = Some(started_at);
    if link.committed.set(()).is_ok() || service.parts.copy_gate.is_required() {
        service.parts.copy_gate.work.raise();
        service.log_replies.work.raise();
    }

    if is_promotion {
        let current_ms = wall_ms().saturating_sub_unsigned(elapsed_ms(started_at));
        link.session.heartbeat(Some(current_ms)).map_err(|why| why.to_string())?;
        service.change_own(|own| {
            if own.active == link.copy.id
                && own.adoptions == before.adoptions
                && link.failure().is_none()
            {
                own.copies
                    .iter_mut()
                    .filter(|copy| copy.id == link.copy.id)
                    .for_each(|copy| copy.set_stage(stage));
            }
        })?;
    }
    Ok(true)
}

impl ScrubPass {
    /// Checks files for about as long as a round would wait. Returns whether nothing more is due.
    fn advance(
        &mut self,
        service: &CopyService,
        history: &HistoryMirror<'_>,
    ) -> Result<bool, String> {
        let pause_at = monotonic() + SEND_EVERY;
        while (self.due_at..pause_at).contains(&monotonic()) {
            match history.scrub_next(&mut self.after).map_err(|why| why.to_string())? {
                Some(ScrubOutcome::Intact) => {}
                Some(ScrubOutcome::Repaired) => lock(&service.progress).repaired_files += 1,
                Some(ScrubOutcome::Damaged) => lock(&service.progress).damaged_files += 1,
                None => {
                    self.due_at =
                        monotonic() + Duration::from_millis(service.settings.scrub_every_ms);
                    self.after.clear();
                }
            }
        }
        Ok(monotonic() < self.due_at)
    }
}

const SEND_EVERY: Duration = Duration::from_secs(1);
const ROUND_PAUSE: Duration = Duration::from_millis(20);
/// How long removed WAL files may keep their space while no partner takes them.
const PINNED_MS_MAX: u64 = 30_000;
const FIRST_SCRUB_AFTER_MS: u64 = 600_000;
