//! The names that rotation gives a log file.
//!
//! ```text
//! app.log ◀── app.log.1   app.log-20260131.gz   app.log.old     (suffix)
//!         ◀── app.1.log   app-2026-01-31T10-00-00.000.log.gz    (infix)
//! ```

#![deny(clippy::indexing_slicing)]

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::Path;

/// A file name, split into the name before rotation and what rotation added.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct LogFileName {
    pub(super) base: OsString,
    /// The name without the last counter and the compression's extension, such as `app-20260131.log` for
    /// `app-20260131.log.2.gz`.
    pub(super) unnumbered: OsString,
    pub(super) compression: Compression,
    pub(super) is_infix: bool,
    pub(super) is_dated: bool,
    /// Lower for an older file: dates count up and counters down.
    pub(super) age_rank: i128,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Compression {
    None,
    Gzip,
    Xz,
    Zstd,
    Unsupported,
}

impl LogFileName {
    pub(super) fn parse(name: &OsStr) -> Self {
        let compression = Compression::of(name);
        let plain = uncompressed(name);
        let unsuffixed = match WORD_SUFFIXES.iter().find_map(|word| plain.strip_suffix(*word)) {
            Some(rest) if !rest.is_empty() => rest,
            _ => without_number(plain),
        };

        let stem = without_extension(unsuffixed);
        let extension = unsuffixed.get(stem.len()..).unwrap_or_default();
        let is_word = extension.iter().skip(1).all(u8::is_ascii_alphabetic);
        let base_stem = if is_word { without_number(stem) } else { stem };

        let added = plain.get(base_stem.len()..).unwrap_or_default();
        let digits = added.iter().filter(|byte| byte.is_ascii_digit());
        let is_dated = digits.clone().count() >= DATE_DIGITS_MIN;
        let number = digits.take(30).fold(0, |sum, digit| sum * 10 + i128::from(digit - b'0'));
        let has_counter = plain
            .rsplit(|&byte| byte == b'.')
            .next()
            .is_some_and(|last| last.iter().all(u8::is_ascii_digit));
        Self {
            base: OsString::from_vec([base_stem, extension].concat()),
            unnumbered: OsStr::from_bytes(if has_counter {
                without_extension(plain)
            } else {
                plain
            })
            .into(),
            compression,
            is_infix: base_stem.len() < stem.len(),
            is_dated,
            age_rank: if is_dated { number } else { -number },
        }
    }
}

impl Compression {
    pub(super) fn of(name: &OsStr) -> Self {
        let name = name.as_bytes();
        match name.get(without_extension(name).len()..).unwrap_or_default() {
            b".gz" => Self::Gzip,
            b".xz" => Self::Xz,
            b".zst" => Self::Zstd,
            b".bz2" | b".lz4" | b".zip" | b".Z" => Self::Unsupported,
            _ => Self::None,
        }
    }

    pub(super) fn is_readable_archive(self) -> bool {
        matches!(self, Self::Gzip | Self::Xz | Self::Zstd)
    }
}

/// Returns the names that a logging library may have rolled to this one, the most similar first: `app.log` for
/// `app-1.log.gz` and `app1.log`. These may just as well be logs of their own.
pub(super) fn former_names(name: &OsStr) -> Vec<OsString> {
    let base = LogFileName::parse(name).base;
    let plain = uncompressed(name);
    let stem = without_extension(plain);
    let extension = plain.get(stem.len()..).unwrap_or_default();

    let is_numeric = |byte: &&u8| byte.is_ascii_digit() || b"-_".contains(byte);
    let first = stem.len() - stem.iter().rev().take_while(is_numeric).count();
    let cuts = (first.max(1)..stem.len())
        .rev()
        .filter(|_| plain == base.as_bytes())
        .map(|at| stem.split_at(at));
    let cuts = cuts.filter(|(kept, added)| {
        kept.len() == first || !added.first().is_some_and(u8::is_ascii_digit)
    });
    let shorter = cuts.map(|(kept, _)| OsString::from_vec([kept, extension].concat()));
    (base != name).then(|| base.clone()).into_iter().chain(shorter).collect()
}

/// Returns what all paths of one rolling pattern have in common: the path without its numbers and compression.
pub(super) fn rolling_pattern(path: &Path) -> Vec<u8> {
    let mask = |&byte: &u8| if byte.is_ascii_digit() { b'0' } else { byte };
    let mut pattern: Vec<u8> = uncompressed(path.as_os_str()).iter().map(mask).collect();
    pattern.dedup_by(|next, last| *next == b'0' && *last == b'0');
    pattern
}

/// Returns whether a directory's name suggests that rotated files are moved into it.
pub(super) fn is_archive_directory(name: &OsStr) -> bool {
    let name = name.to_string_lossy().to_lowercase();
    let mut words = name.split(|character: char| !character.is_ascii_alphabetic());
    words.any(|word| {
        ["old", "archiv", "rotate", "backup"].iter().any(|start| word.starts_with(start))
    })
}

fn uncompressed(name: &OsStr) -> &[u8] {
    if Compression::of(name) == Compression::None {
        name.as_bytes()
    } else {
        without_extension(name.as_bytes())
    }
}

fn without_extension(name: &[u8]) -> &[u8] {
    let dot = name.iter().rposition(|&byte| byte == b'.').filter(|&dot| dot > 0);
    dot.and_then(|dot| name.get(..dot)).unwrap_or(name)
}

/// Removes a counter after a dot, or a date after any separator. `worker-1` is a name of its own.
fn without_number(name: &[u8]) -> &[u8] {
    let is_numeric = |byte: &&u8| byte.is_ascii_digit() || b".-_:T".contains(byte);
    let first = name.len() - name.iter().rev().take_while(is_numeric).count();
    let begins_number = |&at: &usize| match name.get(at..).unwrap_or_default() {
        [b'.', b'0'..=b'9', ..] => true,
        rest @ [b'-' | b'_', b'0'..=b'9', ..] => {
            rest.iter().filter(|byte| byte.is_ascii_digit()).count() >= DATE_DIGITS_MIN
        }
        _ => false,
    };
    (first.max(1)..name.len()).find(begins_number).and_then(|at| name.get(..at)).unwrap_or(name)
}

const WORD_SUFFIXES: [&[u8]; 2] = [b".old", b".bak"];
/// A year and a month.
const DATE_DIGITS_MIN: usize = 6;
