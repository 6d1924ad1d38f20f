//! Sends one WAL's commits as they are made.
//!
//! It outlives sessions. With a new holder it goes on from the file that it had reached, so acknowledgements need not
//! wait for the history. Where a file was sealed and removed before it was sent, it waits for the next manifest.

use crate::files::{OpenFile, lock};
use crate::layout::{StoreKind, WalFile, WalPosition};
use crate::{CopyError, MirrorSession};
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

/// The progress of one WAL.
#[derive(Debug)]
pub struct WalMirror {
    store: StoreKind,
    confirmed: Option<WalPosition>,
    /// The next files to send, which stay open in case the store removes them meanwhile.
    pinned: BTreeMap<u64, OpenFile>,
}

impl WalMirror {
    /// Returns a follower that knows of no copied record.
    #[must_use]
    pub fn new(store: StoreKind) -> Self {
        Self { store, confirmed: None, pinned: BTreeMap::new() }
    }

    /// Returns a position before which every record has reached some copy.
    #[must_use]
    pub fn confirmed(&self) -> Option<WalPosition> {
        self.confirmed
    }

    /// Closes its files, so that those which are removed free their space.
    pub fn release_files(&mut self) {
        self.pinned.clear();
    }

    /// Sends what was committed before `end`, as far as that is possible.
    ///
    /// # Errors
    /// The session has failed.
    pub fn send(&mut self, session: &MirrorSession, end: WalPosition) -> Result<(), CopyError> {
        self.confirmed =
            self.confirmed.max(lock(&session.covered).map(|covered| covered[self.store]));
        let Some(from) = self.confirmed else { return Ok(()) };
        session.send_companions()?;
        if from >= end {
            return Ok(());
        }

        // A store without a journal is at file 0, and its first file will be 1.
        let last = end.last_created();
        for number in from.file.max(1)..=last {
            self.pinned = self.pinned.split_off(&number);
            for number in (number..=last).take(PINNED_MAX) {
                if !self.pinned.contains_key(&number) {
                    let open =
                        OpenFile::open(WalFile { store: self.store, number }.path(&session.root))?;
                    self.pinned.extend(open.map(|open| (number, open)));
                }
            }
            let Some(open) = self.pinned.get(&number) else {
                session.needs_commit.store(true, Ordering::Relaxed);
                return Ok(());
            };

            let offset = end.committed_bytes(number, open.metadata()?.len());
            session.send_wal(WalFile { store: self.store, number }, open, offset)?;
            self.confirmed = self.confirmed.max(Some(WalPosition { file: number, offset }));
        }
        self.pinned = self.pinned.split_off(&end.file);
        self.confirmed = Some(end);
        Ok(())
    }
}

const PINNED_MAX: usize = 4;
