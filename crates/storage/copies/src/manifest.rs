//! The list of the files that make up a copy.

use crate::layout::{WalEnds, WalFile, WalPrefix};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

/// The origin's files at one moment.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct CopyManifest {
    pub(crate) objects: Vec<StoredObject>,
    /// Each with the size that it has at least.
    pub(crate) wal: Vec<WalPrefix>,
    /// Every record before these positions is in the listed files.
    pub(crate) covered: WalEnds,
}

/// One version of a file that is never changed, only replaced.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) struct FileVersion {
    pub(crate) name: FileName,
    pub(crate) inode: u64,
    pub(crate) time_ns: u64,
}

/// A version that the holder has in full.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct StoredObject {
    pub(crate) version: FileVersion,
    pub(crate) bytes: u64,
    pub(crate) checksum: u32,
}

/// A path that stays within its directory.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct FileName(String);

impl CopyManifest {
    /// Returns whether the origin had sealed and removed a file.
    pub(crate) fn replaces(&self, file: WalFile) -> bool {
        file.number <= self.covered[file.store].last_created()
            && self.wal.iter().all(|listed| listed.file != file)
    }
}

impl StoredObject {
    /// The name says everything, so that an interrupted first copy needs no manifest to continue.
    pub(crate) fn path(&self, copy_dir: &Path) -> PathBuf {
        let FileVersion { name, inode, time_ns } = &self.version;
        let name = name.0.replace('/', "+");
        copy_dir
            .join(OBJECTS_DIR)
            .join(format!("{name}@{inode}@{time_ns}@{}@{}", self.bytes, self.checksum))
    }

    pub(crate) fn parse(file_name: &str) -> Option<Self> {
        let mut parts = file_name.split('@');
        let name = FileName::try_from(parts.next()?.replace('+', "/")).ok()?;
        let mut number = || parts.next()?.parse::<u64>().ok();
        let version = FileVersion { name, inode: number()?, time_ns: number()? };
        Some(Self { version, bytes: number()?, checksum: number()?.try_into().ok()? })
    }
}

impl FileName {
    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    pub(crate) fn is_segment(&self) -> bool {
        Path::new(&self.0).extension().is_some_and(|it| it == "seg")
    }
}

impl TryFrom<String> for FileName {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let is_plain = |part: &str| {
            part.starts_with(char::is_alphanumeric)
                && part.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_.".contains(&it))
        };
        if text.len() <= NAME_BYTES_MAX && text.split('/').all(is_plain) {
            Ok(Self(text))
        } else {
            Err("invalid file name")
        }
    }
}

pub(crate) const OBJECTS_DIR: &str = "files";
/// With its numbers, an object's name stays within 255 bytes.
const NAME_BYTES_MAX: usize = 160;
