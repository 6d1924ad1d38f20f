//! The note and the link that an operator has given a machine, by its name.

use crate::records::{
    AgreedKind, ClusterFeature, EncodedCommand, decode_command, key, load, load_all, save,
};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;

/// A record, or a command that changes only the texts that it has. An empty text removes the old one.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct HostNote {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(string, optional, tag = "2")]
    pub note: Option<String>,
    #[prost(string, optional, tag = "3")]
    pub link: Option<String>,
}

impl HostNote {
    /// Returns the command that stores it.
    #[must_use]
    pub fn command(&self) -> EncodedCommand {
        EncodedCommand::encode(KIND, self)
    }
}

/// Returns the notes of all machines.
#[must_use]
pub fn all(state: &AgreedState) -> Vec<HostNote> {
    let mut notes: Vec<HostNote> = load_all(state, KIND);
    notes.retain(|note| !note.name.is_empty());
    notes
}

/// Returns the note of the machine with this name.
#[must_use]
pub fn of_machine(state: &AgreedState, name: &str) -> Option<HostNote> {
    load(state, &key(KIND, name.as_bytes()))
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let change: HostNote = decode_command(body)?;
    if change.name.is_empty() {
        return Err(CommandRefusal::Malformed);
    }
    let before = of_machine(state, &change.name);
    let is_full = before.is_none() && state.scan(&[KIND]).count() >= RECORDS_MAX;
    let before = before.unwrap_or_default();
    let after = HostNote {
        name: change.name,
        note: change.note.or(before.note),
        link: change.link.or(before.link),
    };

    let record_key = key(KIND, after.name.as_bytes());
    if after.note().is_empty() && after.link().is_empty() {
        state.remove(&record_key);
    } else if is_full || after.note().len().max(after.link().len()) > TEXT_BYTES_MAX {
        return Err(CommandRefusal::TooMuch);
    } else {
        save(state, record_key, &after);
    }

    // The mark stays, because the log has commands that an older broker would stop at.
    state.put(USED.to_vec(), Vec::new());
    Ok(0)
}

/// Keeps brokers that do not know notes out of a cluster that has had one.
pub const FEATURE: ClusterFeature =
    ClusterFeature { name: "host-notes", is_in_use: |state| state.get(&USED).is_some() };
/// The longest note or link.
pub const TEXT_BYTES_MAX: usize = 1024;
pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: Some(FEATURE), apply, is_kept_from_standalone: true };
const KIND: u8 = super::numbers::HOST_NOTES;
/// The key of the empty name, which no machine has.
const USED: [u8; 1] = [KIND];
const RECORDS_MAX: usize = 20_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_changes_only_the_texts_that_it_has() {
        let mut state = AgreedState::default();
        let mut set = |note: Option<&str>, link: Option<&str>| {
            let (note, link) = (note.map(Into::into), link.map(Into::into));
            state.run(&HostNote { name: "a".into(), note, link }.command())?;
            assert!(FEATURE.is_in_use(&state));
            let texts = all(&state).into_iter().map(|it| format!("{}|{}", it.note(), it.link()));
            Ok(texts.collect::<String>())
        };
        assert_eq!(set(Some("rack 4"), None), Ok("rack 4|".into()));
        assert_eq!(set(None, Some("http://a")), Ok("rack 4|http://a".into()));
        assert_eq!(set(Some(&"x".repeat(1025)), None), Err(CommandRefusal::TooMuch));
        assert_eq!(set(Some(""), Some("")), Ok(String::new()));
    }
}
