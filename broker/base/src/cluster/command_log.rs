//! The commands that a standalone broker has applied since it last wrote its whole state.
//!
//! ```text
//!  record = length u32 | CRC32C u32 | hash of the state before it u128 | command      little-endian
//! ```
//!
//! Length and checksum are those of hash and command, which may be encrypted as one.
//! A record is replayed only on the state that it was made
//! for, so a crash between writing the state and removing the log does no harm. The log is valid up to its
//! first torn record, which was never answered and is overwritten by the next.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::EncodedCommand;
use strobe_wire::at_rest;

/// The log in a state directory. Its file exists only while it has records.
#[derive(Debug)]
pub(super) struct CommandLog {
    dir: PathBuf,
    /// The length of the valid records.
    pub(super) bytes: usize,
}

impl CommandLog {
    /// Applies the log in `dir` to `state`.
    pub(super) fn replay(dir: &Path, state: &mut AgreedState) -> Result<Self, String> {
        let all = match fs::read(dir.join(LOG_FILE)) {
            Err(why) if why.kind() == io::ErrorKind::NotFound => Vec::new(),
            read => read.map_err(|why| format!("{}: {why}", dir.join(LOG_FILE).display()))?,
        };

        let mut bytes = 0;
        while let Some(payload) = all.get(bytes..).and_then(checked_payload) {
            bytes += HEADER_BYTES + payload.len();

            // With its checksum right, a record that cannot be decrypted is no torn one, and must stay.
            let payload = at_rest::decrypt(dir, payload)
                .map_err(|why| format!("{}: {why}", dir.join(LOG_FILE).display()))?;
            let command = payload.strip_prefix(&state.hash().to_le_bytes());
            if let Some(command) = command.and_then(EncodedCommand::from_bytes) {
                // A command that is refused now was refused then.
                state.run(&command).ok();
            }
        }

        if bytes < all.len() {
            log::warn!(
                "{LOG_FILE}: skipped the last {} bytes, which are torn or damaged",
                all.len() - bytes
            );
        }
        Ok(Self { dir: dir.to_owned(), bytes })
    }

    /// Makes a command durable that is about to be applied to `state`.
    pub(super) fn append(
        &mut self,
        state: &AgreedState,
        command: &EncodedCommand,
    ) -> io::Result<()> {
        let payload = [&state.hash().to_le_bytes()[..], &command.to_bytes()].concat();
        let payload = at_rest::encrypt(&self.dir, &payload)?;
        let length = u32::try_from(payload.len()).map_err(io::Error::other)?;
        let record =
            [&length.to_le_bytes()[..], &crc32c::crc32c(&payload).to_le_bytes(), &payload].concat();

        // The commands hold the passwords of channels.
        let mut options = OpenOptions::new();
        let file = options.create(true).write(true).mode(0o600).open(self.dir.join(LOG_FILE))?;
        file.set_len(self.bytes as u64)?;
        file.write_all_at(&record, self.bytes as u64)?;
        file.sync_data()?;
        if self.bytes == 0 {
            File::open(&self.dir)?.sync_all()?;
        }

        self.bytes += record.len();
        Ok(())
    }

    /// Empties the log, once the whole state has been written.
    pub(super) fn clear(&mut self) {
        // If the file stays, the next append cuts it.
        drop(fs::remove_file(self.dir.join(LOG_FILE)));
        self.bytes = 0;
    }
}

/// Returns the hash and command of the record that `bytes` begin with, if it is whole.
fn checked_payload(bytes: &[u8]) -> Option<&[u8]> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (crc, rest) = rest.split_first_chunk()?;
    let payload = rest.get(..u32::from_le_bytes(*length) as usize)?;

    // A crash can leave zeros, and the checksum of nothing is zero too.
    (!payload.is_empty() && crc32c::crc32c(payload) == u32::from_le_bytes(*crc)).then_some(payload)
}

const LOG_FILE: &str = "agreed.log";
const HEADER_BYTES: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_cluster::kinds::documents;

    fn append_revision(dir: &Path) -> AgreedState {
        let mut state = AgreedState::default();
        let mut log = CommandLog::replay(dir, &mut state).unwrap();
        let command = &documents::change(documents::revision(&state), Vec::new())[0];
        log.append(&state, command).unwrap();
        state.run(command).unwrap();
        state
    }

    #[test]
    fn a_log_that_is_torn_anywhere_keeps_its_whole_records_and_goes_on() {
        let dir = std::env::temp_dir().join(format!("strobe-command-log-{}", std::process::id()));
        fs::create_dir_all(&dir).unwrap();
        let path = dir.join(LOG_FILE);
        append_revision(&dir);
        let first_bytes = fs::read(&path).unwrap().len();
        let second = append_revision(&dir);
        let whole = fs::read(&path).unwrap();

        for cut in first_bytes..whole.len() {
            fs::write(&path, [&whole[..cut], &[0; 99]].concat()).unwrap();
            assert_eq!(append_revision(&dir).hash(), second.hash(), "cut at {cut}");
            assert_eq!(fs::read(&path).unwrap(), whole);
        }
        fs::remove_dir_all(dir).unwrap();
    }
}
