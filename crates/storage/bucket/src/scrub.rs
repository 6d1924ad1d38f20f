//! Reads the whole folder back, a little in each round, so that damage is found before a restore needs the file.
//!
//! A file's digest gives its moment in the period, so no position has to be saved.

use crate::error::BucketError;
use crate::writer::FolderWriter;
use std::num::NonZeroU64;
use std::ops::Range;

impl FolderWriter {
    /// Verifies the files whose moment is in `time_ms`. The next round uploads a damaged one again, or names it as lost.
    ///
    /// # Errors
    /// The first failure. An unusable object does not keep the others waiting.
    pub fn scrub(&mut self, time_ms: Range<u64>, period_ms: NonZeroU64) -> Result<(), BucketError> {
        let period_ms = u128::from(period_ms.get());
        let is_due = |digest: u128| {
            let wait_ms = (digest % period_ms + period_ms - u128::from(time_ms.start) % period_ms)
                % period_ms;
            wait_ms < time_ms.end.saturating_sub(time_ms.start).into()
        };
        let own = self.newest.files.values().filter(|file| file.home == self.folder());
        let contents = own.flat_map(|file| [Some(file.content), file.stub]).flatten();

        let mut outcome = Ok(());
        for content in Vec::from_iter(contents.filter(|it| is_due(it.digest))) {
            match self.verify(content) {
                Ok(()) => self.note_intact(content)?,
                Err(why) if why.is_loss() => outcome = outcome.and(Err(why)),
                Err(why) => return Err(why),
            }
        }
        outcome
    }
}
