//! One-off looks at files and directories, for discovery. All of them allocate.

use std::borrow::Cow;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use strobe_wire::shared_sort::SharedSort;

/// Returns the trimmed text of a file's first page; `None` if it is empty or unreadable.
pub(crate) fn read_text(path: &Path) -> Option<String> {
    let mut buffer = [0; 4096];
    let length = File::open(path).and_then(|file| file.read_at(&mut buffer, 0)).ok()?;
    let text = lossy_text(buffer.get(..length)?.trim_ascii()).into_owned();
    Some(text).filter(|text| !text.is_empty())
}

/// Does [`read_text`], but trims only newlines.
pub(crate) fn read_line(path: &Path) -> Option<String> {
    let mut buffer = [0; 4096];
    let length = File::open(path).and_then(|file| file.read_at(&mut buffer, 0)).ok()?;
    let line = lossy_text(buffer.get(..length)?).trim_matches('\n').to_owned();
    Some(line).filter(|line| !line.is_empty())
}

/// Decodes UTF-8 as Go does: any run of invalid bytes becomes a single replacement character.
pub(crate) fn lossy_text(bytes: &[u8]) -> Cow<'_, str> {
    if let Ok(text) = std::str::from_utf8(bytes) {
        return text.into();
    }

    let mut text = String::with_capacity(bytes.len());
    let mut marked = false;
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());

        // Only valid text in between starts a new run.
        marked &= chunk.valid().is_empty();
        if !chunk.invalid().is_empty() && !marked {
            text.push(char::REPLACEMENT_CHARACTER);
            marked = true;
        }
    }
    text.into()
}

/// Returns the names in a directory in natural order; none if it does not exist.
pub(crate) fn list_names(dir: &Path) -> Vec<String> {
    let Ok(entries) = std::fs::read_dir(dir) else { return Vec::new() };
    let name = |entry: io::Result<std::fs::DirEntry>| entry.ok()?.file_name().into_string().ok();
    let mut names: Vec<_> = entries.filter_map(name).take(NAMES_MAX).collect();
    names.shared_sort_by(|a, b| natural_order(a).cmp(&natural_order(b)).then_with(|| a.cmp(b)));
    names
}

/// Returns the digits of a name that consists of `prefix` and a number.
pub(crate) fn number_after<'n>(name: &'n str, prefix: &str) -> Option<&'n str> {
    let digits = name.strip_prefix(prefix)?;
    (!digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())).then_some(digits)
}

/// Returns a sort key by which `cpu10` comes after `cpu9`.
fn natural_order(name: &str) -> impl Ord {
    let digits = name.bytes().rev().take_while(u8::is_ascii_digit).count();
    let (stem, digits) = name.split_at(name.len() - digits);
    (stem, digits.parse().unwrap_or(0))
}

/// The most names that are taken from one directory.
const NAMES_MAX: usize = 8192;
