//! Reads a file and its copy, compares both with the checksum in the manifest, and repairs one from the other.

use crate::files::PIECE_BYTES;
use crate::files::{self, OpenFile, piece_offsets};
use crate::manifest::{FileVersion, StoredObject};
use crate::protocol::CopyOperation;
use crate::{CopyError, HistoryMirror};

/// What was found of one file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ScrubOutcome {
    /// Both are intact, or the file is no longer needed.
    Intact,
    /// One was damaged, and is intact now.
    Repaired,
    /// Both are damaged.
    Damaged,
}

impl HistoryMirror<'_> {
    /// Checks the first file whose name follows `after`, and sets that to its name. Returns `None` after the last.
    ///
    /// # Errors
    /// The session has failed, or a repair cannot be written.
    pub fn scrub_next(&self, after: &mut String) -> Result<Option<ScrubOutcome>, CopyError> {
        let next = self
            .manifest
            .objects
            .iter()
            .find(|object| object.version.name.as_str() > after.as_str());
        let Some(object) = next else { return Ok(None) };
        object.version.name.as_str().clone_into(after);
        let Some(open) = self.open_original(object)? else { return Ok(Some(ScrubOutcome::Intact)) };

        match (self.is_intact(&open, object), self.is_copy_intact(object)?) {
            (true, true) => return Ok(Some(ScrubOutcome::Intact)),
            (false, false) => {
                log::error!("{after} is damaged, and so is its copy");
                return Ok(Some(ScrubOutcome::Damaged));
            }
            (true, false) => {
                self.upload(&object.version, &open, object.bytes)?;
                log::warn!("the copy of {after} was damaged, and has been repaired");
            }
            (false, true) => {
                // It is written in place, because the store has it open.
                self.download(object, &open.reopen_for_writing()?)?;
                log::warn!("{after} was damaged, and has been repaired from its copy");
            }
        }
        Ok(Some(ScrubOutcome::Repaired))
    }

    /// Fetches a file that is missing here.
    pub(crate) fn restore(&self, object: &StoredObject) -> Result<(), CopyError> {
        let path = self.session.root.join(object.version.name.as_str());
        let draft = self.session.root.join("store/restored.part");
        self.download(object, &OpenFile::edit(draft.clone())?)?;
        files::rename(&draft, &path)?;
        log::warn!("{} was missing, and has been restored from its copy", path.display());
        Ok(())
    }

    pub(crate) fn is_copy_intact(&self, object: &StoredObject) -> Result<bool, CopyError> {
        let mut checksum = 0;
        for offset in piece_offsets(object.bytes) {
            let reply = self
                .session
                .call(CopyOperation::Checksum { object: object.clone(), offset, checksum }, &[])?;
            match serde_json::from_slice(&reply).map_err(|_| CopyError::Malformed)? {
                Some(continued) => checksum = continued,
                None => return Ok(false),
            }
            (self.source.pace)((object.bytes - offset).min(PIECE_BYTES));
        }
        Ok(checksum == object.checksum)
    }

    /// Returns `None` if the store has replaced or removed it.
    fn open_original(&self, object: &StoredObject) -> Result<Option<OpenFile>, CopyError> {
        let name = &object.version.name;
        let Some(open) = OpenFile::open(self.session.root.join(name.as_str()))? else {
            return Ok(None);
        };
        Ok((FileVersion::of(name.clone(), &open.metadata()?) == object.version).then_some(open))
    }

    fn is_intact(&self, open: &OpenFile, object: &StoredObject) -> bool {
        let checksum = piece_offsets(object.bytes).try_fold(0, |checksum, offset| {
            let piece = open.read_piece(offset, object.bytes).ok()?;
            (self.source.pace)(piece.len() as u64);
            Some(crc32c::crc32c_append(checksum, &piece))
        });
        checksum == Some(object.checksum)
            && open.metadata().is_ok_and(|found| found.len() == object.bytes)
    }

    fn download(&self, object: &StoredObject, to: &OpenFile) -> Result<(), CopyError> {
        for offset in piece_offsets(object.bytes) {
            let piece =
                self.session.call(CopyOperation::Read { object: object.clone(), offset }, &[])?;
            to.write_piece(offset, &piece)?;
            (self.source.pace)(piece.len() as u64);
        }
        to.truncate(object.bytes)?;
        if self.is_intact(to, object) {
            Ok(())
        } else {
            Err(CopyError::Mismatch(object.version.name.as_str().to_owned()))
        }
    }
}
