//! Lists a directory that stays open, into a reused buffer; nix would allocate each name.

use rustix::fs::RawDir;
use std::fs::File;
use std::io::Seek;
use std::mem::MaybeUninit;
use std::path::{Path, PathBuf};

/// A directory that is listed again and again.
#[derive(Debug)]
pub(crate) struct DirectoryListing {
    path: PathBuf,
    dir: Option<File>,
    buffer: Vec<MaybeUninit<u8>>,
}

impl DirectoryListing {
    pub(crate) fn new(path: &Path) -> Self {
        Self { path: path.to_owned(), dir: None, buffer: Vec::new() }
    }

    /// The directory, if it could be opened when it was last listed.
    pub(crate) fn dir(&self) -> Option<&File> {
        self.dir.as_ref()
    }

    /// Hands each current name to `visit`, including `.` and `..`.
    pub(crate) fn for_each_name(&mut self, mut visit: impl FnMut(&[u8])) {
        if self.dir.is_none() {
            self.dir = File::open(&self.path).ok();
            self.buffer.resize(BUFFER_BYTES, MaybeUninit::uninit());
        }

        // Rewinding makes the next read a fresh listing. If it fails, the path is opened again next time.
        let Some(dir) = &mut self.dir else { return };
        if dir.rewind().is_err() {
            self.dir = None;
            return;
        }

        let mut entries = RawDir::new(&*dir, &mut self.buffer);
        while let Some(Ok(entry)) = entries.next() {
            visit(entry.file_name().to_bytes());
        }
    }
}

/// Holds some two hundred numeric names for each system call.
const BUFFER_BYTES: usize = 8 << 10;

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn all_names_are_there_each_time() {
        let root = std::env::temp_dir().join(format!("strobe-names-{}", std::process::id()));
        std::fs::create_dir_all(&root).unwrap();
        let mut names = DirectoryListing::new(&root);
        let mut list = || {
            let mut found = BTreeSet::new();
            names.for_each_name(|name| found.extend(String::from_utf8(name.to_vec())));
            found
        };
        assert_eq!(list().len(), 2, "itself and its parent");
        (0..2000).for_each(|number| std::fs::write(root.join(format!("{number}")), "").unwrap());
        assert_eq!(list().len(), 2002);
        std::fs::remove_file(root.join("7")).unwrap();
        assert!(!list().contains("7"));
        std::fs::remove_dir_all(&root).unwrap();
        let mut none = DirectoryListing::new(&root);
        none.for_each_name(|name| panic!("{name:?}"));
        assert!(none.dir().is_none());
    }
}
