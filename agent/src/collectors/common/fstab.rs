//! What /etc/fstab wants mounted, and whether writable (fstab(5), systemd.mount(5)).

use crate::kernel::text::{lines, unescape_octal};
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The entries of the file as it was last read.
#[derive(Debug, Default)]
pub(super) struct FstabFile {
    /// `None` without a file, which many systems lack.
    stamp: Option<FstabStamp>,
    pub(super) entries: Vec<FstabEntry>,
}

/// The last line for one mount point, which is the one on top.
#[derive(Debug)]
pub(super) struct FstabEntry {
    pub(super) point: PathBuf,
    pub(super) kind: String,
    options: Vec<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct FstabStamp {
    inode: u64,
    changed_s: i64,
    changed_ns: i64,
}

impl FstabFile {
    /// Reads the file if it has changed, and returns whether it has. Looking at it often keeps its inode in memory, so
    /// a disk that hangs later does not stop the sampler.
    pub(super) fn refresh(&mut self, rootfs: &Path) -> bool {
        let path = rootfs.join("etc/fstab");
        let stamp = fs::metadata(&path).ok().map(|file| FstabStamp {
            inode: file.ino(),
            changed_s: file.ctime(),
            changed_ns: file.ctime_nsec(),
        });
        if stamp == std::mem::replace(&mut self.stamp, stamp) {
            return false;
        }

        self.entries = match read_bounded(&path) {
            Ok(text) => parse(&text),
            Err(why) if why.kind() == ErrorKind::NotFound => Vec::new(),
            Err(why) => {
                log::warn!(
                    "cannot read {}, so missing mounts raise no alert: {why}",
                    path.display()
                );
                Vec::new()
            }
        };
        true
    }
}

impl FstabEntry {
    /// A bind mount inherits from its source, and whoever mounts a `noauto` entry decides for it.
    pub(super) fn wants_writable(&self) -> bool {
        let mut options = self.options.split(|byte| *byte == b',');
        let last_mode = options.rfind(|option| matches!(*option, b"ro" | b"rw"));
        last_mode != Some(b"ro") && !self.has_any(&["bind", "rbind", "noauto"])
    }

    /// Returns whether it has to be mounted at all times.
    pub(super) fn is_required(&self) -> bool {
        !self.has_any(&OPTIONAL_MOUNTS)
    }

    fn has_any(&self, names: &[&str]) -> bool {
        names.iter().any(|name| has_option(&self.options, name))
    }
}

fn read_bounded(path: &Path) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    File::open(path)?.take(FILE_BYTES_MAX + 1).read_to_end(&mut text)?;
    if text.len() as u64 > FILE_BYTES_MAX { Err(ErrorKind::FileTooLarge.into()) } else { Ok(text) }
}

pub(super) fn parse(text: &[u8]) -> Vec<FstabEntry> {
    let mut entries: Vec<FstabEntry> = Vec::new();
    for line in lines(text) {
        let mut fields = line.split(u8::is_ascii_whitespace).filter(|field| !field.is_empty());
        let (Some(source), Some(point), Some(kind)) = (fields.next(), fields.next(), fields.next())
        else {
            continue;
        };
        // An editor may have put a byte order mark before the first comment.
        let is_comment = source.strip_prefix(b"\xef\xbb\xbf").unwrap_or(source).starts_with(b"#");
        if is_comment || !point.starts_with(b"/") || matches!(kind, b"swap" | b"ignore") {
            continue;
        }

        // Collecting the components removes a slash at the end, and double ones.
        let point: PathBuf = path_of(point).components().collect();
        entries.retain(|earlier| earlier.point != point);
        entries.push(FstabEntry {
            point,
            kind: String::from_utf8_lossy(kind).into_owned(),
            options: fields.next().unwrap_or_default().to_vec(),
        });
    }
    entries
}

pub(super) fn has_option(options: &[u8], name: &str) -> bool {
    options.split(|byte| *byte == b',').any(|option| option == name.as_bytes())
}

pub(super) fn path_of(field: &[u8]) -> PathBuf {
    PathBuf::from(OsStr::from_bytes(&unescape_octal(field)))
}

const OPTIONAL_MOUNTS: [&str; 5] =
    ["noauto", "nofail", "nobootwait", "x-systemd.automount", "comment=systemd.automount"];
/// About a thousand lines.
const FILE_BYTES_MAX: u64 = 128 << 10;
