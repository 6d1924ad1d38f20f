//! The copies of other brokers on this disk, in `copies/ID/`, and the space that they may take.

use super::error::HoldingError;
use super::service::CopyService;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use strobe_broker_base::storage::state_dir::COPIES_DIR;
use strobe_broker_base::system::threads::lock;
use strobe_cluster::kinds::copies::CopyTable;
use strobe_cluster::kinds::members::MemberStage;
use strobe_copies::{CopyRequest, HeldCopy};

#[derive(Debug)]
pub(super) struct CopyHoldings {
    pub(super) dir: PathBuf,
    copies: Mutex<BTreeMap<u64, Arc<HeldCopy>>>,
    /// The last measurement, and what was written since. Relaxed: it is an estimate.
    bytes: AtomicU64,
}

impl CopyHoldings {
    pub(super) fn new(state_dir: &Path) -> Self {
        Self { dir: state_dir.join(COPIES_DIR), copies: Mutex::default(), bytes: AtomicU64::new(0) }
    }

    pub(super) fn copy(&self, id: u64) -> Arc<HeldCopy> {
        let new = || Arc::new(HeldCopy::new(self.dir.join(format!("{id:016x}"))));
        Arc::clone(lock(&self.copies).entry(id).or_insert_with(new))
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    fn ids_on_disk(&self) -> Vec<u64> {
        let entries = fs::read_dir(&self.dir).into_iter().flatten().flatten();
        entries
            .filter_map(|entry| u64::from_str_radix(entry.file_name().to_str()?, 16).ok())
            .collect()
    }
}

impl CopyService {
    /// Carries out an origin's request.
    pub(super) fn write_copy(&self, body: &[u8]) -> Result<Vec<u8>, HoldingError> {
        let request = CopyRequest::decode(body)?;
        let id = request.copy();
        if !self.view().accepts(id) && !self.refresh().is_ok_and(|view| view.accepts(id)) {
            return Err(HoldingError::UnknownCopy);
        }
        if request.payload_bytes() > self.room_bytes() {
            return Err(HoldingError::NoRoom);
        }

        self.holdings.bytes.fetch_add(request.payload_bytes(), Ordering::Relaxed);
        self.holdings.copy(id).answer(request).map_err(HoldingError::from)
    }

    /// Copies stop well before this broker's own ingest would.
    pub(super) fn room_bytes(&self) -> u64 {
        let reserved_bytes = self.parts.settings.hot().free_bytes_min.saturating_mul(2);
        let free_bytes = strobe_journal::free_bytes(&self.parts.config.dir)
            .unwrap_or(0)
            .saturating_sub(reserved_bytes);
        free_bytes.min(self.settings.bytes_max.saturating_sub(self.holdings.bytes()))
    }

    /// Returns how much has to go until a quarter of the disk and half of the limit on copies are free.
    pub(super) fn shortfall_bytes(&self) -> u64 {
        let on_disk =
            strobe_journal::disk::quarter_shortfall_bytes(&self.parts.config.dir).unwrap_or(0);
        on_disk.max(self.holdings.bytes().saturating_sub(self.settings.bytes_max / 2))
    }

    /// Like [`Self::room_bytes`], with the space that this origin's copy has already.
    pub(super) fn room_for(&self, origin: u64) -> u64 {
        let view = self.view();
        let held =
            view.table.broker(origin).and_then(|it| it.best_copy(|holder| holder == view.me));
        match self.room_bytes() {
            0 => 0,
            room_bytes => {
                room_bytes
                    + held.and_then(|copy| self.holdings.copy(copy.id).bytes().ok()).unwrap_or(0)
            }
        }
    }

    /// Removes the copies that the table no longer names, and measures the rest.
    pub(super) fn tidy_holdings(&self) -> Result<(), HoldingError> {
        let holdings = &self.holdings;
        let mut ids = holdings.ids_on_disk();
        holdings
            .bytes
            .store(ids.iter().flat_map(|id| holdings.copy(*id).bytes()).sum(), Ordering::Relaxed);

        let view = self.view();
        let is_unnamed =
            |table: &CopyTable, id: u64| table.held_by(view.me).all(|(_, copy)| copy.id != id);
        ids.retain(|id| is_unnamed(&view.table, *id));
        if ids.is_empty() || view.stage(view.me) == MemberStage::Left {
            return Ok(());
        }

        // After a start, this broker's own state may be older than its files.
        let table = self.parts.plane.confirmed_read(CopyTable::of).map_err(HoldingError::from)?;
        for id in ids.into_iter().filter(|id| is_unnamed(&table, *id)) {
            let copy = holdings.copy(id);
            copy.freeze();
            fs::remove_dir_all(copy.dir())
                .map_err(|source| HoldingError::Removal { dir: copy.dir().to_owned(), source })?;
            lock(&holdings.copies).remove(&id);
        }
        Ok(())
    }
}
