//! An in-memory disk under redb. Of the unsynced writes, a crash keeps any subset of whole sectors.
//!
//! Only simulations use it: those of this crate, of alerting, and `strobe sim`.

use redb::{Database, StorageBackend};
use std::io::{Error, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard};

/// The disk of a control plane. It outlives crashes; each life of a broker opens its own database on it.
#[derive(Clone, Debug, Default)]
pub struct RedbDisk(Arc<Mutex<RedbDiskState>>);

#[derive(Debug, Default)]
struct RedbDiskState {
    durable: Vec<u8>,
    /// What reads see: the durable bytes with the pending changes applied.
    current: Vec<u8>,
    pending: Vec<UnsyncedChange>,
    life: u64,
    /// The machine dies after this many more calls.
    dies_in: Option<u64>,
    dead: bool,
    /// The next sync fails, once.
    fails_next_sync: bool,
    /// The file cannot grow.
    full: bool,
    syncs: u64,
}

#[derive(Debug)]
enum UnsyncedChange {
    Write(usize, Vec<u8>),
    Length(usize),
}

/// One life's access to the disk, which fails after a crash.
#[derive(Debug)]
struct RedbBackend {
    disk: RedbDisk,
    life: u64,
}

impl RedbDisk {
    /// Opens or creates the database on the disk.
    ///
    /// # Errors
    /// The disk has failed, or redb cannot read it.
    pub fn database(&self) -> Result<Database, String> {
        let backend = RedbBackend { disk: self.clone(), life: self.lock().life };
        let opened = Database::builder().set_cache_size(1 << 20).create_with_backend(backend);
        opened.map_err(|why| why.to_string())
    }

    /// Makes the disk fail after this many more calls.
    pub fn die_in(&self, calls: u64) {
        self.lock().dies_in = Some(calls);
    }

    /// Makes the next sync fail, once.
    pub fn fail_next_sync(&self) {
        self.lock().fails_next_sync = true;
    }

    /// Sets whether the file is unable to grow.
    pub fn set_full(&self, full: bool) {
        self.lock().full = full;
    }

    /// Returns whether the failure that [`Self::die_in`] planned has happened.
    pub fn is_dead(&self) -> bool {
        self.lock().dead
    }

    /// Ends all faults.
    pub fn heal(&self) {
        let state = &mut *self.lock();
        (state.dies_in, state.fails_next_sync, state.full) = (None, false, false);
    }

    /// Returns the number of successful syncs.
    pub fn syncs(&self) -> u64 {
        self.lock().syncs
    }

    /// Simulates a power failure. Backends that were opened before it stop working.
    ///
    /// `one_in(n)` is the source of randomness: it returns true with a probability of 1 in `n`.
    pub fn crash(&self, mut one_in: impl FnMut(u64) -> bool) {
        let state = &mut *self.lock();
        state.life += 1;
        (state.dead, state.dies_in) = (false, None);
        (state.fails_next_sync, state.full) = (false, false);

        // A third of the unsynced changes is lost entirely, whatever becomes of the later ones.
        for change in std::mem::take(&mut state.pending) {
            match change {
                _ if one_in(3) => {}
                UnsyncedChange::Length(length) => state.durable.resize(length, 0),
                UnsyncedChange::Write(at, bytes) => {
                    // Each sector of a torn write reaches the disk or not, independently.
                    let torn = one_in(3);
                    for (number, sector) in bytes.chunks(SECTOR).enumerate() {
                        if !torn || one_in(2) {
                            put(&mut state.durable, at + number * SECTOR, sector);
                        }
                    }
                }
            }
        }
        state.current = state.durable.clone();
    }

    fn lock(&self) -> MutexGuard<'_, RedbDiskState> {
        self.0.lock().expect("nobody panics with it")
    }
}

impl RedbBackend {
    fn open(&self) -> Result<MutexGuard<'_, RedbDiskState>, Error> {
        let mut state = self.disk.lock();

        // redb writes when it is dropped. After a crash that must not reach the disk.
        if state.life != self.life || state.dead {
            return Err(Error::from(ErrorKind::NotConnected));
        }

        if let Some(calls) = &mut state.dies_in {
            if *calls == 0 {
                state.dead = true;
                return Err(Error::from(ErrorKind::NotConnected));
            }
            *calls -= 1;
        }
        Ok(state)
    }
}

impl StorageBackend for RedbBackend {
    fn len(&self) -> Result<u64, Error> {
        Ok(self.open()?.current.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), Error> {
        let (state, at) = (self.open()?, usize::try_from(offset).expect("small"));
        let bytes = state.current.get(at..at + out.len());
        out.copy_from_slice(bytes.ok_or_else(|| Error::from(ErrorKind::UnexpectedEof))?);
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), Error> {
        let (mut state, length) = (self.open()?, usize::try_from(len).expect("small"));
        if state.full && state.current.len() < length {
            return Err(Error::from(ErrorKind::StorageFull));
        }
        state.current.resize(length, 0);
        state.pending.push(UnsyncedChange::Length(length));
        Ok(())
    }

    fn sync_data(&self) -> Result<(), Error> {
        let state = &mut *self.open()?;
        if std::mem::take(&mut state.fails_next_sync) {
            // The changes stay pending, so a crash may still lose them.
            return Err(Error::from(ErrorKind::Other));
        }

        state.syncs += 1;
        for change in state.pending.drain(..) {
            match change {
                UnsyncedChange::Length(length) => state.durable.resize(length, 0),
                UnsyncedChange::Write(at, bytes) => put(&mut state.durable, at, &bytes),
            }
        }
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), Error> {
        let (mut state, at) = (self.open()?, usize::try_from(offset).expect("small"));
        put(&mut state.current, at, data);
        state.pending.push(UnsyncedChange::Write(at, data.to_vec()));
        Ok(())
    }
}

fn put(file: &mut Vec<u8>, at: usize, bytes: &[u8]) {
    if file.len() < at + bytes.len() {
        file.resize(at + bytes.len(), 0);
    }
    file[at..at + bytes.len()].copy_from_slice(bytes);
}

const SECTOR: usize = 512;
