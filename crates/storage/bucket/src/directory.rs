//! An archive in a directory. The directory itself is never created, since it may be a mount that is missing.

use crate::error::{BucketError, io_error};
use crate::object_listing::{ListingPage, OBJECT_BYTES_MAX};
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom};
use std::ops::Range;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use strobe_journal::disk;

pub(crate) fn put(root: &Path, key: &str, body: &[u8]) -> Result<(), BucketError> {
    let path = root.join(key);
    let folder = path.parent().unwrap_or(root);
    if !folder.exists() {
        fs::metadata(root).map_err(io_error("find", root))?;
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(folder)
            .map_err(io_error("create", folder))?;
        let mut parents = folder.ancestors().take_while(|it| it.starts_with(root));
        parents.try_for_each(disk::sync_dir).map_err(io_error("sync", folder))?;
    }

    let draft = path.with_extension("part");
    // The first error is the one to report, and no listing shows a draft.
    let written = disk::replace(&path, &draft, body).inspect_err(|_| drop(fs::remove_file(&draft)));
    written.and_then(|()| disk::sync_dir(folder)).map_err(io_error("write", &path))
}

pub(crate) fn get(
    root: &Path,
    key: &str,
    range: Option<Range<u64>>,
) -> Result<Vec<u8>, BucketError> {
    let range = range.unwrap_or(0..OBJECT_BYTES_MAX);
    let mut body = Vec::new();
    let read = File::open(root.join(key)).and_then(|mut file| {
        file.seek(SeekFrom::Start(range.start))?;
        file.take(range.end - range.start).read_to_end(&mut body)
    });
    read.map(|_| body).map_err(|why| explain("read", root, key, why))
}

pub(crate) fn delete(root: &Path, key: &str) -> Result<(), BucketError> {
    let path = root.join(key);
    fs::remove_file(&path).map_err(|why| explain("remove", root, key, why))?;
    // As in a bucket, a folder ends with its last object.
    drop(path.ancestors().skip(1).take_while(|it| *it != root).try_for_each(fs::remove_dir));
    Ok(())
}

pub(crate) fn list(root: &Path, folder: &str) -> Result<ListingPage, BucketError> {
    let entries =
        match fs::read_dir(root.join(folder)).map_err(|why| explain("list", root, folder, why)) {
            Err(BucketError::Missing(_)) => return Ok(ListingPage::default()),
            listed => listed?,
        };
    let mut page = ListingPage::default();
    for entry in entries {
        let entry = entry.map_err(io_error("list", root))?;
        let bytes =
            entry.metadata().ok().filter(fs::Metadata::is_file).map_or(0, |found| found.len());
        page.names.insert(entry.file_name().to_string_lossy().into_owned(), bytes);
    }
    Ok(page)
}

fn explain(doing: &'static str, root: &Path, key: &str, why: io::Error) -> BucketError {
    match why.kind() {
        ErrorKind::NotFound if root.is_dir() => BucketError::Missing(key.to_owned()),
        ErrorKind::NotFound => io_error("find the archive's directory", root)(why),
        _ => io_error(doing, &root.join(key))(why),
    }
}
