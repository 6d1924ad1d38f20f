//! Finds and converts the files outside the store that date from before encryption.
//!
//! Most convert themselves: small files when they are read, databases when they are opened.

use crate::system::replace::replace;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};
use strobe_wire::at_rest::{self, LINE_PREFIX, MAGIC};

/// Converts the audit log, and the files that were set aside and that nobody reads.
pub(super) fn convert_leftovers(dir: &Path) -> io::Result<()> {
    for name in SET_ASIDE {
        // Reading converts. Whatever stays plain is listed by `strobe encryption status`.
        drop(at_rest::read(&dir.join(name)));
    }

    for path in files_in(dir) {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.starts_with("audit") && is_plain(&path) {
            replace(&path, |to| encrypt_lines(&path, to))?;
        }
    }
    Ok(())
}

/// Lists the files outside the store that may hold something secret and are not encrypted.
pub(crate) fn list(dir: &Path) -> Vec<PathBuf> {
    let mut files: Vec<_> = FOLDERS.iter().flat_map(|name| files_in(&dir.join(name))).collect();
    files.retain(|path| is_plain(path));
    files.sort();
    files
}

/// Returns whether a file may hold something secret and is not encrypted.
pub fn is_plain(path: &Path) -> bool {
    let mut start = Vec::new();
    let read = File::open(path).and_then(|file| file.take(START_BYTES).read_to_end(&mut start));

    // In a log, a record's header comes before the first message.
    let has_message = start.windows(MAGIC.len()).any(|four| four == MAGIC);
    let is_public = PUBLIC.iter().any(|name| path.ends_with(name));
    read.is_ok_and(|count| MAGIC.len() < count)
        && !(has_message || is_public || start.starts_with(LINE_PREFIX))
}

fn encrypt_lines(path: &Path, to: &File) -> io::Result<()> {
    let (mut from, mut to) = (BufReader::new(File::open(path)?), BufWriter::new(to));
    let mut line = Vec::new();
    while 0 < from.read_until(b'\n', &mut line)? {
        // A torn last line stays without its line end, so the log still recognises it.
        let (text, end) = line.split_at(line.len() - usize::from(line.ends_with(b"\n")));

        // A damaged first line makes an encrypted log look plain.
        if text.starts_with(LINE_PREFIX) {
            to.write_all(text)?;
        } else {
            to.write_all(&at_rest::encrypt_line(path, text)?)?;
        }
        to.write_all(end)?;
        line.clear();
    }
    to.flush()
}

fn files_in(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let files = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_file()));
    files.map(|entry| entry.path()).collect()
}

const SET_ASIDE: [&str; 9] = [
    "ca/authority.pem.before-join",
    "agreed.state.before-cluster",
    "shared-store",
    "shared-store.of-backup",
    "agent/identity.pem.cloned",
    // A crash leaves these behind.
    "agreed.state.new",
    "ca/authority.pem.new",
    "agent/identity.pem.new",
    "shared-store.part",
];
const FOLDERS: [&str; 4] = ["", "ca", "agent", "agent/spool"];
/// Files that hold no data, a public certificate, or wrapped keys.
const PUBLIC: [&str; 9] = [
    "authority.crt",
    "version",
    "lock",
    "agent.lock",
    "reserve",
    "keyring",
    "keyring.copy",
    "keyring.new",
    // Only the ids of runs, and positions in their logs.
    "marks-of-members",
];
const START_BYTES: u64 = 16;
